package failoverhold

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// ColdAfter is how long a new leader must have been without a lease to assume a cold start although
// its own host stayed up, as a witness at another site does.
const ColdAfter = 90 * time.Second

const passEvery = 200 * time.Millisecond

// Lease is this node's lease; see lease.Holder.
type Lease interface {
	Held() bool
	ProtectsNothing() bool
}

// Loop is the loop of one node. All exported fields must be set.
type Loop struct {
	Node    cluster.NodeID
	Cluster loop.Replica
	Lease   Lease
	Log     *slog.Logger

	coldStart uint64    // the index of the last cold start
	seen      time.Time // when this node first saw it while holding a lease
}

// Run returns when ctx ends.
func (l *Loop) Run(ctx context.Context) {
	for {
		view, changed := l.Cluster.Latest()
		if op := l.next(view); op != nil {
			if err := loop.Propose(ctx, l.Cluster, op); err != nil && !loop.Superseded(err) && ctx.Err() == nil {
				l.Log.Warn("failed to report on a failover pause or a cold start, will retry", "err", err)
			}
		}
		if view.ColdStart() == nil && !l.owesConfirmation(view) {
			backoff.SleepOrWake(ctx, time.Hour, changed)
		}
		if !backoff.Sleep(ctx, passEvery) {
			return
		}
	}
}

func (l *Loop) owesConfirmation(view *cluster.View) bool {
	return view.FailoverPaused() && slices.Contains(view.FailoverPause().Pending, l.Node)
}

// next returns what this node has to propose, or nil.
func (l *Loop) next(view *cluster.View) cluster.Op {
	self, ok := view.Node(l.Node)
	if !ok || self.Lost != nil || !l.Lease.Held() {
		return nil
	}
	if c := view.ColdStart(); c != nil {
		if c.Index != l.coldStart {
			l.coldStart, l.seen = c.Index, time.Now()
		}
		if c.Awaits(l.Node) && self.Host.Ready {
			return &cluster.EndColdStartWait{Node: l.Node, Index: c.Index}
		}
		if time.Since(l.seen) >= view.Settings().ColdStartLimit() {
			return &cluster.EndColdStartWait{Index: c.Index}
		}
	}
	if l.owesConfirmation(view) && !view.ProtectsAny(l.Node) && l.Lease.ProtectsNothing() {
		return &cluster.ConfirmFailoverPause{Node: l.Node, Index: view.FailoverPause().Index}
	}
	return nil
}
