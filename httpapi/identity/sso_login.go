package identity

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/identity/openid"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	// methodOpenID is both the name of the federation protocol and the method in a token.
	methodOpenID = "openid"

	// callbackPrefix and a provider's ID are the page of the web UI to which that provider sends the
	// browser back. The path tells the browser which provider answered, which prevents a mix-up
	// attack (RFC 9700, section 4.4.2).
	callbackPrefix = "/ui/sso/"

	maxBearerToken = 32 << 10 // bytes
)

// ssoRoutes are the routes of single sign-on that need no token.
func (s *server) ssoRoutes(r chi.Router) {
	const federatedLogin = "/OS-FEDERATION/identity_providers/{idp}/protocols/{protocol}/auth"
	r.Get(federatedLogin, s.do(s.loginWithBearer))
	r.Post(federatedLogin, s.do(s.loginWithBearer))
	r.Get("/auth/sso", s.do(s.listLoginProviders))
	r.Post("/auth/sso/{idp}/begin", s.do(s.beginLogin))
	r.Post("/auth/sso/{idp}/finish", s.do(s.finishLogin))
}

// listLoginProviders gives a login page the enabled providers and directories, and none of their settings.
func (s *server) listLoginProviders(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	body := map[string][]object{"providers": {}}
	for p := range view.IdentityProviders() {
		switch shown := (object{"id": p.ID, "display_name": cmp.Or(p.DisplayName, p.ID)}); {
		case p.Disabled:
		case p.Directory != nil:
			shown["domain"] = refTo(view, p.Domain).Name
			body["directories"] = append(body["directories"], shown)
		default:
			body["providers"] = append(body["providers"], shown)
		}
	}
	rest.Reply(w, http.StatusOK, body)
	return nil
}

// enabledProvider returns the provider that the path names.
func (s *server) enabledProvider(r *http.Request) (*cluster.IdentityProvider, error) {
	_, p, err := s.findProvider(r, chi.URLParam(r, "idp"))
	if err == nil && p.Disabled {
		err = cluster.Errorf(cluster.Forbidden, "Identity provider %s is disabled.", p.ID)
	}
	return p, err
}

// askProvider runs a call to a provider. If the provider fails, only the log gets the details,
// because the client is not authenticated.
func askProvider(r *http.Request, p *cluster.IdentityProvider, call func() error) error {
	return rest.WaitOutside(r, func() error {
		err := call()
		if cluster.CodeOf(err) != cluster.Unavailable {
			return err
		}
		rest.Log(r).Warn("failed to use identity provider, the login is refused", "provider", p.ID, "err", err)
		return cluster.Errorf(cluster.Unavailable, "Identity provider %s is not available. Try again later.", p.ID)
	})
}

// checkRedirectURI accepts only the callback page of the provider that the request's path names.
func checkRedirectURI(r *http.Request, uri string) error {
	path := callbackPrefix + chi.URLParam(r, "idp")
	u, err := url.Parse(uri)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || uri != u.Scheme+"://"+u.Host+path {
		return invalid("redirect_uri", "It must be the address of the web UI's page %s", cluster.OneLine(path))
	}
	return nil
}

func (s *server) beginLogin(w http.ResponseWriter, r *http.Request) error {
	in, err := rest.Decode[struct {
		RedirectURI string `json:"redirect_uri"`
	}](r)
	if err := cmp.Or(err, checkRedirectURI(r, in.RedirectURI)); err != nil {
		return err
	}
	p, err := s.enabledProvider(r)
	if err != nil {
		return err
	}
	var a openid.Authorization
	if err := askProvider(r, p, func() (err error) {
		a, err = s.providers.Begin(r.Context(), p, in.RedirectURI)
		return err
	}); err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store")
	rest.Reply(w, http.StatusOK, object{"authorization": a})
	return nil
}

func (s *server) finishLogin(w http.ResponseWriter, r *http.Request) error {
	answer, err := rest.Decode[openid.Answer](r)
	if err := cmp.Or(err, checkRedirectURI(r, answer.RedirectURI)); err != nil {
		return err
	}
	if answer.Code == "" || answer.Verifier == "" {
		return expecting("code and code_verifier", "request body")
	}
	return s.loginThroughProvider(w, r, answer.Code, func(p *cluster.IdentityProvider) (openid.User, error) {
		return s.providers.Finish(r.Context(), p, answer)
	})
}

// loginWithBearer serves keystoneauth's OpenID Connect plugins, such as v3oidcaccesstoken.
func (s *server) loginWithBearer(w http.ResponseWriter, r *http.Request) error {
	if protocol := chi.URLParam(r, "protocol"); protocol != methodOpenID {
		return cluster.Errorf(cluster.NotFound, "Could not find federated protocol %.80s. The only protocol is %s.", protocol, methodOpenID)
	}
	rest.AuditRead(r) // Keystone also allows GET for this login
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	token = strings.TrimSpace(token)
	return s.loginThroughProvider(w, r, token, func(p *cluster.IdentityProvider) (openid.User, error) {
		if !strings.EqualFold(scheme, "Bearer") || token == "" || len(token) > maxBearerToken {
			return openid.User{}, refuse(fmt.Sprintf("The Authorization header must have a bearer token of at most %d KiB.", maxBearerToken>>10))
		}
		return s.providers.Verify(r.Context(), p, token)
	})
}

// loginThroughProvider issues an unscoped token to the user that verify returns. Failures are
// limited for each secret, so a script with an expired token does not lock out its neighbours.
// Many users can share an address, so its limit applies only after the verification has failed.
func (s *server) loginThroughProvider(w http.ResponseWriter, r *http.Request, secret string,
	verify func(*cluster.IdentityProvider) (openid.User, error)) error {
	p, err := s.enabledProvider(r)
	if err != nil {
		return err
	}
	who := clientOf(r, fmt.Sprintf("sso %x", sha256.Sum256([]byte(secret))))
	if s.limiter.clients.full(who, time.Now()) {
		return errSlowDown
	}
	var user openid.User
	err = askProvider(r, p, func() (err error) {
		user, err = verify(p)
		return err
	})
	if err == nil {
		err = s.issueFederatedToken(w, r, p, user)
	}
	refusal, ok := errors.AsType[*cluster.Error](err)
	if !ok || refusal.Code != cluster.Unauthorized && refusal.Code != cluster.Forbidden {
		return err
	}
	if refusal.Code == cluster.Unauthorized {
		if err := s.limiter.allow(who, time.Now()); err != nil {
			return err
		}
		s.limiter.failed(who, time.Now())
	}
	rest.ClaimUser(r, "", cmp.Or(user.Name, "(unknown)")+"@"+p.ID)
	rest.Log(r).Info("single sign-on refused", "provider", p.ID, "user_name", user.Name, "why", refusal.Message, "from", r.RemoteAddr)
	if refusal.Code == cluster.Forbidden {
		return err
	}
	// Unlike a refused password, this says why: the reason is about the client's own token.
	w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
	rest.Reply(w, http.StatusUnauthorized, object{"error": object{"code": http.StatusUnauthorized, "title": "Unauthorized", "message": refusal.Message}})
	return nil
}

// issueFederatedToken records the login, which sets the user's roles, and replies with a token.
func (s *server) issueFederatedToken(w http.ResponseWriter, r *http.Request, p *cluster.IdentityProvider, user openid.User) error {
	// Keys of requests without a caller share one namespace, so a key could return another user's result.
	r.Header.Del(rest.IdempotencyKeyHeader)
	groups := p.MappedGroups(user.Groups)
	res, err := rest.Change(r, s.backend, &cluster.RecordFederatedLogin{
		Provider: p.ID, Issuer: p.Issuer, Subject: user.Subject, NewUser: cluster.UserID(rest.NewHexID()),
		Name: user.Name, Email: user.Email, Groups: groups, Asserted: cluster.At(user.Stated),
	})
	if cluster.CodeOf(err) == cluster.Forbidden && len(groups) == 0 {
		return noMappedGroup(p, user)
	}
	if err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	c := s.newClaims(view, cluster.UserID(made(res, "")), []string{methodOpenID})
	c.expireBy(wholeSecond(c.Issued.Add(p.AuthorizationTTL)))
	c.beginSession(r)
	h, err := hold(view, c, c.Issued)
	if err != nil {
		return cluster.Errorf(cluster.Forbidden, "User %s is disabled.", user.Name)
	}
	if len(view.ProjectsOf(c.User)) == 0 {
		return noMappedGroup(p, user)
	}
	token, err := s.tokens.sign(view, c)
	if err != nil {
		return err
	}
	auditLogin(r, view, c, []string{"single sign-on"}, false)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set(subjectHeader, token)
	rest.Reply(w, http.StatusCreated, object{"token": s.renderToken(r, view, c, h)})
	return nil
}

// noMappedGroup names the groups that the provider sent, which an administrator needs for a mapping.
func noMappedGroup(p *cluster.IdentityProvider, user openid.User) error {
	detail := cmp.Or(user.Unusable, fmt.Sprintf("The provider sent no groups in the claim %q.", p.GroupsClaim))
	if len(p.MappedGroups(user.Groups)) > 0 {
		detail = "A newer token of the provider has removed the groups of this one."
	} else if len(user.Groups) > 0 {
		detail = "The provider sent these groups: " + cluster.OneLine(strings.Join(user.Groups, ", ")) + "."
	}
	return cluster.Errorf(cluster.Forbidden, "User %s is in no group that is mapped to a role. %s Ask an administrator for access.", user.Name, detail)
}

// federationOf returns the OS-FEDERATION member of a token's user, or nil for one with a password.
func federationOf(view *cluster.View, id cluster.UserID) object {
	f, ok := view.FederatedUser(id)
	if !ok || protocolOf(view, f) != methodOpenID {
		return nil
	}
	return object{"identity_provider": named{ID: f.Provider}, "protocol": named{ID: methodOpenID}, "groups": []named{}}
}

// withFederation adds Keystone's "federated" member to the body of a federated user.
func withFederation(view *cluster.View, id cluster.UserID, body object) object {
	if f, ok := view.FederatedUser(id); ok {
		body["federated"] = []object{{"idp_id": f.Provider, "protocols": []object{{"protocol_id": protocolOf(view, f), "unique_id": f.Subject}}}}
	}
	return body
}

// selectsAccount applies the user list's filters on the account at an identity provider.
func (f filter) selectsAccount(view *cluster.View, id cluster.UserID) bool {
	account, ok := view.FederatedUser(id)
	if !ok {
		return !f.q.Has("idp_id") && !f.q.Has("protocol_id") && !f.q.Has("unique_id")
	}
	return f.is("idp_id", account.Provider) && f.is("protocol_id", protocolOf(view, account)) && f.is("unique_id", account.Subject)
}

func protocolOf(view *cluster.View, f *cluster.FederatedUser) string {
	if p, ok := view.IdentityProvider(f.Provider); ok && p.Directory != nil {
		return "ldap"
	}
	return methodOpenID
}
