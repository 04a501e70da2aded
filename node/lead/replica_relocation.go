package lead

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// relocationsAtOnce limits how many replicas are being relocated at the same time.
const relocationsAtOnce = 2

// retiredFor is how long an instance counts among those when no copy of it is being filled: perhaps none ever will be.
const retiredFor = 10 * time.Minute

// relocateReplicas moves replicas off draining nodes and off nodes where the server group forbids a
// failover, and out of their server's zone. It also recreates replicas that an older version made without volumes. It handles a few
// at a time. A current replica stays until its successor, a third copy, is current too. A
// replica that no other node can take stays. The function scans every instance, so it does not run
// on every change.
func (l *Leader) relocateReplicas(ctx context.Context, view *cluster.View) {
	if !l.relocationTurns.beginScan(view, fillsThird) {
		return
	}
	if view == l.allStay && len(l.retired) == 0 {
		return
	}
	for id, since := range l.retired {
		in, ok := view.Instance(id)
		if !ok || in.CurrentReplica() != nil || !view.MayMoveReplica(in) && (!view.MayPlaceReplica(in) || time.Since(since) >= retiredFor) {
			delete(l.retired, id)
		}
	}
	if l.successors == nil {
		l.successors = map[cluster.InstanceID]uselessReplica{}
	}
	stay, moving, zones := view, l.followSuccessors(view), l.hasSeveralZones(view)
	if !zones && view.SpreadsCopies() { // Gossip may find another zone without a change of the state.
		stay = nil
	}
	for in := range view.InstancesWithReplica() {
		if len(l.retired)+moving >= relocationsAtOnce || ctx.Err() != nil {
			return
		}
		if !view.MayMoveReplica(in) {
			continue
		}
		anyhow := mustLeave(view, in, in.Replica) || view.ReplicaMisses(in) != ""
		leaves := !awaitsThird(view, in) && (anyhow || view.ReplicaStrays(in, in.Replica.Node) != "")
		if !leaves && !(zones && inOneZone(view, in)) {
			continue
		}
		if stay = nil; l.catchesUp(view, in) {
			continue
		}
		if _, failed := l.successors[in.ID]; failed || l.Hints()[in.Node].Silent { // of what may be down the copy may be all that is left
			continue
		}
		if leaves {
			l.relocateReplica(ctx, view, in, anyhow)
		} else {
			l.copyToOtherZone(ctx, view, in)
		}
		if _, began := l.successors[in.ID]; began {
			l.relocationTurns.take(in)
			moving++
		}
	}
	l.allStay = stay
}

// catchesUp reports whether an instance's replica has its data, and is about to be fit for a third copy or a swap.
// That is the case for some seconds after a swap or a restart. Giving it up would cost a full copy without a replica.
func (l *Leader) catchesUp(view *cluster.View, in *cluster.Instance) bool {
	r := in.Replica
	return view.Mirrors(in) && r.State == cluster.ReplicaBuilding && r.Whole &&
		!r.Build.Full && !l.away(view, r.Node)
}

func fillsThird(in *cluster.Instance) bool {
	c := in.UsableThird()
	return c != nil && c.Build.Full
}

// awaitsThird reports whether an instance's replica can leave its node only by way of a third copy that
// exists or is asked for. See thirdCopies.
func awaitsThird(view *cluster.View, in *cluster.Instance) bool {
	if view.DeclaredDead(in.Replica.Node) { // Nothing can be built from it.
		return view.MayPromoteThird(in)
	}
	return in.UsableThird() != nil || in.CurrentReplica() != nil && view.AsksThird(in)
}

// followSuccessors returns how many third copies are being built to replace a replica. It remembers such a
// replica for a while, so that others get their turn if its successor fails.
func (l *Leader) followSuccessors(view *cluster.View) (building int) {
	for in := range view.InstancesWithThird() {
		if c := in.UsableThird(); c != nil && c.Third.Replaces {
			if c.Build.Full && view.MayPlaceThird(in) && !view.DeclaredDead(c.Node) { // Others have their data, or make no progress.
				l.relocationTurns.take(in)
				building++
			}
			l.successors[in.ID] = uselessReplica{epoch: in.Replica.Epoch, seen: l.relocationTurns.scanned}
		}
	}
	maps.DeleteFunc(l.successors, func(id cluster.InstanceID, u uselessReplica) bool {
		in, ok := view.Instance(id)
		return !ok || in.CurrentReplica() == nil || in.Replica.Epoch != u.epoch ||
			view.DeclaredDead(in.Replica.Node) || l.relocationTurns.scanned.Sub(u.seen) > replicaLongest
	})
	return building
}

// relocateReplica retires a replica if another node can take its successor. Unless anyhow is set,
// the server group must also allow a failover to that node.
func (l *Leader) relocateReplica(ctx context.Context, view *cluster.View, in *cluster.Instance, anyhow bool) {
	l.attempt(ctx, newTask("recreate replica", "instance", in.ID), func() error {
		next, release := l.Chooser.placeReplica(in, false)
		release() // this is only to see that there is one
		if next.Node == "" || next.Node == in.Replica.Node && view.ReplicaInDrainedPool(in.Replica) {
			return fmt.Errorf("%w: %s", errNoCapacity, next.Note)
		}
		if why := view.ReplicaStrays(in, next.Node); why != "" && !anyhow {
			return fmt.Errorf("%w: %s", errNoCapacity, why)
		}
		if view.MayPlaceThird(in) && next.Node != in.Replica.Node {
			err := l.propose(ctx, &cluster.PlaceThird{ID: in.ID, Replica: in.Replica.Epoch, Node: next.Node, Replaces: true})
			if err == nil {
				l.successors[in.ID] = uselessReplica{epoch: in.Replica.Epoch, seen: l.relocationTurns.scanned}
			}
			return err
		}
		if r := in.CurrentReplica(); r != nil && r.Whole && r.Round > 0 &&
			view.ReplicaMisses(in) == "" && !view.DeclaredDead(r.Node) {
			return errors.New("the replica is current, and its successor cannot be built yet")
		}
		err := l.propose(ctx, &cluster.RetireReplica{ID: in.ID, Epoch: in.Epoch, Replica: in.Replica.Epoch})
		if err == nil {
			if l.retired == nil {
				l.retired = map[cluster.InstanceID]time.Time{}
			}
			l.retired[in.ID] = time.Now()
		}
		return err
	})
}

// NoPlaceForCopy says why no other node can take the copy of an instance's disk now; "" when one can.
func (c *Chooser) NoPlaceForCopy(in *cluster.Instance) (why string) {
	switch third := in.UsableThird(); {
	case third == nil:
		return c.noPlace(func(v *cluster.View) placement.Request { return placement.ForReplica(v, in) })
	case third.Third.Replaces: // It has found its place.
		return failedComparison(c.view(), in)
	}
	return c.noPlace(func(v *cluster.View) placement.Request { return placement.ForThirdCopy(v, in) })
}

// NoPlaceForVolume says why no node can take a volume that has neither its file nor its copy; "" when one can.
func (c *Chooser) NoPlaceForVolume(v *cluster.Volume) (why string) {
	return c.noPlace(func(*cluster.View) placement.Request { return placement.ForVolume(v) })
}

func (c *Chooser) noPlace(ask func(*cluster.View) placement.Request) (why string) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.explain(ask(c.refresh())); e.Node == "" {
		why = "no other node can take it: " + strings.Join(e.Reasons, ", ")
	}
	return why
}
