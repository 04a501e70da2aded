package cluster

import "slices"

func (s nodeState) beginTerm(o *BeginTerm) ([]string, *Error) {
	if err := firstOf(checkID("Term", o.Term), checkID("Leader", o.Leader)); err != nil {
		return nil, err
	}
	if s.t.meta.Term != o.Term {
		s.event().announceNode("node.became_leader", o.Leader, false, "")
		if o.Cold {
			s.beginColdStart(o.Leader)
			s.backup().beginTakeoverWait(true)
		}
	}
	s.t.meta.Term = o.Term
	return []string{string(o.Term)}, nil
}

func (s nodeState) loseNode(o *LoseNode) ([]string, *Error) {
	old, ok := s.t.nodes.Get(o.Node)
	switch {
	case !ok:
		return nil, missing("Node", string(o.Node))
	case o.Term != "" && o.Term != s.t.meta.Term:
		return nil, Errorf(Stale, "Another leader's term has begun")
	case o.Term == "" && s.t.nodes.Len() == 1:
		return nil, Errorf(Conflict, "The node %s is the only node in the cluster", old.Name)
	}
	confirmed := o.Term == ""
	lost := s.t.failingOver(o)
	if old.Lost != nil && len(lost) == 0 && (old.Lost.Confirmed && !old.Lost.ByBMC || !confirmed) {
		return nil, Errorf(Conflict, "The node %s is already declared dead", old.Name)
	}
	n := old.Clone()
	if n.Lost == nil {
		n.Lost = &Loss{At: s.t.meta.Time}
	}
	if confirmed {
		n.Lost.Confirmed, n.Lost.By, n.Lost.ByBMC = true, o.By.User, false
	}
	n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
	s.putNode(n)
	if planned := old.ExpectedAway() && old.Roll.Restores && !confirmed && len(lost) == 0; old.Lost == nil && !planned {
		s.event().announceNode("node.declared_dead", n.ID, true, s.t.whyFailoverHeld(n.ID))
	}
	s.notifyNodeChange(nodeChange{kind: nodeDeclaredDead, node: n})
	ids := []string{string(n.ID)}
	for _, in := range s.t.failingOver(o) { // which may be more, when it is confirmed; see doubted
		s.restart(in, o)
		ids = append(ids, string(in.ID))
	}
	return ids, nil
}

// restart begins to start an instance elsewhere, whatever was being done to it.
func (s nodeState) restart(old *Instance, o *LoseNode) {
	in := old.Clone()
	if op := in.Op; o.Onward && op != nil && op.Step == StepFinishing && op.Kind != OpEvacuate && op.Move.From != in.Node {
		op.Step = StepWaiting // nothing that it needs is at its source, or it would not be restartable
	}
	s.instance().evacuate(in, moves[OpEvacuate], &BeginMove{
		ID: in.ID, By: o.By, Operation: restartID(in, s.t.meta.Index), What: OpEvacuate, AdminPass: in.Spec.AdminPass,
	})
	if in.Op == nil || in.Op.Kind != OpEvacuate {
		return // it goes back to where it was before
	}
	waits := in.Clone()
	waits.Op.Move.Auto = true
	if old.Op != nil && old.Op.Kind == OpEvacuate { // it was on its way up elsewhere, and nothing is wrong with it
		waits.Status.VM, waits.Status.Fault = old.Status.VM, old.Status.Fault
	}
	s.instance().saveInstance(waits)
}

func (s nodeState) returnNode(o *ReturnNode) ([]string, *Error) {
	old, ok := s.t.nodes.Get(o.Node)
	switch {
	case !ok:
		return nil, missing("Node", string(o.Node))
	case s.expelled(o.Node):
		return nil, Errorf(Conflict, "The node %s was removed during quorum recovery", old.Name)
	case old.Lost == nil:
		return []string{string(o.Node)}, nil // said twice
	case old.Lost.At != o.Lost:
		return nil, Errorf(Stale, "The node %s was declared dead again", old.Name)
	}
	n := old.Clone()
	n.Lost = nil
	s.event().announceNode("node.returned", n.ID, false, "")
	n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
	s.putNode(n)
	s.notifyNodeChange(nodeChange{kind: nodeReturned, node: n})
	s.instance().heardOf(n.ID)
	ids := []string{string(n.ID)}
	for _, in := range slices.Collect(s.t.instancesOn(o.Node)) {
		if in.Op != nil && in.Op.Kind == OpEvacuate && in.Op.Step == StepPlacing && in.Op.Move.Auto && !in.judgeReports().Wrong() {
			s.stay(in, false)
			ids = append(ids, string(in.ID))
		}
	}
	return ids, nil
}

// stay ends a restart that found no node before the instance's own came back: it is started there,
// unless its guest is alive.
func (s nodeState) stay(old *Instance, alive bool) {
	in := old.Clone()
	s.instance().endActions(in, resultError, "The failover was cancelled because the instance's node came back.")
	s.instance().recordMove(in, in.Op, MigrationCancelled, "", "")
	in.Op = nil
	in.Status.Task, in.Status.Note, in.Status.Progress = TaskNone, "", 0
	if !alive && (in.Wanted == WantOn || in.Wanted == WantPaused) {
		in.Wanted = WantOn // what it had in memory is gone
		s.instance().powerOnAgain(in)
	}
	s.instance().saveInstance(in)
}

// useNeutronDefaults changes the setting without a request, as the upgrade to command set 19 does.
func (s nodeState) useNeutronDefaults() {
	if settings := s.t.chosen(); !settings.NeutronDefaults {
		settings.Revision, settings.NeutronDefaults = s.t.meta.Index, true
		s.t.settings = &settings
	}
}

func (s nodeState) saveSettings(o *PutSettings) ([]string, *Error) {
	present := s.t.chosen()
	if o.Settings.Revision != present.Revision {
		return nil, Errorf(Stale, "The settings of the cluster were changed in the meantime")
	}
	next := present
	if o.Settled {
		next.Former = 0
	} else {
		err := firstOf(o.Settings.Lease.Check(), checkAmount("The number of concurrent restarts", int64(o.Settings.Restarts), 0, maxRestarts),
			checkAmount("The number of nodes to reserve failover capacity for", int64(o.Settings.ReserveNodes), 0, maxReserveNodes),
			checkOverhead(o.Settings.GuestOverheadMiB), checkDNSZone(o.Settings.DNSZone))
		if err == nil && o.Settings.APIAddress != present.APIAddress {
			err = s.t.checkAPIAddress(o.Settings.APIAddress)
		}
		if err == nil && o.Settings.Rebalance != present.Rebalance {
			err = firstOf(s.t.checkRebalancing(), oneOf("Rebalancing", o.Settings.Rebalance, "", RebalanceSuggest, RebalanceAuto))
		}
		if err != nil {
			return nil, err
		}
		if next = o.Settings; !s.t.allKnow(commandSet15) {
			next.Tunnel = present.Tunnel
		} else if err := s.t.checkTunnelSettings(present.Tunnel, next.Tunnel); err != nil {
			return nil, err
		}
		if !s.t.allKnow(commandSet15) {
			next.CustomSizes = present.CustomSizes
		}
		next.NeutronDefaults = next.NeutronDefaults && s.t.allKnow(commandSet12)
		if next.Former = present.Former; present.Lease != next.Lease {
			next.Former = max(present.Former, present.Lease.Dead)
		}
	}
	next.Revision = s.t.meta.Index
	s.t.settings = &next
	return []string{"settings"}, nil
}

// protectAgain has an instance be guarded from the entry on that gives it a node, as far as it would be as soon as that can say so: the node may be dead already. Before it starts a guest, a node has whoever ends
// guarded ones know of all that are its own, so nothing runs there that would outlast its lease. Of a guest that runs when it comes that is not known, nor of what is left from before.
func (s nodeState) protectAgain(in *Instance) {
	_, left := s.t.tombstones.Get(nodeKey(in.Node, in.ID))
	if !left && !s.t.failoverPaused() && in.HA() && s.t.tied(in) == "" {
		in.Mode.Guard = in.Epoch
	}
}

// protectNext has an instance be guarded from the entry on that gives it another epoch. was is the instance before that. On the same node it is guarded if it was: that ends whatever it has of it, of any
// epoch. On another it is off, and is guarded anew.
func (s nodeState) protectNext(in, was *Instance) {
	switch {
	case in.Node != was.Node:
		s.protectAgain(in)
	case was.Protected():
		in.Mode.Guard = in.Epoch
	}
}

func (s nodeState) protectInstances(o *ProtectInstances) ([]string, *Error) {
	var ids []string
	for _, g := range o.Guards {
		old, ok := s.t.instances.Get(g.ID)
		if !ok || !g.Off && s.t.failoverPaused() {
			continue
		}
		in := old.Clone()
		guard, was := &in.Mode.Guard, old.Mode.Guard
		switch {
		case in.Node == o.Node && in.Epoch == g.Epoch:
			if in.Mode.Freeze = 0; g.Freeze && !g.Off {
				in.Mode.Freeze = g.Epoch
			}
		case in.comesTo(o.Node) && in.Op.Move.Epoch == g.Epoch:
			guard, was = &in.Op.Move.Guard, old.Op.Move.Guard
		default:
			continue
		}
		if *guard = g.Epoch; g.Off {
			*guard = 0
		}
		if *guard != was || in.Mode.Freeze != old.Mode.Freeze {
			s.instance().saveInstance(in)
			ids = append(ids, string(g.ID))
		}
	}
	return ids, nil
}
