package clusterapi

import (
	"net/http"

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

var ShowBootCertificates = route("GET /instances/{instance}/secure-boot-certificates", forReaders, classRead, (*call).showCertificates,
	spec{reply: "certificates", summary: "Show which Secure Boot certificates of 2023 a server has"})

func (c *call) showCertificates() (SecureBootCertificates, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return SecureBootCertificates{}, err
	}
	return c.certificatesOf(in), nil
}

var EnrollBootCertificates = route("POST /instances/{instance}/secure-boot-certificates", forMembers, classWrite, (*call).enrollCertificates,
	spec{reply: "certificates", status: http.StatusAccepted,
		summary: "Add the certificates of 2023 to a stopped server; BitLocker then asks for its recovery key unless it was suspended"})

func (c *call) enrollCertificates() (SecureBootCertificates, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return SecureBootCertificates{}, err
	}
	if _, err := c.change(&cluster.EnrollCertificates{ID: in.ID}); err != nil {
		return SecureBootCertificates{}, err
	}
	return c.showCertificates()
}
