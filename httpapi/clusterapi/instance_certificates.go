package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/nvram"
)

// SecureBootCertificates says which of Microsoft's certificates of 2023 a server's firmware has, below
// the key "certificates". Both lists are empty for a server without Microsoft's keys.
type SecureBootCertificates struct {
	Enrolled  []string `json:"enrolled"`
	Missing   []string `json:"missing"`   // it has only their predecessors of 2011
	Requested bool     `json:"requested"` // its host was asked to add the missing ones
}

func (c *call) certificatesOf(in *cluster.Instance) SecureBootCertificates {
	out := SecureBootCertificates{Enrolled: []string{}, Missing: []string{}, Requested: in.Spec.Boot.Certificates2023}
	state, _ := c.view.FirmwareState(in.ID)
	flash, _ := nvram.Unpack(state.Variables, nvram.MaxFileBytes) // A store that cannot be read shows none.
	if store, err := nvram.ParseStore(flash); err == nil {
		enrolled, missing := store.Certificates2023()
		out.Enrolled, out.Missing = append(out.Enrolled, enrolled...), append(out.Missing, missing...)
	}
	return out
}

func (c *call) showCertificates() (any, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return nil, err
	}
	return map[string]any{"certificates": c.certificatesOf(in)}, nil
}

func (c *call) enrollCertificates() (any, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return nil, err
	}
	if _, err := c.change(&cluster.EnrollCertificates{ID: in.ID}); err != nil {
		return nil, err
	}
	return c.showCertificates()
}
