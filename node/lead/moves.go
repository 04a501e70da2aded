package lead

import (
	"context"
	"maps"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// copyGivenUp is how long the destination of a move may be silent before the instance goes back to what it was, unless it is taken for dead
// before. Nothing runs at the destination yet, so going back is safe.
const copyGivenUp = time.Minute

// awaitGivenUp is how long a node that an operator says is down has to be silent before nothing waits for it any more, and awaitEvery how
// often that is looked at.
const (
	awaitGivenUp = 30 * time.Second
	awaitEvery   = time.Second
)

// Lifecycle is how long the cluster waits before it does by itself what a user left open.
type Lifecycle struct {
	ResizeConfirm  time.Duration // a resize is confirmed after it; 0: never, Nova's resize_confirm_window
	DeferredDelete time.Duration // a deleted instance may be restored until then; 0: not at all, Nova's reclaim_instance_interval
}

// moves brings on what waits for the leader in the operations under way.
func (l *Leader) moves(ctx context.Context, view *cluster.View) {
	maps.DeleteFunc(l.sentAhead, func(id cluster.InstanceID, s replicaAhead) bool {
		in, ok := view.Instance(id)
		return !ok || in.Op == nil || in.Op.ID != s.operation
	})
	for in := range view.UnderWay() {
		if ctx.Err() != nil {
			return
		}
		switch in.Op.Step {
		case cluster.StepPlacing:
			if !in.Op.Move.Auto && !l.awaitsDescription(view, in) && (in.Op.Kind != cluster.OpEvacuate || in.Mode.Await == "" && l.knows(in.Op.Move.From)) {
				l.placeMove(ctx, view, in)
			}
		case cluster.StepCopying:
			l.abortMove(ctx, view, in)
		case cluster.StepWaiting:
			l.confirm(ctx, in)
		}
	}
}

// describeWithin is how long a live migration waits for its source to describe the guest. After that
// only a node that is like the source in every way will do.
const describeWithin = 30 * time.Second

// awaitsDescription reports whether the destination of a live migration cannot be chosen yet.
func (l *Leader) awaitsDescription(view *cluster.View, in *cluster.Instance) bool {
	if !view.AwaitsDescription(in) || l.Hints()[in.Node].Silent {
		return false
	}
	return time.Since(in.Op.Stepped.Std()).Abs() < describeWithin // the state's clock may be ahead
}

// knows tells whether gossip says that a node answers, or that it does not. A leader that was started a moment ago may not have heard
// of it yet: taken for one that answers, a dead node would be waited for.
func (l *Leader) knows(node cluster.NodeID) bool {
	h := l.Hints()[node]
	return h.Silent || h.SilentFor == 0
}

func (l *Leader) placeMove(ctx context.Context, view *cluster.View, in *cluster.Instance) {
	if l.awaitsReplica(ctx, view, in) {
		return
	}
	l.attempt(ctx, newTask("find a migration destination", "instance", in.ID), func() error {
		op, release := l.Chooser.placeMove(l.followingReplica(view, in))
		defer release()
		if op.Node != "" && op.Node != in.Node && l.maySwap(view, in) && op.Node != in.Replica.Node {
			return l.sendReplicaAhead(ctx, in, op.Node)
		}
		op.Answers = in.Op.Kind == cluster.OpEvacuate && !l.Hints()[in.Op.Move.From].Silent
		err := l.propose(ctx, op)
		if op.Node == "" || !hopeless(err, in.Op.Move.Forced) {
			return err
		}
		return l.propose(ctx, &cluster.PlaceMove{ID: op.ID, Operation: op.Operation,
			Explanation: cluster.Explanation{At: op.Explanation.At, Considered: op.Explanation.Considered, Reasons: []string{cluster.OneLine(err.Error())}}})
	})
}

// hopeless tells whether the state would refuse a choice again. That a node has no room any more is news to the chooser, unless it was
// told to look at nothing else.
func hopeless(err error, forced bool) bool {
	switch cluster.CodeOf(err) {
	case cluster.Invalid, cluster.Conflict:
		return true
	case cluster.NoRoom:
		return forced
	}
	return false
}

// abortMove ends a move whose destination became unreachable before the guest ran there.
func (l *Leader) abortMove(ctx context.Context, view *cluster.View, in *cluster.Instance) {
	h := l.Hints()[in.Op.Move.To]
	if !h.Silent || h.SilentFor < copyGivenUp && !view.DeclaredDead(in.Op.Move.To) {
		return
	}
	l.attempt(ctx, newTask("abort migration to an unreachable node", "instance", in.ID), func() error {
		return l.propose(ctx, &cluster.AdvanceOperation{Node: in.Op.Move.To, ID: in.ID, Operation: in.Op.ID, Step: in.Op.Step,
			Error: "The destination node stopped responding."})
	})
}

// stopAwaiting ends the waiting for nodes that an operator has given up, and that have been silent for a while: one that was given up too
// soon, or in the middle of a move. Neither the word nor the silence is enough alone. It looks at every node, so not at each change.
func (l *Leader) stopAwaiting(ctx context.Context, view *cluster.View) {
	if time.Since(l.awaited) < awaitEvery {
		return
	}
	l.awaited = time.Now()
	hints := l.Hints()
	for n := range view.Nodes() {
		if h := hints[n.ID]; !h.Silent || h.SilentFor < awaitGivenUp || !isAwaited(view, n) {
			continue
		}
		l.attempt(ctx, newTask("stop waiting for an unreachable node", "node", n.ID), func() error {
			return l.propose(ctx, &cluster.StopAwaiting{Node: n.ID, Asked: true})
		})
	}
}

// isAwaited tells whether an instance waits for a node's word, and need not if that node is dead.
func isAwaited(view *cluster.View, n *cluster.Node) bool {
	for in := range view.Awaiting(n.ID) {
		if view.AwaitsDead(in, n) {
			return true
		}
	}
	return false
}

// confirm ends a move that its user did not decide about in time, and at once one that was for draining a node.
func (l *Leader) confirm(ctx context.Context, in *cluster.Instance) {
	window := l.Lifecycle.ResizeConfirm
	if !in.Op.Move.Drain && (window <= 0 || time.Since(in.Op.Stepped.Std()) < window) {
		return
	}
	if l.Hints()[in.Node].Silent { // the disks at the source may be the last
		return
	}
	l.attempt(ctx, newTask("auto-confirm migration", "instance", in.ID), func() error {
		return l.propose(ctx, &cluster.EndMove{ID: in.ID, Operation: in.Op.ID})
	})
}

// reclaim deletes for good what was deleted softly long enough ago.
func (l *Leader) reclaim(ctx context.Context, view *cluster.View) {
	if time.Since(l.reclaimed) < reclaimEvery {
		return
	}
	l.reclaimed = time.Now()
	now := cluster.At(l.reclaimed)
	for id := range view.InstancesInTransition() {
		in, ok := view.Instance(id)
		if !ok || in.Mode.Reclaim == 0 || in.Mode.Reclaim > now || in.Wanted == cluster.WantDeleted {
			continue
		}
		l.attempt(ctx, newTask("reclaim soft-deleted instance", "instance", in.ID), func() error {
			return l.propose(ctx, &cluster.DeleteInstance{ID: in.ID, User: in.User, Project: in.Project, Due: true})
		})
	}
}

// placeMove chooses the destination of a move: another node, or, for a resize that fits on no other, the same.
func (c *Chooser) placeMove(in *cluster.Instance) (op *cluster.PlaceMove, release func()) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view, m := c.refresh(), in.Op.Move
	if n, ok := view.Node(m.Back); ok { // It has kept the capacity.
		return &cluster.PlaceMove{ID: in.ID, Operation: in.Op.ID, Node: n.ID,
			Explanation: cluster.Explanation{At: cluster.At(time.Now()), Node: n.ID, NodeName: n.Name}}, func() {}
	}
	if requests, decisions := c.decideInPlace(view, in); decisions != nil {
		return &cluster.PlaceMove{ID: in.ID, Operation: in.Op.ID, Node: in.Node, Explanation: decisions[0].Explanation}, c.releaser(requests, decisions)
	}
	requests := []placement.Request{placement.ForMove(view, in, &m.Flavor, []cluster.NodeID{m.From}, m.Host, m.Forced)}
	if view.SwapNode(in) != "" {
		requests[0] = requests[0].PreferringReplica(view, in)
	}
	if in.Op.Kind != cluster.OpEvacuate { // The other servers of a dead node need the space more.
		requests[0] = requests[0].WithSnapshots(view, in.ID)
	}
	if r := in.CurrentReplica(); r != nil { // Beside its replica, the server would need a new one.
		requests[0] = requests[0].PreferringOutside(view.ZoneToAvoid(r.Node))
	}
	c.reserve.follow(view)
	kept := c.reserve.nodes > 0 && c.reserve.kept()
	decisions := c.decide(requests)
	if kept && !m.Forced && (in.Op.Kind == cluster.OpLive || in.Op.Kind == cluster.OpMigrate) && in.ReplicaOn(decisions[0].Node) == nil {
		// The capacity that a node keeps for its replicas' servers goes only to a drain that finds no other.
		if c.besideReplicas(requests[0], &decisions[0]); decisions[0].Node == "" && m.Drain {
			decisions = c.decide(requests)
		}
	}
	if decisions[0].Node == "" && in.Op.Kind == cluster.OpResize && m.Host == "" {
		requests[0] = placement.ForMove(view, in, &m.Flavor, nil, "", false)
		if stay := c.decide(requests); stay[0].Node != "" {
			decisions = stay
		}
	}
	if e := &decisions[0].Explanation; decisions[0].Node == "" && in.Drained() && requests[0].Resources.MemoryMiB > in.Resources().MemoryMiB && len(e.Reasons) > 0 {
		e.Reasons[0] = "For its whole affinity group: " + e.Reasons[0]
	}
	if in.Op.Kind == cluster.OpResize && (!requests[0].Resources.Fits(in.Spec.Resources()) || requests[0].NeedsHardware()) {
		c.withinReserve(view, requests, decisions, in.HA()) // what only changes its place may use the reserve
	}
	return &cluster.PlaceMove{ID: in.ID, Operation: in.Op.ID, Node: decisions[0].Node, Explanation: decisions[0].Explanation},
		c.releaser(requests, decisions)
}
