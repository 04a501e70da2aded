package node

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// noInventoryYet is the trouble of a node that has not reported on its hypervisor yet.
const noInventoryYet = "the hypervisor has not answered yet"

// firstInventoryWait is the longest that a create waits for the first hypervisor of a new cluster.
// It is well below the time that a proposal may take.
const firstInventoryWait = 3 * time.Second

// awaitFirstInventory delays a create in a cluster that is so new that no node has reported its
// capacity. The API answers a moment before that, and the servers would fail for lack of a host.
func awaitFirstInventory(ctx context.Context, op cluster.Op, latest func() (*cluster.View, <-chan struct{})) {
	if _, creates := op.(*cluster.CreateInstances); !creates {
		return
	}
	view, changed := latest()
	if !inventoryPending(view) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstInventoryWait)
	defer cancel()
	for inventoryPending(view) {
		select {
		case <-changed:
			view, changed = latest()
		case <-ctx.Done():
			return
		}
	}
}

// inventoryPending reports whether no node is ready, and one has yet to report for the first time.
func inventoryPending(view *cluster.View) (pending bool) {
	for n := range view.Nodes() {
		if n.Host.Ready {
			return false
		}
		pending = pending || !n.Witness && n.Host.Trouble == noInventoryYet
	}
	return pending
}
