package identity

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// OutageDescriber knows why this node has no quorum.
type OutageDescriber interface {
	// DescribeOutage names the missing hosts. It returns "" if there is a quorum.
	DescribeOutage() string
}

// explainOutage returns the error of a login that could not read the state. With the parameter
// explain_outage, it names the missing hosts to someone who could log in as an administrator by this
// node's last known state. It issues no token, and the limits on wrong passwords apply. A passcode
// cannot be spent without a quorum, so a user who needs one learns no more than a stranger.
func (s *server) explainOutage(r *http.Request, in *identityInput, unavailable error) error {
	if s.outage == nil || in.Password == nil || !r.URL.Query().Has("explain_outage") {
		return unavailable
	}
	view, text := s.backend.Local(), s.outage.DescribeOutage()
	ref := &in.Password.User
	if _, inDirectory := ref.directoryOf(view, ref.find(view)); text == "" || inDirectory {
		return unavailable
	}
	u, err := s.provePassword(r, view, ref)
	if err != nil || !rulesAllow(u, []string{methodPassword}) || !administersAProject(view, u) {
		return unavailable
	}
	return cluster.Errorf(cluster.Unavailable, "%s", text)
}

// administersAProject reports whether the user could get an administrator's token for some project.
func administersAProject(view *cluster.View, u *cluster.User) bool {
	at := now(view)
	for p := range view.Projects() {
		h, err := hold(view, &claims{User: u.ID, Project: p.ID, Index: view.Index(), Issued: at, Expires: at + 1}, at)
		if err == nil && (&rest.Caller{User: u, Project: p, Roles: h.Roles}).Admin() {
			return true
		}
	}
	return false
}
