package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var ResetTOTP = action("POST /users/{user}/reset-totp", forAdmins, classWrite, (*call).resetTOTP,
	spec{summary: "Remove a user's second factor", doc: "../operations/second-factor.md#reset-it"})

// resetTOTP removes a user's second factor. It is in this API so that root on a node can help the
// last administrator, who cannot get a token without the lost device.
func (c *call) resetTOTP() error {
	text := rest.Param(c.r, "user")
	var found []*cluster.User
	for u := range c.view.Users() {
		if string(u.ID) == text || u.Name == text {
			found = append(found, u)
		}
	}
	u, err := only("User", text, found, func(u *cluster.User) string { return string(u.ID) })
	if err != nil {
		return err
	}
	_, err = rest.Change(c.r, c.Backend, &cluster.DisableTOTP{User: u.ID})
	return err
}
