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

// returnLeast is the least time for which the node of a third copy is waited for.
const returnLeast = time.Minute

// thirdHistory is what the leader remembers of third copies between two passes.
type thirdHistory struct {
	looked  time.Time
	useless map[cluster.InstanceID]uselessReplica
	away    map[cluster.InstanceID]time.Time // since when its node is away
}

// thirdCopies places the third copies that are missing, and promotes those whose replica has to leave.
func (l *Leader) thirdCopies(ctx context.Context, view *cluster.View) {
	last := l.thirds
	if time.Since(last.looked) < replicasEvery || view.Shutdown() != nil {
		return
	}
	l.thirds = thirdHistory{time.Now(), map[cluster.InstanceID]uselessReplica{}, map[cluster.InstanceID]time.Time{}}
	for in := range view.InstancesWithThird() {
		if ctx.Err() != nil {
			return
		}
		if why := l.whyPromote(view, in); why != "" {
			l.attempt(ctx, newTask("promote third copy", "instance", in.ID), func() error {
				return l.propose(ctx, &cluster.PromoteThird{ID: in.ID, Replica: in.Replica.Epoch, Third: in.Third.Epoch, Note: why})
			})
		} else if due, reuse := l.thirdIsDue(view, in, last); due && view.MayPlaceThird(in) && !l.away(view, in.Replica.Node) {
			l.placeThird(ctx, in, reuse, !view.AsksThird(in))
		}
	}
}

// whyPromote says why an instance's third copy is to take the place of its replica now, or returns "".
func (l *Leader) whyPromote(view *cluster.View, in *cluster.Instance) string {
	if !view.MayPromoteThird(in) || l.away(view, in.Third.Node) {
		return ""
	}
	switch r := in.Replica; {
	case view.DeclaredDead(r.Node) && (in.GivenUp() || !view.FailoverHeld(r.Node)):
		return "its node is down"
	case in.Op != nil:
	case in.Third.Third.Replaces:
		return "the replica has moved to another node"
	case mustLeave(view, in, r) && !mustLeave(view, in, in.Third) && l.Chooser.NoPlaceForCopy(in) == "":
		return "its node is being drained"
	case view.ReplicaStrays(in, r.Node) != "" && view.ReplicaStrays(in, in.Third.Node) == "":
		return "the server's group forbids a failover to its node"
	case view.SharesZone(in, r.Node) && !view.SharesZone(in, in.Third.Node) && view.ReplicaStrays(in, in.Third.Node) == "" && !mustLeave(view, in, in.Third):
		return "its node is in the server's zone"
	}
	return ""
}

func mustLeave(view *cluster.View, in *cluster.Instance, r *cluster.Replica) bool {
	n, ok := view.Node(r.Node)
	return ok && n.ShedsReplica(in) || view.ReplicaInDrainedPool(r)
}

// thirdIsDue reports whether an instance needs a new third copy, and whether that should be built from
// the files of the present one.
func (l *Leader) thirdIsDue(view *cluster.View, in *cluster.Instance, last thirdHistory) (due, reuse bool) {
	c := in.Third
	if c == nil {
		return view.AsksThird(in), false
	}
	now := l.thirds.looked
	u, known := last.useless[in.ID]
	if in.UsableThird() == nil {
		u, known = u.next(c.Epoch, in.Generation, now), true
	}
	if known && in.CurrentThird() == nil { // The next one may fail as well.
		l.thirds.useless[in.ID] = u
	}
	if l.away(view, c.Node) {
		since, seen := last.away[in.ID]
		if n, ok := view.Node(c.Node); !seen || view.FailoverHeld(c.Node) || ok && n.Roll.Active() && n.Roll.Fault == "" {
			since = now
		}
		l.thirds.away[in.ID] = since
		return now.Sub(since) >= min(max(time.Duration(c.RoomGiB())*returnPerGiB, returnLeast), returnLongest), false
	}
	if in.UsableThird() != nil {
		return mustLeave(view, in, c), false
	}
	damaged := slices.ContainsFunc(in.Copies.Kept, func(k cluster.KeptCopy) bool { return k.Damaged && k.Node == c.Node })
	return now.Sub(u.seen) >= u.pause, u.pause <= replicaPause && !damaged && !mustLeave(view, in, c)
}

// placeThird replaces an instance's third copy if a node can take the new one.
func (l *Leader) placeThird(ctx context.Context, in *cluster.Instance, reuse, replaces bool) {
	l.attempt(ctx, newTask("place third copy", "instance", in.ID), func() error {
		node, why, release := l.Chooser.placeThird(in, reuse)
		defer release()
		if node == "" {
			return fmt.Errorf("%w: %s", errNoCapacity, why)
		}
		op := &cluster.PlaceThird{ID: in.ID, Replica: in.Replica.Epoch, Node: node, Replaces: replaces}
		if in.Third != nil {
			op.Was = in.Third.Epoch
		}
		return l.propose(ctx, op)
	})
}

// placeThird chooses the node of an instance's next third copy, or says why there is none. A usable
// copy is replaced only by one on another node.
func (c *Chooser) placeThird(in *cluster.Instance, reuse bool) (node cluster.NodeID, why string, release func()) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.refresh()
	requests := []placement.Request{placement.ForThirdCopy(view, in)}
	if in.Third != nil && in.UsableThird() == nil && (reuse || c.explain(requests[0]).Node == "") {
		requests[0] = requests[0].PreferringReplica(view, in.WithThirdAsReplica())
	}
	decisions := c.decideCopy(view, in, requests)
	return decisions[0].Node, strings.Join(decisions[0].Explanation.Reasons, ", "), c.releaser(requests, decisions)
}
