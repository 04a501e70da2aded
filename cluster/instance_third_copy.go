package cluster

import (
	"cmp"
	"iter"
	"slices"
)

// A third copy is a Replica that the node of the instance's replica writes to. That node acknowledges a
// write only after a current third copy has it too. An instance never starts from its third copy,
// which first takes the place of the replica.

// threeReplicas is the value of KeyReplicas that requests a replica and a third copy.
const threeReplicas = "3"

// ThirdCopy is what only the record of a third copy has.
type ThirdCopy struct {
	Source   uint64 `json:"source,omitempty"`   // the epoch of the replica that it is a copy of
	Replaces bool   `json:"replaces,omitempty"` // it becomes the replica as soon as it is current
}

// AsksThird reports whether the spec's metadata or flavor requests three copies.
func (s *Spec) AsksThird() bool { return s.asks(KeyReplicas) == threeReplicas }

// Lineage names the replica's content in the records of clean stops and recent writes. A third copy
// inherits it when it takes the replica's place, because it has the same writes.
func (r *Replica) Lineage() uint64 { return cmp.Or(r.Repair.Origin, r.Epoch) }

// UsableThird returns the instance's third copy if it is current or being built, or nil.
func (i *Instance) UsableThird() *Replica {
	if c := i.Third; c != nil && c.State != ReplicaStale && i.thirdMismatch() == "" {
		return c
	}
	return nil
}

// CurrentThird returns the instance's third copy if it has every acknowledged write, or nil.
func (i *Instance) CurrentThird() *Replica {
	if c := i.UsableThird(); c != nil && c.State == ReplicaCurrent && i.Replica.State == ReplicaCurrent {
		return c
	}
	return nil
}

// thirdMismatch says why the third copy cannot follow the replica, or returns "".
func (i *Instance) thirdMismatch() string {
	r, c := i.Replica, i.Third
	alike := func(a, b ReplicaVolume) bool { return a.ID == b.ID && a.SizeGiB == b.SizeGiB && a.Storage == b.Storage }
	switch {
	case !i.copyCounts() || r.Doubt || c.Third.Source != r.Epoch || c.Of != i.Epoch:
		return "the replica that it was copied from is no longer in use"
	case r.Changing || r.Growing || c.DiskGiB != r.DiskGiB || !slices.EqualFunc(c.Volumes, r.Volumes, alike):
		return "the server's disks were changed"
	}
	return ""
}

// WithThirdAsReplica returns a copy of the instance in which the replica and the third copy have
// changed places, so that code for replicas can be applied to the third copy.
func (i *Instance) WithThirdAsReplica() *Instance {
	c := *i
	c.Replica, c.Third = i.Third, i.Replica
	return &c
}

// ReplicaOn returns the instance's replica or third copy on a node, in any state, or nil.
func (i *Instance) ReplicaOn(node NodeID) *Replica {
	for r := range i.replicas() {
		if r.Node == node {
			return r
		}
	}
	return nil
}

// replicas yields the replica and the third copy, as far as they exist.
func (i *Instance) replicas() iter.Seq[*Replica] {
	return func(yield func(*Replica) bool) {
		if (i.Replica == nil || yield(i.Replica)) && i.Third != nil {
			yield(i.Third)
		}
	}
}

// InstancesWithThird yields the instances that have a third copy in any state, or whose spec asks for one.
func (v *View) InstancesWithThird() iter.Seq[*Instance] {
	return resolved(&tablesOf(v).withThird, &tablesOf(v).instances, "")
}

// AsksThird reports whether the instance is to have three copies of its disks.
func (v *View) AsksThird(in *Instance) bool { return tablesOf(v).asksThird(in) }

func (t *tables) asksThird(in *Instance) bool { return in.Spec.AsksThird() && t.asksReplica(in) }

// MayPlaceThird reports whether a third copy of the instance could be built now.
func (v *View) MayPlaceThird(in *Instance) bool { return tablesOf(v).mayPlaceThird(in) }

func (t *tables) mayPlaceThird(in *Instance) bool {
	if t.sendsReplicaAhead(in) {
		idle := *in
		idle.Op = nil
		if in.Op.Kind != OpLive {
			idle.Status.VM, idle.Status.Task = in.resting(), TaskNone
		} else if in.Wanted == WantPaused && t.allKnow(CommandSet20) { // The replica's node makes the copy, without the guest.
			idle.Wanted, idle.Status.VM = WantOn, VMActive
		}
		in = &idle
	}
	r := in.CurrentReplica()
	return t.allKnow(commandSet16) && r != nil && r.Whole && r.Round > 0 && t.mirrors(in) && t.mayMoveReplica(in) &&
		!t.isDead(r.Node) && t.misses(in) == "" && !t.parted(in) && !t.sparesFormerReplica(in)
}

// sendsReplicaAhead reports whether the instance's move may send the replica to its destination first.
func (t *tables) sendsReplicaAhead(in *Instance) bool {
	switch op := in.Op; {
	case op == nil || op.Step != StepPlacing || op.Kind == OpEvacuate || op.Failure != "":
		return false
	case op.Kind == OpLive:
		return t.allKnow(commandSet19)
	}
	return t.allKnow(CommandSet20)
}

func (t *tables) mayPromoteThird(in *Instance) bool {
	c := in.CurrentThird()
	return c != nil && !t.isDead(c.Node) && (in.Op == nil || in.Op.Move == nil || in.Op.Step == StepPlacing || in.withoutWait().Op == nil)
}

// promoteThird exchanges the replica and a current third copy. The former replica's node can then
// acknowledge no write that the new one lacks, because ReportThird refuses it.
func (s instanceState) promoteThird(in *Instance, why string) bool {
	if !s.t.mayPromoteThird(in) {
		return false
	}
	old, c := in.Replica, in.Third
	if s.t.primaryFailed(in) { // The third copy may fail too, before the next replica is current.
		s.keepReplica(in, old, why)
	}
	r := *old // The hypervisor's sockets and the records of the instance's node stay valid.
	r.Node, r.Epoch, r.Repair.Origin, r.Since = c.Node, c.Epoch, old.Lineage(), s.t.meta.Time
	r.Volumes = c.Volumes
	in.Replica = &r
	in.Third = &Replica{Node: old.Node, Epoch: old.Epoch, Of: old.Of, DiskGiB: old.DiskGiB, Whole: true, Volumes: old.Volumes}
	s.outdateThird(in, why)
	return true
}

// outdateThird makes the third copy stale. The next one is built from its files where it can be.
func (s instanceState) outdateThird(in *Instance, why string) {
	s.setThird(in, ReplicaStale, why)
}

func (s instanceState) setThird(in *Instance, to ReplicaState, note string) {
	c := *in.Third
	c.State, c.Since, c.Note = to, s.t.meta.Time, clip(note, maxText)
	if to == ReplicaBuilding {
		c.Round++
	} else {
		c.Build = ReplicaBuild{}
	}
	in.Third = &c
}

// dropThird lets the third copy's node remove it.
func (s instanceState) dropThird(in *Instance) {
	r := in.Replica
	in.Replica, in.Third = in.Third, nil
	s.dropReplica(in)
	in.Replica = r
}

// settleThird adjusts the third copy of an instance that is about to be stored to its replica.
func (s instanceState) settleThird(in *Instance) {
	c := in.Third
	if c == nil {
		return
	}
	why := in.thirdMismatch()
	if c.State == ReplicaCurrent && c.Of == in.Epoch && (in.CurrentReplica() == nil || why != "" && s.t.primaryFailed(in)) {
		s.keepReplica(in, c, cmp.Or(why, "the replica stopped being current"))
	}
	switch {
	case c.State == ReplicaStale:
	case why != "":
		s.outdateThird(in, why)
	case c.State == ReplicaCurrent && in.Replica.State != ReplicaCurrent:
		s.setThird(in, ReplicaBuilding, "the replica is not current")
	}
	wanted := s.t.asksThird(in) || c.Third.Replaces && in.UsableThird() != nil ||
		in.CurrentThird() != nil && (s.t.isDead(in.Node) || s.t.isDead(in.Replica.Node)) // It may be the last copy.
	if !wanted || in.Replica == nil && (in.Mode.away() || s.t.barred(in)) || in.Wanted == WantDeleted ||
		in.Replica != nil && in.Replica.Node == c.Node {
		s.dropThird(in)
	}
}

// thirdAfterFailover describes the third copy of an instance that is about to fail over as its next
// replica. It returns nil if there is no such copy. The node that takes the instance in has written that
// copy, and so knows the few regions in which it may differ.
func (s instanceState) thirdAfterFailover(in *Instance, answers bool) *Replica {
	c := in.UsableThird()
	if c == nil || s.t.isDead(c.Node) {
		return nil
	}
	r := &Replica{Node: c.Node, Epoch: c.Epoch, Of: c.Of, DiskGiB: c.DiskGiB, Whole: true, Round: 1, Volumes: c.Volumes,
		State: ReplicaStale, Since: s.t.meta.Time, Note: "the server has failed over"}
	if in.CurrentThird() == nil {
		return r
	}
	s.keepReplica(in, c, r.Note)
	if !answers && !s.t.disputed(in) && in.Mode.Await == "" && in.Wanted == WantOn && !in.Op.Move.Stopped && s.t.misses(in) == "" && !s.t.parted(in) {
		r.State, r.Round, r.Behind = ReplicaBuilding, 2, true
		r.Repair = ReplicaRepair{Pending: true, Unstarted: true, WasThird: true}
	}
	return r
}

// leaveToThird is leaveFailedNode if the third copy becomes the replica. The disks on the failed node
// are recorded as a stale third copy, so that the next one can be built from them.
func (s instanceState) leaveToThird(in *Instance, r *Replica, room Resources) {
	m := in.Op.Move
	if in.Replica = r; r.State != ReplicaStale {
		r.Of = in.Epoch
	}
	if s.t.asksThird(in) && s.node().hasNode(m.From) {
		in.Third = &Replica{Node: m.From, Epoch: in.newEpoch(), Of: in.Epoch, DiskGiB: room.DiskGiB}
		s.outdateThird(in, "the server has left this node, whose disks are out of date")
		room.DiskGiB = 0
	}
	s.entomb(in, m.From, m.WasEpoch, 0, room)
}

// withdrawThirds is called before the replicas on a removed node are forgotten. Their third copies
// take their place.
func (s instanceState) withdrawThirds(node NodeID) {
	for _, old := range collect(resolved(&s.t.withThird, &s.t.instances, "")) {
		if old.Third == nil || old.ReplicaOn(node) == nil {
			continue
		}
		in := old.Clone()
		if in.Replica != nil && in.Replica.Node == node {
			s.promoteThird(in, "its node was removed")
		}
		if in.Third.Node == node {
			in.Third = nil
		}
		s.saveInstance(in)
	}
}

// doubtThirds precedes doubtReplicas. The log may lack the last report of a replica's node that is
// unheard. Its third copy then counts only if nothing else is left, as a replica that is in doubt.
func (s instanceState) doubtThirds(unheard func(NodeID) bool) {
	for _, old := range collect(resolved(&s.t.withThird, &s.t.instances, "")) {
		if old.UsableThird() == nil || !unheard(old.Replica.Node) && !unheard(old.Node) {
			continue
		}
		const why = "the quorum was recovered without the node of the server or of its replica"
		in := old.Clone()
		if !unheard(in.Node) || !unheard(in.Replica.Node) || unheard(in.Third.Node) || !s.promoteThird(in, why) {
			s.outdateThird(in, why)
		} else if !s.t.primaryFailed(in) { // The former replica may be newer, and promoteThird has not kept it.
			s.keepReplica(in, old.Replica, why)
		}
		in.Revision = s.t.meta.Index
		s.putInstance(in)
	}
}

// third checks that an instance's third copy is where it can be, and that nobody may remove a usable one.
func (c *verifier) third(in *Instance) {
	if in.Third == nil {
		return
	}
	if in.Replica != nil && in.Replica.Node == in.Third.Node {
		c.fail("instance %s has its replica and its third copy on node %s", in.ID, in.Third.Node)
	}
	as := in.WithThirdAsReplica()
	if in.UsableThird() == nil {
		stale := *in.Third
		stale.State, as.Replica = ReplicaStale, &stale
	}
	c.replica(as)
}
