package node

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/rbd"
)

// spaceReader implements clusterapi.SpaceReader with this node's access to the storage.
type spaceReader struct {
	node *node
	ceph cephVerifier
}

func (r spaceReader) SharedDirSpace() (space clusterapi.Space, ok bool) {
	if r.node.cfg.Witness {
		return space, false
	}
	space.UsedBytes, space.FreeBytes, ok = r.node.host.inventory.sharedDir.Space()
	return space, ok
}

func (r spaceReader) PoolSpace(ctx context.Context, p *cluster.CephPool) (space clusterapi.Space, err error) {
	err = r.ceph.withClient(p, func(client *rbd.Client) (err error) {
		space.UsedBytes, space.FreeBytes, err = client.Space(ctx)
		return err
	})
	return space, err
}
