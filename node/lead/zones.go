package lead

import (
	"context"
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// This file keeps copies in another zone than their data in use; see cluster.View.SpreadsCopies. A new copy prefers
// another zone. One that is in the wrong zone stays until its successor is current, and moves only to a node where
// its server could run.

// decideCopy chooses the node of a copy of an instance's disks.
func (c *Chooser) decideCopy(view *cluster.View, in *cluster.Instance, requests []placement.Request) []placement.Decision {
	release := c.holdPromises(view, in)
	requests[0] = requests[0].PreferringOutside(view.ZoneToAvoid(in.Node))
	decisions := c.decide(requests)
	release()
	c.reserve.touch(decisions[0].Node)
	return decisions
}

// holdPromises makes the index count, until release is called, the capacity that each node needs for the failover
// of the other instances of an instance's node, or of its zone if the reserve covers zones. Otherwise all their
// replicas would go to the emptiest node.
func (c *Chooser) holdPromises(view *cluster.View, in *cluster.Instance) (release func()) {
	r, zone, held := c.reserve, "", map[cluster.NodeID]cluster.Resources{}
	if r.follow(view); r.zones != nil {
		zone = view.ZoneToAvoid(in.Node)
	}
	own := r.held[in.ID]
	for id, o := range r.at {
		if zone != "" && o.zone == zone || len(o.bound) == 0 {
			continue
		}
		if held[id] = r.boundFrom(o, in.Node, zone); own.copy == id {
			held[id] = held[id].Sub(own.size)
		}
		c.index.Claim(id, held[id])
	}
	return func() {
		for id, size := range held {
			c.index.Release(id, size)
		}
	}
}

// otherZoneFor returns a node outside an instance's zone that could take a copy and run the instance, or says why
// there is none.
func (c *Chooser) otherZoneFor(in *cluster.Instance) (node cluster.NodeID, why string) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.refresh()
	defer c.holdPromises(view, in)()
	e := c.explain(placement.ForCopyInOtherZone(view, in))
	if e.Node == "" {
		return "", strings.Join(e.Reasons, ", ")
	}
	if why = view.ReplicaStrays(in, e.Node); why != "" { // The first member of its group moves, and the others follow.
		return "", why
	}
	return e.Node, ""
}

// NoPlaceInOtherZone says why an instance's replica cannot move out of the instance's zone, or returns "" if it can.
func (c *Chooser) NoPlaceInOtherZone(in *cluster.Instance) (why string) {
	if why = c.view().CopyStays(in); why == "" {
		_, why = c.otherZoneFor(in)
	}
	return why
}

// hasSeveralZones reports whether copies are spread over zones, and at least two zones take them now.
func (l *Leader) hasSeveralZones(view *cluster.View) bool {
	if !view.SpreadsCopies() {
		return false
	}
	first := ""
	for n := range view.Hypervisors() {
		if zone := view.ZoneOf(n); !n.Service.Disabled && !l.away(view, n.ID) {
			if first != "" && first != zone {
				return true
			}
			first = zone
		}
	}
	return false
}

// inOneZone reports whether an instance's replica has to leave its zone, and no copy outside it exists or is being built.
func inOneZone(view *cluster.View, in *cluster.Instance) bool {
	third := in.UsableThird()
	return view.SharesZone(in, in.Replica.Node) && (third == nil || view.SharesZone(in, third.Node)) && view.MayPlaceThird(in)
}

// copyToOtherZone begins a third copy outside an instance's zone, which takes the replica's place when it is current.
func (l *Leader) copyToOtherZone(ctx context.Context, view *cluster.View, in *cluster.Instance) {
	l.attempt(ctx, newTask("move replica to another zone", "instance", in.ID), func() error {
		node, why := l.Chooser.otherZoneFor(in)
		if node == "" {
			return fmt.Errorf("%w: %s", errNoCapacity, why)
		}
		op := &cluster.PlaceThird{ID: in.ID, Replica: in.Replica.Epoch, Node: node, Replaces: true}
		if in.Third != nil {
			op.Was = in.Third.Epoch
		}
		err := l.propose(ctx, op)
		if err == nil {
			l.successors[in.ID] = uselessReplica{epoch: in.Replica.Epoch, seen: l.relocationTurns.scanned}
		}
		return err
	})
}
