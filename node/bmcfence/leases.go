package bmcfence

import (
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// LeaseGate sees every request for a lease at the leader. The zero value is ready, and safe for
// concurrent use.
type LeaseGate struct {
	asked sync.Map // cluster.NodeID to the time.Time of its last request
}

// Admit notes a sign of life, and refuses the lease while the node has an open fence. The view must
// include all that was committed before the request.
func (g *LeaseGate) Admit(view *cluster.View, node cluster.NodeID) error {
	g.asked.Store(node, time.Now())
	if b, ok := view.BMC(node); ok && b.Fence.Open() {
		return cluster.Errorf(cluster.Unavailable, "this node is being fenced through its BMC: its lease cannot be renewed until that ends")
	}
	return nil
}

// silence returns for how long after since a node has not asked.
func (g *LeaseGate) silence(node cluster.NodeID, since time.Time) time.Duration {
	if at, ok := g.asked.Load(node); ok {
		return min(time.Since(at.(time.Time)), time.Since(since))
	}
	return time.Since(since)
}
