package identity

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var credentialID = lazyregexp.New(`^[0-9a-f]{32}$`)

// BasicAuth accepts an application credential by HTTP basic authentication (RFC 7617), for clients
// that cannot renew a token. The user name is the credential's ID, and the password its secret,
// which is checked with a fast hash. Failures are rate-limited like those of logins. It is safe for
// concurrent use.
type BasicAuth struct{ server *server }

// NewBasicAuth returns a BasicAuth.
func NewBasicAuth(b rest.Backend, tokens *Tokens) *BasicAuth {
	return &BasicAuth{&server{backend: b, tokens: tokens, limiter: newLimiter()}}
}

// Verify returns who sent a request.
func (a *BasicAuth) Verify(r *http.Request, view *cluster.View) (*rest.Caller, error) {
	id, secret, _ := r.BasicAuth()
	if !credentialID.MatchString(id) {
		return nil, cluster.Errorf(cluster.Unauthorized, "The request needs a token, or the ID and secret of an application credential.")
	}
	p := &proof{methods: []string{methodCredential}}
	var err error
	if p.user, err = a.server.proveCredential(r, view, &credentialInput{ID: id, Secret: secret}, p); err != nil {
		return nil, err
	}
	if !rulesAllow(p.user, p.methods) {
		return nil, errRulesNotMet
	}
	c, err := a.server.claim(view, p, &scopeInput{})
	if err != nil {
		return nil, err
	}
	return callerOf(view, c, c.Issued.Std())
}
