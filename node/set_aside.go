package node

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/setaside"
)

// openSetAside returns the store through which this node releases copies of disks. The caller sets its
// Volumes, which need the store themselves.
func (n *node) openSetAside(h *host) *setaside.Store {
	driver, _ := h.driver.(setaside.Driver)
	store := setaside.New(setaside.Config{
		Node: n.id.Node, Dir: n.dir.path, Cluster: n.state, Driver: driver, Peers: n.transport.client, Log: n.cfg.Log,
		HasImage: h.store.Complete,
		CheckUnchanged: func(ctx context.Context, id cluster.InstanceID) error {
			return h.replicas.beforeChange(ctx, id, "")
		},
	})
	n.state.copies = store
	return store
}
