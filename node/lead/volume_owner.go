package lead

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// ownerTimeout is how long the owner of shared volumes may be silent before another node takes
// over. The old owner need not be dead: whatever it does later has no effect.
const ownerTimeout = 30 * time.Second

// transferOwnership reassigns pending work on cluster-wide volumes from nodes that are silent or no
// longer reach their backend.
func (l *Leader) transferOwnership(ctx context.Context, view *cluster.View) {
	hints := l.Hints()
	helpers := sync.OnceValue(func() []cluster.NodeID { return eligibleOwners(view, hints) })
	backends := reachedBackends(view)
	for n := range view.Nodes() {
		var ops []*cluster.ReassignVolumes
		switch {
		case ownerUnavailable(n, hints[n.ID]):
			ops = view.Stranded(n.ID, helpers())
		case slices.ContainsFunc(backends, func(b cluster.VolumeBackend) bool { return !n.ReachesBackend(b) }):
			ops = view.Unreached(n, helpers())
		}
		for _, op := range ops {
			transfer := newTask("transfer ownership of shared volumes", "node", n.ID, "to", op.To)
			l.attempt(ctx, transfer, func() error { return l.propose(ctx, op) })
		}
	}
}

// reachedBackends returns the cluster-wide backends that at least one node reaches.
func reachedBackends(view *cluster.View) []cluster.VolumeBackend {
	return slices.DeleteFunc(view.Pools(), func(b cluster.VolumeBackend) bool {
		for n := range view.Nodes() {
			if b.ClusterWide() && n.ReachesBackend(b) {
				return false
			}
		}
		return true
	})
}

// ownerUnavailable reports whether a node cannot be expected to work on its shared volumes soon.
func ownerUnavailable(n *cluster.Node, h placement.Hint) bool {
	return n.Lost != nil || h.Silent && h.SilentFor >= ownerTimeout
}

// eligibleOwners returns the nodes that respond.
func eligibleOwners(view *cluster.View, hints map[cluster.NodeID]placement.Hint) []cluster.NodeID {
	var all []cluster.NodeID
	for n := range view.Nodes() {
		if !hints[n.ID].Silent && n.Lost == nil && n.Host.Ready {
			all = append(all, n.ID)
		}
	}
	return all
}
