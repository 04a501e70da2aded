package clusterapi

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// resetTOTP removes a user's second factor. It is in this API so that root on a node can help the
// last administrator, who cannot get a token without the lost device.
func (s *server) resetTOTP(r *http.Request) (any, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	text := rest.Param(r, "user")
	var found []*cluster.User
	for u := range view.Users() {
		if string(u.ID) == text || u.Name == text {
			found = append(found, u)
		}
	}
	u, err := only("User", text, found, func(u *cluster.User) string { return string(u.ID) })
	if err != nil {
		return nil, err
	}
	_, err = rest.Change(r, s.Backend, &cluster.DisableTOTP{User: u.ID})
	return nil, err
}
