package compute

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

// showPassword shows the password that the guest has encrypted and posted to the metadata service.
func (c *call) showPassword() error {
	in, err := c.server()
	if err != nil {
		return err
	}
	var j writer
	j.open('{').field("password", in.GuestPassword).close('}')
	return c.send(http.StatusOK, &j)
}

// clearPassword forgets that password, so that the guest can post another.
func (c *call) clearPassword() error {
	err := c.Update(func(v *cluster.View) (cluster.Op, error) {
		c.View = v
		in, err := c.server()
		if err != nil || in.GuestPassword == "" {
			return nil, err
		}
		return &cluster.SetGuestPassword{ID: in.ID}, nil
	})
	if err != nil {
		return err
	}
	return c.done(http.StatusNoContent)
}
