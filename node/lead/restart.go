package lead

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// startsWithin is how long a start on another node counts among those that are under way at the same time. One that takes longer waits for something, a shared directory that is not mounted
// perhaps, and holds up no other.
const startsWithin = 2 * time.Minute

// errNoCapacity keeps an instance waiting for its failover: nodes may return, and capacity may
// become free.
var errNoCapacity = errors.New("no node can take it now")

// failoverStart is an instance that is starting on another node, or whose start delay has not passed since.
type failoverStart struct {
	since   time.Time
	project cluster.ProjectID
	order   int
	delay   time.Duration
	ended   bool // since is the end of its start
}

func beginStart(in *cluster.Instance) failoverStart {
	if in.Wanted != cluster.WantOn {
		return failoverStart{since: time.Now(), order: cluster.Unordered}
	}
	return failoverStart{since: time.Now(), project: in.Project, order: in.StartOrder(), delay: in.StartDelay()}
}

// startOrders has the lowest order that each project's failover is at. An order holds up no other project,
// because a standby takes its orders from another cluster.
type startOrders map[cluster.ProjectID]int

func (o startOrders) hold(s failoverStart) {
	if lowest, ok := o[s.project]; !ok || s.order < lowest {
		o[s.project] = s.order
	}
}

func (o startOrders) holdsUp(in *cluster.Instance) bool {
	lowest, ok := o[in.Project]
	return ok && in.StartOrder() > lowest
}

// followDelays keeps the starts that have ended for as long as they hold up higher start orders.
func (l *Leader) followDelays(starts map[cluster.OperationID]failoverStart, orders startOrders) {
	for id, s := range l.starts {
		if _, underWay := starts[id]; underWay {
			continue
		} else if !s.ended {
			s.since, s.ended = time.Now(), true
		}
		if time.Since(s.since) < s.delay {
			starts[id] = s
			orders.hold(s)
		}
	}
	l.starts = starts
}

// restarts finds nodes for what is started elsewhere because its node died: in start order, the more important ones first, and not so many at the same time
// that all of them are slow.
func (l *Leader) restarts(ctx context.Context, view *cluster.View) {
	var waiting []*cluster.Instance
	room, starts, orders := view.Settings().Restarts, map[cluster.OperationID]failoverStart{}, startOrders{}
	for in := range view.UnderWay() {
		if in.Op.Kind != cluster.OpEvacuate || !in.Op.Move.Auto {
			continue
		}
		switch in.Op.Step {
		case cluster.StepPlacing:
			if (!in.Orphaned() || l.outwaited(in, view)) && in.Mode.Await == "" {
				waiting = append(waiting, in)
			}
		case cluster.StepFinishing:
			s, seen := l.starts[in.Op.ID]
			if !seen {
				s = beginStart(in)
			}
			starts[in.Op.ID] = s // an instance whose node was lost meanwhile may have to wait for it, and holds up no other
			if present(view, in.Node) && time.Since(s.since) < startsWithin {
				room--
				orders.hold(s)
			}
		}
	}
	l.followDelays(starts, orders)
	l.forgetOrphans(view)
	byPriority(waiting)
	var heldUp []*cluster.Instance
	var claims []func()
	defer func() {
		for _, release := range claims {
			release()
		}
	}()
	for _, in := range waiting {
		if room <= 0 || ctx.Err() != nil {
			return
		} else if orders.holdsUp(in) {
			heldUp = append(heldUp, in)
			continue
		}
		l.attempt(ctx, newTask("fail over instance", "instance", in.ID), func() error {
			for _, earlier := range heldUp { // They keep their capacity, as WithoutNodes predicts.
				_, release := l.Chooser.placeMove(earlier)
				claims = append(claims, release)
			}
			heldUp = nil
			op, release := l.Chooser.placeMove(in)
			defer release()
			if op.Node == "" {
				return fmt.Errorf("%w: %s", errNoCapacity, strings.Join(op.Explanation.Reasons, ", "))
			}
			err := l.propose(ctx, op)
			if err == nil { // One that finds no node holds up no other.
				room, l.starts[in.Op.ID] = room-1, beginStart(in)
				orders.hold(l.starts[in.Op.ID])
			}
			return err
		})
	}
}

// present tells whether a node is there, for all that the cluster knows: neither lost nor given up.
func present(view *cluster.View, id cluster.NodeID) bool {
	n, ok := view.Node(id)
	return ok && n.Lost == nil && !n.Dead()
}

// outwaited tells whether the node that an instance was on, and that was removed, holds no lease any more. Nobody grants it one, and the last was
// granted before this leader could see that.
func (l *Leader) outwaited(in *cluster.Instance, view *cluster.View) bool {
	now, s := time.Now(), view.Settings()
	since, seen := l.orphans[in.Op.ID]
	if !seen {
		if l.orphans == nil {
			l.orphans = map[cluster.OperationID]time.Time{}
		}
		since, l.orphans[in.Op.ID] = now, now
	}
	return now.Sub(since) >= max(s.Lease.Dead, s.Former)
}

func (l *Leader) forgetOrphans(view *cluster.View) {
	if len(l.orphans) == 0 {
		return
	}
	left := map[cluster.OperationID]time.Time{}
	for in := range view.UnderWay() {
		if since, ok := l.orphans[in.Op.ID]; ok && in.Orphaned() {
			left[in.Op.ID] = since
		}
	}
	l.orphans = left
}

// byPriority puts what is started first at the front. Of equally important ones those that can go on from a replica alone choose before the others, who could take their room.
// Start orders only rearrange the places that one project's instances have.
func byPriority(all []*cluster.Instance) {
	free := func(in *cluster.Instance) int {
		if in.CurrentReplica() != nil {
			return 0
		}
		return 1
	}
	slices.SortFunc(all, func(a, b *cluster.Instance) int {
		return cmp.Or(cmp.Compare(b.Priority(), a.Priority()), cmp.Compare(free(a), free(b)), cmp.Compare(a.Number, b.Number))
	})
	queues := map[cluster.ProjectID][]*cluster.Instance{}
	for _, in := range all {
		queues[in.Project] = append(queues[in.Project], in)
	}
	for _, queue := range queues {
		slices.SortStableFunc(queue, func(a, b *cluster.Instance) int { return cmp.Compare(a.StartOrder(), b.StartOrder()) })
	}
	for i, in := range all {
		all[i], queues[in.Project] = queues[in.Project][0], queues[in.Project][1:]
	}
}

// WithoutNode says where each instance would go that is started elsewhere when a node dies, without taking any room: the important ones choose
// first. A nil fate of an instance is that there is no room for it.
func (c *Chooser) WithoutNode(node cluster.NodeID) map[cluster.InstanceID]cluster.NodeID {
	return c.WithoutNodes([]cluster.NodeID{node})
}

// WithoutNodes is WithoutNode for nodes that die together.
func (c *Chooser) WithoutNodes(nodes []cluster.NodeID) map[cluster.InstanceID]cluster.NodeID {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.refresh()
	var leaving []*cluster.Instance
	for _, node := range nodes {
		for in := range view.ProtectedOn(node) {
			if !in.HA() || view.Stays(in) != "" { // what is left there takes no room from the others
				continue
			}
			if in.CurrentThird() != nil && slices.Contains(nodes, in.Replica.Node) {
				in = in.WithThirdAsReplica()
			}
			leaving = append(leaving, in)
		}
	}
	byPriority(leaving)
	requests := make([]placement.Request, len(leaving))
	for i, in := range leaving {
		requests[i] = placement.ForLoss(view, in)
		requests[i].Avoid = nodes
	}
	decisions := c.index.ChooseMany(requests)
	fates := make(map[cluster.InstanceID]cluster.NodeID, len(leaving))
	for i, d := range decisions {
		fates[leaving[i].ID] = d.Node
		if d.Node != "" {
			c.index.ReleaseRequest(d.Node, &requests[i])
		}
	}
	return fates
}
