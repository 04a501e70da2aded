package lead

import (
	"context"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/placement"
)

// This file keeps the replica of a server that changes its node. Only a swap does that, so the replica goes to the
// destination first, by way of a third copy. The move waits in cluster.StepPlacing meanwhile.

// clearsWithin is how long a swap waits for the replica's node to remove what an earlier move has left there.
const clearsWithin = time.Minute

// replicaAhead is the node to which a migration has sent the replica.
type replicaAhead struct {
	operation cluster.OperationID
	node      cluster.NodeID
}

// maySwap reports whether a moving instance has a replica that can go ahead of it.
func (l *Leader) maySwap(view *cluster.View, in *cluster.Instance) bool {
	return view.MayPlaceThird(in) && !view.Primary(in).Suspect() && !l.away(view, in.Replica.Node)
}

// awaitsReplica reports whether a move has to wait for its replica. It promotes the copy that has gone ahead.
func (l *Leader) awaitsReplica(ctx context.Context, view *cluster.View, in *cluster.Instance) bool {
	if in.Op.Kind == cluster.OpEvacuate {
		return false
	}
	if isBeingCompared(view, in, func(id cluster.NodeID) bool { return l.away(view, id) }) {
		return true
	}
	if !l.maySwap(view, in) {
		if in.CurrentReplica() != nil {
			return isClearing(view, in)
		}
		up := in.Status.Power == cluster.PowerRunning || in.Status.Power == cluster.PowerPaused
		return up && in.Op.Failure == "" && l.catchesUp(view, in)
	}
	c := in.UsableThird()
	if c == nil || l.away(view, c.Node) || !c.Third.Replaces && c.Node != l.sentAhead[in.ID].node {
		return isClearing(view, in)
	}
	if view.MayPromoteThird(in) {
		l.attempt(ctx, newTask("promote third copy", "instance", in.ID), func() error {
			return l.propose(ctx, &cluster.PromoteThird{ID: in.ID, Replica: in.Replica.Epoch, Third: c.Epoch, Note: "the replica has moved to another node"})
		})
	}
	return failedComparison(view, in) == ""
}

func isClearing(view *cluster.View, in *cluster.Instance) bool {
	t, pending := view.Tombstone(in.Replica.Node, in.ID)
	return pending && time.Since(t.Created.Std()).Abs() < clearsWithin
}

// failedComparison says why the scrub that a new copy waits for has failed, or returns "".
func failedComparison(view *cluster.View, in *cluster.Instance) string {
	if why := in.Scrub().Error; why != "" && view.AwaitsComparison(in) {
		return "its new copy could not be compared with its disks: " + why
	}
	return ""
}

// isBeingCompared reports whether a present or former third copy of an instance waits for a scrub that can run.
func isBeingCompared(view *cluster.View, in *cluster.Instance, away func(cluster.NodeID) bool) bool {
	copies := view.ScrubCopies(in)
	return view.AwaitsComparison(in) && copies != nil && in.Scrub().Error == "" &&
		!slices.ContainsFunc(copies, func(c cluster.ScrubCopy) bool { return away(c.Node) })
}

// followingReplica returns the instance with the destination to which its replica has gone ahead, if it has.
func (l *Leader) followingReplica(view *cluster.View, in *cluster.Instance) *cluster.Instance {
	if n, ok := view.Node(l.sentAhead[in.ID].node); ok && in.Replica != nil && in.Replica.Node == n.ID {
		in = in.Clone()
		in.Op.Move.Host = n.Name
	}
	return in
}

// sendReplicaAhead begins a copy on the destination of a move. The move fails if that is refused, or if
// an earlier copy has come to nothing.
func (l *Leader) sendReplicaAhead(ctx context.Context, in *cluster.Instance, to cluster.NodeID) error {
	fail := func(why string) error {
		return l.propose(ctx, &cluster.PlaceMove{ID: in.ID, Operation: in.Op.ID, Explanation: cluster.Explanation{
			At: cluster.At(time.Now()), Reasons: []string{cluster.OneLine("The replica could not be copied to the destination. " + why)},
		}})
	}
	if _, sent := l.sentAhead[in.ID]; sent {
		return fail("The server keeps its present replica. " + in.Scrub().Error)
	}
	if c := in.UsableThird(); c == nil || c.Node != to {
		op := &cluster.PlaceThird{ID: in.ID, Replica: in.Replica.Epoch, Node: to, Replaces: true}
		if in.Third != nil {
			op.Was = in.Third.Epoch
		}
		if err := l.propose(ctx, op); loop.Unknown(err) || loop.Superseded(err) {
			return err
		} else if err != nil {
			return fail(err.Error())
		}
	}
	l.sentAhead[in.ID] = replicaAhead{in.Op.ID, to}
	return nil
}

// Recovers reports whether an instance lacks protection that it is about to get without an operator: its replica, its
// third copy, a copy in another zone, or its host's confirmation of HA. If it has lost its replica and cannot get
// another, why has the reason.
func (c *Chooser) Recovers(in *cluster.Instance) (pending bool, why string) {
	view, hints := c.view(), c.hints()
	away := func(id cluster.NodeID) bool { return view.DeclaredDead(id) || hints[id].Silent }
	if away(in.Node) || in.Wanted == cluster.WantDeleted || view.Shutdown() != nil || in.Op != nil && in.Op.Step == cluster.StepWaiting && !in.Arrived() {
		return false, ""
	}
	r, third := in.Replica, in.UsableThird()
	switch current := in.CurrentReplica() != nil; {
	case !view.AsksReplica(in):
	case !current && view.Mirrors(in) && !away(r.Node):
		return true, ""
	case !current:
		if why = view.Uncopied(in); view.Mirrors(in) {
			why = "the host of its replica is down"
		} else if why == "" {
			why = c.NoPlaceForCopy(in)
		}
		if pending = why == "" || in.Busy(); pending || len(in.Copies.Kept) == 0 {
			why = ""
		}
		return pending, why
	case isBeingCompared(view, in, away):
		pending = true
	case away(r.Node) || !view.MayPlaceThird(in) || failedComparison(view, in) != "":
	case third != nil:
		pending = !away(third.Node) && (in.CurrentThird() == nil || third.Third.Replaces)
	case view.AsksThird(in):
		pending = c.noPlace(func(v *cluster.View) placement.Request { return placement.ForThirdCopy(v, in) }) == ""
	case view.SharesZone(in, r.Node):
		pending = c.NoPlaceInOtherZone(in) == ""
	}
	return pending || in.HA() && !in.Protected() && view.Stays(in) == "" && !view.FailoverPaused() && !view.FailoverHeld(in.Node), ""
}
