package lead

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// How often it is looked which replicas are missing, and how long after one was given up the next is begun: what broke it may do so again, and
// each copies the whole disk. The pause is doubled as long as none becomes current.
const (
	replicasEvery  = time.Second
	replicaPause   = 5 * time.Second
	replicaLongest = 2 * time.Minute
)

// After a failover, the new replica waits for the former primary about as long as a full copy would take.
const (
	returnPerGiB  = 10 * time.Second
	returnLongest = 15 * time.Minute
)

// replicas finds places for the replicas that are asked for and not there, and ends those that nobody asks for any more.
func (l *Leader) replicas(ctx context.Context, view *cluster.View) {
	if view == l.allCopied || time.Since(l.mirrored) < replicasEvery || view.Shutdown() != nil {
		return
	}
	l.mirrored, l.allCopied = time.Now(), view
	useless := map[cluster.InstanceID]uselessReplica{}
	defer func() { l.useless = useless }()
	for in := range view.InstancesLackingReplica() {
		if ctx.Err() != nil {
			return
		}
		spare := view.SpareReplica(in)
		missing := !spare && view.MayPlaceReplica(in)
		if spare || missing {
			l.allCopied = nil
		}
		if u, known := l.useless[in.ID]; known && in.Replica != nil && in.Replica.State == cluster.ReplicaBuilding {
			useless[in.ID] = u // the next one may come to nothing as well
		}
		switch {
		case spare:
			l.attempt(ctx, newTask("remove replica", "instance", in.ID), func() error {
				return l.propose(ctx, &cluster.PlaceReplica{ID: in.ID, Epoch: in.Epoch, Was: in.Replica.Epoch})
			})
		case missing && in.Replica != nil && view.FailoverHeld(in.Replica.Node) && l.away(view, in.Replica.Node):
			// Its node has an old copy. The pause of rested begins when that node is back.
		case missing && l.rested(in, useless) && !l.awaitsFormerPrimary(view, in, useless[in.ID]):
			l.attempt(ctx, newTask("place replica", "instance", in.ID), func() error {
				reuse := in.Replica != nil && useless[in.ID].pause <= replicaPause // not after two failures in a row
				reuse = reuse && !slices.ContainsFunc(in.Copies.Kept, func(c cluster.KeptCopy) bool { return c.Damaged && c.Node == in.Replica.Node })
				op, release := l.Chooser.placeReplica(in, reuse && !view.ReplicaInDrainedPool(in.Replica))
				defer release()
				if op.Node == "" {
					return fmt.Errorf("%w: %s", errNoCapacity, op.Note)
				}
				return l.propose(ctx, op)
			})
		}
	}
}

// uselessReplica is one that was given up, and when this leader saw that first. The state's own time of it may be that of a clock that is wrong.
type uselessReplica struct {
	epoch uint64
	seen  time.Time
	pause time.Duration // before the next one

	generation uint64 // of the instance then
}

// next returns the record of the stale replica with an epoch, which may be the same one.
func (u uselessReplica) next(epoch, generation uint64, now time.Time) uselessReplica {
	if u.epoch == epoch {
		return u
	}
	if u.generation != generation { // A stop or a start is no failure, so the next build continues from these files.
		u.pause = 0
	}
	return uselessReplica{epoch, now, min(max(2*u.pause, replicaPause), replicaLongest), generation}
}

// rested tells whether an instance has been without a replica for long enough to get another one. What it has seen is noted in seen.
func (l *Leader) rested(in *cluster.Instance, seen map[cluster.InstanceID]uselessReplica) bool {
	if in.Replica == nil {
		return true
	}
	u := l.useless[in.ID].next(in.Replica.Epoch, in.Generation, l.mirrored)
	seen[in.ID] = u
	return l.mirrored.Sub(u.seen) >= u.pause
}

// awaitsFormerPrimary reports whether the node that an instance failed over from may still return in
// time to get its replica. It would need only the blocks that differ.
func (l *Leader) awaitsFormerPrimary(view *cluster.View, in *cluster.Instance, u uselessReplica) bool {
	if in.Replica == nil || !in.Replica.FormerPrimary() {
		return false
	}
	n, ok := view.Node(in.Replica.Node)
	if !ok || n.DeadForGood() || !l.away(view, n.ID) {
		return false
	}
	return l.mirrored.Sub(u.seen) < min(time.Duration(view.ReplicaGiB(in))*returnPerGiB, returnLongest)
}

// away reports whether a node is down, or has not finished booting.
func (l *Leader) away(view *cluster.View, id cluster.NodeID) bool {
	n, ok := view.Node(id)
	return !ok || view.DeclaredDead(id) || l.Hints()[id].Silent || !n.Host.Ready || view.ColdStart().Awaits(id)
}

// placeReplica chooses the node of an instance's replica. Without one, the note says why. With reuse
// it prefers the node of the stale replica, whose files the new one is then built from.
func (c *Chooser) placeReplica(in *cluster.Instance, reuse bool) (op *cluster.PlaceReplica, release func()) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.refresh()
	requests := []placement.Request{placement.ForReplica(view, in)}
	if in.Third != nil && view.ReplicaStrays(in, in.Third.Node) == "" { // Its files are the next best to build from.
		requests[0] = requests[0].PreferringReplica(view, in.WithThirdAsReplica())
	}
	if reuse && view.ReplicaStrays(in, in.Replica.Node) == "" {
		requests[0] = requests[0].PreferringReplica(view, in)
	}
	decisions := c.decideCopy(view, in, requests)
	op = &cluster.PlaceReplica{ID: in.ID, Epoch: in.Epoch, Node: decisions[0].Node, Whole: true}
	if in.Replica != nil {
		op.Was = in.Replica.Epoch
	}
	if op.Node == "" {
		op.Note = strings.Join(decisions[0].Explanation.Reasons, ", ")
	}
	return op, c.releaser(requests, decisions)
}
