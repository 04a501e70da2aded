package identity

import (
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Verify tells whose token it is, and what its holder may do by the present state. Code Unauthorized when it is forged,
// expired or void.
func (t *Tokens) Verify(view *cluster.View, token string, now time.Time) (*rest.Caller, error) {
	c, err := t.read(view, token)
	if err != nil {
		return nil, err
	}
	return callerOf(view, c, now)
}

func callerOf(view *cluster.View, c *claims, now time.Time) (*rest.Caller, error) {
	h, err := hold(view, c, max(cluster.At(now), view.Time())) // by the clock that revocations are forgotten by
	if err != nil {
		return nil, err
	}
	return &rest.Caller{
		User: h.User, Project: h.Project, Domain: c.Domain, System: c.System, Roles: h.Roles, TokenID: c.id(),
		Trust: c.Trust, Credential: c.Cred, AccessRules: rulesOf(view, h.Credential), Servers: h.Servers, Login: c.login(),
	}, nil
}

// hold decides whether claims still hold, and what they give.
func hold(view *cluster.View, c *claims, now cluster.Time) (*cluster.Access, error) {
	if now >= c.Expires {
		return nil, refuse("token expired")
	}
	return view.CheckLogin(c.login(), now)
}

func (c *claims) login() *cluster.Login {
	return &cluster.Login{
		User: c.User, Project: c.Project, Domain: c.Domain, System: c.System, Entered: c.Entered,
		Tokens: c.Audit, Issued: c.Issued, Index: c.Index, Credential: c.Cred, Trust: c.Trust, EC2Key: c.Key,
	}
}

// expiredTokens is a rest.Verifier that accepts a token for as long as its revocation would be kept.
type expiredTokens struct{ tokens *Tokens }

// Verify implements rest.Verifier.
func (e expiredTokens) Verify(view *cluster.View, token string, now time.Time) (*rest.Caller, error) {
	c, err := e.tokens.read(view, token)
	if err != nil {
		return nil, err
	}
	extended := *c
	extended.Expires = c.revokedUntil()
	return callerOf(view, &extended, now)
}

// authenticateLogout is rest.Authenticate for the revocation of a token. With allow_expired, an expired
// token can still revoke itself, because the consoles and the renewed tokens of its login outlive it.
func (s *server) authenticateLogout(next http.Handler) http.Handler {
	valid := rest.Authenticate(s.backend, s.tokens, rest.KeystoneErrors)(next)
	expired := rest.Authenticate(s.backend, expiredTokens{s.tokens}, rest.KeystoneErrors)(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if filterOf(r).asked("allow_expired") && r.Header.Get(subjectHeader) == r.Header.Get(rest.TokenHeader) {
			expired.ServeHTTP(w, r)
		} else {
			valid.ServeHTTP(w, r)
		}
	})
}
