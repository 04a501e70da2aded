package lead

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
)

// How a node is drained: how often the leader looks, how many instances leave one node at the same time, and how soon one is tried
// again that came back, doubled each time.
const (
	drainEvery       = time.Second
	drainAtOnce      = 2
	drainRetry       = 30 * time.Second
	drainRetryAtMost = 10 * time.Minute
)

// drainTry is an instance that was to leave a node.
type drainTry struct {
	wait time.Duration
	next time.Time // not before
	seen time.Time // on a node that is drained

	mayCold bool // the drain allowed cold moves at the time
	live    bool // it was a live migration
}

// drain takes the instances off the nodes that are drained: those that run live, those that are off cold. If the operator
// allows it, a cold move follows each live migration that fails. It looks at every node, so
// not at each change.
func (l *Leader) drain(ctx context.Context, view *cluster.View) {
	if view.Shutdown() != nil || !l.drainTurns.beginScan(view, isLeaving) {
		return
	}
	now := time.Now()
	for n := range view.Nodes() {
		if n.Service.Draining && !l.Hints()[n.ID].Silent {
			latest, _ := l.Cluster.Latest() // with what has begun to leave other nodes
			l.drainNode(ctx, latest, n.ID)
			if n.Emptied() {
				l.drainVolumes(ctx, view, n.ID)
				l.drainSnapshots(ctx, view, n.ID)
			}
		}
	}
	for id, try := range l.drains {
		if now.Sub(try.seen) > drainRetryAtMost {
			delete(l.drains, id)
		}
	}
}

// isLeaving reports whether an instance counts among those that move off their node.
func isLeaving(in *cluster.Instance) bool {
	return in.Op != nil && in.Op.Move != nil && !in.Leftover(in.Op.Move.From)
}

// drainNode begins the moves that are due. Affinity groups go first, member by member, and nothing else leaves meanwhile: it might take the room that the first has found for all.
func (l *Leader) drainNode(ctx context.Context, view *cluster.View, node cluster.NodeID) {
	moving := 0
	for in := range view.UnderWay() {
		if isLeaving(in) && in.Op.Move.From == node {
			l.drainTurns.take(in)
			moving++
		}
	}
	members, busy := affinityOn(view, node)
	if busy || moving < drainAtOnce && slices.ContainsFunc(members, func(in *cluster.Instance) bool { return l.send(ctx, view, in) }) {
		return
	}
	for in := range view.InstancesOn(node) {
		if moving >= drainAtOnce || ctx.Err() != nil {
			return
		}
		if l.send(ctx, view, in) {
			moving++
		}
	}
}

// affinityOn lists the members of affinity groups that are on a node, first those whose group has others elsewhere, and tells whether one of these groups has a member on its way.
// One that waits for room after its node's death is not: it follows wherever the others go.
func affinityOn(view *cluster.View, node cluster.NodeID) (members []*cluster.Instance, busy bool) {
	var whole []*cluster.Instance
	seen := map[cluster.GroupID]bool{}
	for in := range view.InstancesOn(node) {
		g, ok := view.GroupOf(in)
		if !ok || g.Policy != cluster.Affinity || seen[g.ID] {
			continue
		}
		seen[g.ID] = true
		var here []*cluster.Instance
		apart := false
		for m := range view.GroupMembers(g.ID) {
			busy = busy || m.Drained() || m.OnItsWay() && m.Op.Step != cluster.StepPlacing
			apart = apart || m.Node != node && m.Node != ""
			if m.Node == node {
				here = append(here, m)
			}
		}
		if apart {
			members = append(members, here...)
		} else {
			whole = append(whole, here...)
		}
	}
	return append(members, whole...), busy
}

// send begins to move an instance off its node, if it can leave and its turn has come, and tells whether it has.
func (l *Leader) send(ctx context.Context, view *cluster.View, in *cluster.Instance) bool {
	kind := l.nextMove(view, in)
	if kind == "" {
		return false
	}
	l.attempt(ctx, newTask("move instance off a draining node", "instance", in.ID), func() error {
		return l.propose(ctx, &cluster.BeginMove{ID: in.ID, Operation: cluster.OperationID(uuid.NewString()), What: kind, Drain: true,
			By: cluster.By{Request: "req-" + uuid.NewString()}}) // nobody's own: its owner did not ask for it
	})
	l.drainTurns.take(in)
	return true
}

// nextMove returns the kind of move that is due for an instance, or "", and counts it as begun.
func (l *Leader) nextMove(view *cluster.View, in *cluster.Instance) cluster.OperationKind {
	kind, _ := view.WayOut(in)
	n, ok := view.Node(in.Node)
	if kind == "" || in.IsStandby() || !ok || !n.Emptied() && !in.KeepsHostUp() {
		return ""
	}
	if l.drains[in.ID].mayCold != n.Service.DrainCold {
		delete(l.drains, in.ID) // the operator has just changed the drain, and should not wait for a retry
	}
	if kind == cluster.OpLive && l.drains[in.ID].live && view.MayDrainCold(in) {
		kind = cluster.OpMigrate
	} else if !l.tries(in.ID) {
		return ""
	}
	try := l.drains[in.ID]
	try.mayCold, try.live = n.Service.DrainCold, kind == cluster.OpLive
	l.drains[in.ID] = try
	return kind
}

// tries tells whether an instance may be moved now, and then counts that as done: one that is still there later has come back, because
// there is no room elsewhere, say.
func (l *Leader) tries(id cluster.InstanceID) bool {
	now := time.Now()
	try, known := l.drains[id]
	try.seen = now
	due := !known || !now.Before(try.next)
	if due {
		try.wait = min(max(2*try.wait, drainRetry), drainRetryAtMost)
		try.next = now.Add(try.wait)
	}
	if l.drains == nil {
		l.drains = map[cluster.InstanceID]drainTry{}
	}
	l.drains[id] = try
	return due
}
