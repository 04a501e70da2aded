package importer

import (
	"context"
	"net/http"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
)

// createServer requests the server of a machine that is off, and whose volumes are complete.
func (b *Batch) createServer(ctx context.Context, p *importPlan, nics, devices []attributes) error {
	request := b.serverRequest(p, nics, devices)
	state, err := p.FirmwareState(ctx)
	if err != nil {
		return err
	}
	if len(state.Variables)+len(state.TPM) > 0 {
		request["server"].(attributes)["kilonova:firmware_state"] = state
	}
	var made struct{ ID string }
	err = b.Compute().Call(ctx, http.MethodPost, "servers", request, "server", &made)
	p.server = &servers.Server{ID: made.ID, Name: p.name, Status: "BUILD"}
	return client.Doing("create the server", err)
}
