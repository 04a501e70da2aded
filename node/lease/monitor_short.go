package lease

import (
	"context"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// FollowsOutage says that the cluster had no leader for long before this term. The ports of a switch
// do not all return at once, so a node then has the long lease's time for its first renewal.
func (w *Monitor) FollowsOutage() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outage = true
}

// frozenBy returns when a node has frozen its guests at the latest. The caller holds the lock.
func (w *Monitor) frozenBy(node cluster.NodeID, s cluster.Settings) time.Time {
	if last, ok := w.heard[node]; ok {
		return last.frozen
	}
	if s.Former > 0 {
		return w.overdue(node, s)
	}
	return w.overdue(node, s).Add(s.Lease.Short().Dead - s.Lease.Dead)
}

// beginEarlyFailover returns the failover of a node's frozen guests if that is due, or nil. The node
// is then granted no lease until the outcome is known.
func (w *Monitor) beginEarlyFailover(view *cluster.View, node cluster.NodeID, now time.Time) *cluster.FailOverFrozen {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := view.Settings()
	due := w.frozenBy(node, s)
	if _, heard := w.heard[node]; w.failingOver[node] != nil || s.Lease.Short() == s.Lease || !heard && w.outage || now.Before(due) {
		return w.failingOver[node]
	}
	// A replica's node may have failed together with this one, or have returned just before it.
	lately := now.Add(-s.Lease.Short().Dead / 2)
	early := slices.DeleteFunc(view.FailsOverEarly(node), func(in *cluster.Instance) bool {
		r := in.CurrentReplica()
		return r != nil && (w.heard[r.Node].at.Before(lately) || w.heard[r.Node].steady.After(lately))
	})
	if early = withoutCephHarm(view, node, early); len(early) == 0 {
		return nil
	}
	op := &cluster.FailOverFrozen{Node: node, Term: w.term}
	for _, in := range early {
		op.IDs = append(op.IDs, in.ID)
	}
	w.failingOver[node] = op
	return op
}

// withoutCephHarm drops the instances in Ceph if another guest in Ceph would stay on the node. The
// fence takes the volumes of all, which a silence of a few seconds does not justify.
func withoutCephHarm(view *cluster.View, node cluster.NodeID, early []*cluster.Instance) []*cluster.Instance {
	inCeph := func(in *cluster.Instance) bool {
		for v := range view.VolumesOf(in.ID) {
			if v.Backend().Fences() {
				return true
			}
		}
		m, moving := view.MovingDisk(in.ID)
		return moving && m.Backend().Fences()
	}
	if !slices.ContainsFunc(early, inCeph) {
		return early
	}
	for in := range view.InstancesOn(node) {
		if in.Status.Power != cluster.PowerShutdown && !slices.Contains(early, in) && inCeph(in) {
			return slices.DeleteFunc(early, inCeph)
		}
	}
	return early
}

func (w *Monitor) failOverFrozen(ctx context.Context, op *cluster.FailOverFrozen) error {
	err := w.propose(ctx, op)
	if !loop.Unknown(err) {
		w.mu.Lock()
		delete(w.failingOver, op.Node)
		w.mu.Unlock()
	}
	if cluster.CodeOf(err) == cluster.Conflict {
		return nil // An earlier attempt has begun the failovers.
	}
	return err
}
