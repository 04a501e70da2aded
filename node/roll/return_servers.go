package roll

import (
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
)

// returnAtOnce is how many servers migrate back to a host at the same time.
const returnAtOnce = 2

// runningOn returns the servers that a roll's drain takes off a node.
func runningOn(view *cluster.View, node cluster.NodeID) (ids []cluster.InstanceID) {
	for in := range view.InstancesOn(node) {
		if in.KeepsHostUp() {
			ids = append(ids, in.ID)
		}
	}
	return ids
}

// away returns the servers that have left a node in its turn, and are not back.
func away(view *cluster.View, n *cluster.Node) (ids []cluster.InstanceID) {
	for _, id := range n.Roll.Outcome.Servers {
		if in, ok := view.Instance(id); ok && in.Node != n.ID {
			ids = append(ids, id)
		}
	}
	return ids
}

// nextReturn returns the live migration that is due to bring a server back to a node, or else whether
// none will follow. Each server is tried once: one that cannot return is well where it is.
func (d *Director) nextReturn(view *cluster.View, n *cluster.Node) (next *cluster.BeginMove, finished bool) {
	moving, busy := 0, false
	for _, id := range n.Roll.Outcome.Servers {
		in, ok := view.Instance(id)
		if !ok {
			continue
		}
		switch kind, _ := view.WayOutIf(in, false); {
		case in.OnItsWay():
			moving++
		case in.Node == n.ID, d.tried[id], n.Service.Draining, n.Service.Disabled:
		case in.Busy():
			busy = busy || time.Since(n.Roll.Since.Std()) < n.Roll.Timeout
		case kind == cluster.OpLive && next == nil:
			next = &cluster.BeginMove{ID: id, Operation: cluster.OperationID(uuid.NewString()), What: kind, Host: n.Name,
				By: cluster.By{Request: "req-" + uuid.NewString()}}
		}
	}
	if moving >= returnAtOnce || n.Roll.Paused {
		return nil, next == nil && moving == 0
	}
	return next, next == nil && moving == 0 && !busy
}
