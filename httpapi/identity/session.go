package identity

import (
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// This file has two additions to Keystone's tokens, for the web UI and the command line. A client gets
// each only by a query parameter of its login.
const (
	// sessionParam asks for a token that can be renewed until maxSession after the login.
	sessionParam = "session"
	// enterParam lets an administrator have a token for a project in which they have no role. With the
	// value "admin", the token is an administrator's even if they have another role there.
	enterParam = "enter"

	maxSession = 30 * cluster.Day
)

// beginSession makes the token of a login renewable if the request asks for that. Only a person's
// login may, so a token that a program holds never outlives its expiry.
func (c *claims) beginSession(r *http.Request) {
	if r.URL.Query().Has(sessionParam) && c.Cred == "" && c.Trust == "" {
		c.Until = wholeSecond(c.Issued.Add(maxSession))
	}
}

// enter lets an administrator into the token's project if the request asks for that. A token that
// must keep its scope cannot ask, because the role admin reaches beyond the project.
func (s *server) enter(r *http.Request, view *cluster.View, c *claims, p *proof) {
	query := r.URL.Query()
	if p.parent != nil && s.keepsScope(p.parent) {
		query.Del(enterParam)
	}
	asked := p.parent != nil && p.parent.Entered && p.parent.Project == c.Project || query.Get(enterParam) == cluster.RoleAdmin ||
		query.Has(enterParam) && len(view.RolesAt(c.User, cluster.Place{Project: c.Project})) == 0
	c.Entered = asked && c.Project != "" && !c.delegated() && view.Administers(c.User)
}

// enterable returns the projects that the caller can get a token for.
func enterable(r *http.Request, view *cluster.View) []*cluster.Project {
	caller := rest.CallerFrom(r.Context())
	if !r.URL.Query().Has(enterParam) || caller.Credential != "" || caller.Trust != "" || !view.Administers(caller.User.ID) {
		return projectsOf(view, caller.User.ID)
	}
	return slices.DeleteFunc(slices.Collect(view.Projects()), func(p *cluster.Project) bool { return p.Disabled || view.DomainOff(p.Domain) })
}

func (c *claims) delegated() bool { return c.Cred != "" || c.Trust != "" || c.Key != "" }

// renewToken replaces the caller's token by one with a full life. It keeps the audit IDs, so
// revoking any token of a session ends the session.
func (s *server) renewToken(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	old, err := s.tokens.read(view, r.Header.Get(rest.TokenHeader))
	if err != nil {
		return err
	}
	if old.Until == 0 {
		return cluster.Errorf(cluster.Forbidden, "This token cannot be renewed, because its login did not ask for a session.")
	}
	c := *old
	c.Issued, c.Index = now(view), view.Index()
	c.Expires = min(wholeSecond(c.Issued.Add(s.tokens.lifetime)), max(c.Until, old.Expires))
	h, err := hold(view, &c, c.Issued)
	if err != nil {
		return err
	}
	if !rulesAllow(h.User, c.Methods) { // An administrator has required a second factor since the login.
		return errRulesNotMet
	}
	token, err := s.tokens.sign(view, &c)
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set(subjectHeader, token)
	rest.Reply(w, http.StatusCreated, object{"token": s.renderToken(r, view, &c, h)})
	return nil
}

// revokedUntil returns how long the revocation of a token must be kept: a renewal of it, or of a
// token that was made from it, may expire later than it does.
func (c *claims) revokedUntil() cluster.Time {
	last := *c
	last.Expires = max(c.Expires, c.Until)
	return last.lastValidation()
}
