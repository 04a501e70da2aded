package cluster

import (
	"fmt"
	"iter"
)

// evacuate begins to build an instance elsewhere whose node an operator has given up. Whatever was being done to it is over.
func (s instanceState) evacuate(in *Instance, t *transition, o *BeginMove) {
	defer func() {
		s.awaitHeard(in)
		s.saveInstance(in)
	}()
	in.Spec.AdminPass = o.AdminPass
	op := in.Op
	switch {
	case op == nil:
	case op.Step == StepMigrating && op.Move.To != "":
		s.recordMove(in, op, MigrationError, "", "")
		s.beginTo(in, t, o)
		in.Op.Move.To, in.Op.Move.Epoch, in.Op.Move.Swap = op.Move.To, op.Move.Epoch, op.Move.Swap
		s.step(in, StepAsking)
		return
	case op.Step == StepFinishing && op.Kind != OpEvacuate && op.Move.From != in.Node && s.node().hasNode(op.Move.From): // there are its disks yet
		s.began(in, t, o.By)
		s.volume().resumeFiles(in)
		if op.Move.Back != "" {
			op.Failure = "The node that the instance was returning to was declared dead."
		}
		s.revert(in)
		return
	default:
		s.failOperation(in, "The instance's node was declared dead.")
	}
	s.beginTo(in, t, o)
}

// givenUp tells whether an operator has given up the instance's node, and nothing was done about that yet.
func (i *Instance) givenUp() bool {
	return i.Op != nil && (i.Op.Step == StepAsking || i.Op.Kind == OpEvacuate && i.Op.Step == StepPlacing)
}

// notArrived goes on when the destination of a live migration whose source is dead has no guest. What it prepared goes before the
// instance may start anywhere.
func (s instanceState) notArrived(in *Instance, why string) {
	m := in.Op.Move
	if in.stranded() {
		s.recordMove(in, in.Op, MigrationError, "", "")
		s.entomb(in, in.Node, in.Epoch, 0, in.Resources())
		s.volume().loseTaken(in, "The node that had the volume was removed from the cluster.")
		s.endActions(in, resultError, why)
		if s.t.allKnow(commandSet17) && in.CurrentReplica() == nil && s.t.tied(in) == "" { // All its disks are shared.
			s.await(in, in.Node)
			in.Op = nil
			s.node().beginOrphaned(in)
			return
		}
		in.Op, in.Node = nil, ""
		in.Epoch, in.Epochs.Disk = in.newEpoch(), 0
		in.Generation++
		in.Status = Status{VM: VMError, Fault: &Fault{Code: faultCode, Message: "Its node was removed from the cluster. " + why, Created: s.t.meta.Time}}
		return
	}
	s.entomb(in, m.To, m.Epoch, 0, in.Spec.resourcesAs(&m.Flavor))
	s.await(in, m.To)
	m.To, m.Epoch, m.Swap = "", 0, false
	s.step(in, StepPlacing)
}

// withdrawFlight decides about a guest that was on its way from or to a node that is removed.
func (s instanceState) withdrawFlight(in *Instance, node NodeID) {
	m := in.Op.Move
	switch {
	case in.stranded(), m.From == node && m.To == "": // lost with its node, or with the last that may have had it
		s.recordMove(in, in.Op, MigrationError, "", "")
		in.Op = nil
	case m.From == node: // its destination has it, or nobody
		s.arriveWithDisks(in)
		m.From = ""
		s.step(in, StepAsking)
	case in.Op.Step == StepAsking:
		m.To, m.Epoch = "", 0
		s.step(in, StepPlacing)
	default: // its source knows, once it need not ask any more
		m.To = ""
		s.step(in, StepMigrating)
	}
}

// heardOf takes note of a node that speaks. An operator may have given it up while it lives: then it has to clear what it has of an
// instance before the next node, which has not started it yet as far as the state knows, may do so. What the cluster itself starts
// elsewhere does not wait: that node's lease is over. But it does for a node that was given up before.
func (s instanceState) heardOf(node NodeID) {
	for _, t := range collect(prefixed(&s.t.tombstones, string(node)+sep)) {
		if t.GivenUp && !t.Heard {
			heard := *t
			heard.Heard = true
			s.putTombstone(&heard)
		}
		old, ok := s.t.instances.Get(t.Instance)
		if !ok || !old.startsElsewhere() && !s.t.isRestoredElsewhere(old) || old.Mode.Await != "" {
			continue
		}
		if op := old.Op; t.GivenUp && old.Node != node || op != nil && op.Move.From == node && !op.Move.Auto && op.Step == StepFinishing {
			in := old.Clone()
			in.awaitLiving(node)
			s.saveInstance(in)
		}
	}
}

// startsElsewhere tells whether an instance whose node was given up, or lost, is on its way up on another.
func (i *Instance) startsElsewhere() bool {
	return i.Op != nil && i.Op.Kind == OpEvacuate && (i.Op.Step == StepPlacing || i.Op.Step == StepFinishing)
}

func (i *Instance) awaitLiving(node NodeID) {
	i.Mode.Await = node
	i.Status.Note = clip(fmt.Sprintf(
		"waiting for node %s, which is still up, to remove its copy of the instance", node), maxText)
}

// awaitHeard has an instance that is being started elsewhere wait for a node that was given up, at whichever of its moves, and has spoken since. One at a time: the next is found when that has cleared what it has.
func (s instanceState) awaitHeard(in *Instance) {
	if in.Mode.Await != "" || !in.startsElsewhere() && !s.t.isRestoredElsewhere(in) {
		return
	}
	for n := range values(&s.t.nodes) {
		if t, pending := s.t.tombstones.Get(nodeKey(n.ID, in.ID)); pending && t.GivenUp && t.Heard && n.ID != in.Node {
			in.awaitLiving(n.ID)
			return
		}
	}
}

// noteWord notes of the tombstone of an instance on a node that an operator's word is all that says that the guest does not run there, and whether the node was heard of all the same.
func (s instanceState) noteWord(in *Instance, node NodeID, word, heard bool) {
	if t, pending := s.t.tombstones.Get(nodeKey(node, in.ID)); pending {
		c := *t
		c.GivenUp, c.Heard = word, word && heard
		s.putTombstone(&c)
	}
}

func (s instanceState) stopAwaiting(o *StopAwaiting) ([]string, *Error) {
	n, ok := s.t.nodes.Get(o.Node)
	if !ok {
		return nil, missing("Node", string(o.Node))
	}
	var waiting []*Instance
	for in := range s.t.awaiting(o.Node) {
		if s.t.awaitsDead(in, n) && (o.Asked || in.Mode.Await == o.Node) {
			waiting = append(waiting, in)
		}
	}
	if len(waiting) == 0 {
		return nil, Errorf(Conflict,
			"No operator has confirmed that node %s is down, or no instance is waiting for it", n.Name)
	}
	var ids []string
	for _, old := range waiting {
		in := old.Clone()
		if in.Mode.Await != o.Node {
			s.abandonSwap(in)
			s.notArrived(in, "The source and destination nodes are both down.")
		}
		in.Mode.Await = ""
		s.volume().fenceWriter(in.ID, o.Node)
		s.noteWord(in, o.Node, true, false)
		s.awaitHeard(in)
		s.saveInstance(in)
		ids = append(ids, string(in.ID))
	}
	return ids, nil
}

// awaiting yields the instances to which nothing is done before a node has said that it has cleared what it had of them, and then those of which it is to
// say whether they have arrived.
func (t *tables) awaiting(node NodeID) iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		for grave := range prefixed(&t.tombstones, string(node)+sep) {
			if in, ok := t.instances.Get(grave.Instance); ok && in.Mode.Await == node && !yield(in) {
				return
			}
		}
		for in := range resolved(&t.operations, &t.instances, "") {
			if in.Mode.Await != node && in.arriving(node) && !yield(in) {
				return
			}
		}
	}
}

// arriving tells whether a node was asked whether the guest has arrived there. One whose source was removed has nothing anywhere else.
func (i *Instance) arriving(node NodeID) bool {
	return i.Op != nil && i.Op.Step == StepAsking && i.Op.Move.To == node && !i.stranded()
}

// Awaiting yields the instances that may be running on a node and are blocked until it reports:
// either that it has removed them, or whether their live migration arrived. It scans all operations
// in progress.
func (v *View) Awaiting(node NodeID) iter.Seq[*Instance] { return tablesOf(v).awaiting(node) }

// AwaitsDead reports whether an instance is waiting for a node that an operator has declared dead,
// by marking it down or by a current or earlier evacuation of the instance.
func (v *View) AwaitsDead(in *Instance, n *Node) bool { return tablesOf(v).awaitsDead(in, n) }

func (t *tables) awaitsDead(in *Instance, n *Node) bool {
	if in.Mode.Await != n.ID {
		return in.arriving(n.ID) && n.Dead()
	}
	grave, pending := t.tombstones.Get(nodeKey(n.ID, in.ID))
	return n.Dead() || pending && grave.GivenUp || in.Op != nil && in.Op.Kind == OpEvacuate && in.Op.Move.From == n.ID && !in.Op.Move.SourceRuns
}

// Dead reports whether an operator has forced the node down, or it is confirmed to be off.
func (n *Node) Dead() bool { return n.Service.ForcedDown || n.Lost != nil && n.Lost.Confirmed }
