package identity

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// claimUser names the user of a login for the log and the event. typed is what the client sent,
// and is used if u is nil.
func claimUser(r *http.Request, u *cluster.User, typed string) {
	if u != nil {
		rest.ClaimUser(r, u.ID, u.Name)
		return
	}
	rest.ClaimUser(r, "", cmp.Or(typed, "(none)"))
}

// claimCredential is claimUser for a login with an application credential, which may be nil.
func claimCredential(r *http.Request, view *cluster.View, cred *cluster.Credential, in *credentialInput) {
	u := in.User.find(view)
	if cred != nil {
		u, _ = view.User(cred.User)
	}
	claimUser(r, u, "(unknown application credential)")
}

// auditLogin records a successful login. The exchange of one token for another is no login, unless it
// uses a trust or an administrator enters a project with it.
func auditLogin(r *http.Request, view *cluster.View, c *claims, methods []string, exchanged bool) {
	u, ok := view.User(c.User)
	if !ok || exchanged && !c.Entered && c.Trust == "" {
		return
	}
	detail := "With " + strings.ReplaceAll(strings.Join(methods, " and "), "_", " ")
	if cred, ok := view.Credential(c.Cred); ok {
		detail += " " + cred.Name
	}
	if p, ok := view.Project(c.Project); ok {
		detail += ", to project " + p.Name
	}
	if c.Entered {
		detail += ", as an administrator"
	}
	if c.Trust != "" {
		detail += ", through trust " + string(c.Trust)
	}
	rest.AuditLogin(r, u, detail+".")
}
