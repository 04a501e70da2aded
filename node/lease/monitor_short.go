package lease

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/internal/loop"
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

// beginEarlyFailover reports whether a node's frozen guests can fail over. If so, the node is
// granted no lease until the outcome is known.
func (w *Monitor) beginEarlyFailover(view *cluster.View, node cluster.NodeID, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := view.Settings()
	_, heard := w.heard[node]
	if s.Lease.Short() != s.Lease && (heard || !w.outage) && !now.Before(w.frozenBy(node, s)) && view.FailsOverEarly(node) {
		w.failingOver[node] = true
	}
	return w.failingOver[node]
}

func (w *Monitor) failOverFrozen(ctx context.Context, node cluster.NodeID) error {
	err := w.propose(ctx, &cluster.FailOverFrozen{Node: node, Term: w.term})
	if !loop.Unknown(err) {
		w.mu.Lock()
		delete(w.failingOver, node)
		w.mu.Unlock()
	}
	if cluster.CodeOf(err) == cluster.Conflict {
		return nil // An earlier attempt has begun the failovers.
	}
	return err
}
