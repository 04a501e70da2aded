package identity

import (
	"cmp"
	"net/http"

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
