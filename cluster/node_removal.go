package cluster

import (
	"cmp"
	"fmt"
	"time"
)

// Outlives reports whether an instance can fail over intact if its node is removed by force. If
// not, why says why it would be lost. If it can and why is set, the node must not be removed yet,
// for example until an operator confirms that it is down.
func (v *View) Outlives(in *Instance) (goesOn bool, why string) {
	if t := tablesOf(v); !t.outlives(in) && !t.keepsDisks(in) && !in.mayReturnToSource() {
		return false, cmp.Or(t.tied(in), "another operation is in progress")
	}
	if why := tablesOf(v).doubted(in); why != "" {
		return true, why
	}
	n, ok := v.Node(in.Node)
	if !ok || !in.mayRunOn(n) && !tablesOf(v).mayWrite(in, n) {
		return true, ""
	}
	return true, "it may still run there: confirm that the node is down first"
}

// mayReturnToSource reports whether the source of the instance's move still has its disks.
func (i *Instance) mayReturnToSource() bool {
	return i.Op != nil && i.Op.Move != nil && i.Op.Kind != OpEvacuate && i.Op.Move.From != "" && i.Op.Move.From != i.Node
}

// CopiesOn yields the instances whose current replica or third copy is on a node, by ID. It looks at every instance.
func (v *View) CopiesOn(node NodeID) func(yield func(*Instance) bool) {
	return func(yield func(*Instance) bool) {
		for in := range v.Instances() {
			if in.hasCurrentCopyOn(node) && !yield(in) {
				return
			}
		}
	}
}

func (i *Instance) hasCurrentCopyOn(node NodeID) bool {
	r := i.ReplicaOn(node)
	return r != nil && (r == i.CurrentReplica() || r == i.CurrentThird())
}

// outlives tells whether nothing of an instance is on its node alone, and what is done to it, if anything, is to start it elsewhere.
func (t *tables) outlives(in *Instance) bool {
	if in.Mode.Await != "" && !in.givenUp() { // on its way up it waits wherever it was
		return false
	}
	return in.Wanted != WantDeleted && in.Mode.Reclaim == 0 && !in.Mode.away() && t.tied(in) == "" &&
		(in.Op == nil || in.Op.Kind == OpEvacuate && in.Op.Step == StepPlacing)
}

// mayRunOn tells whether the instance's guest may go on running on its node though nobody asks it to: it is neither off, nor guarded, so that it ends
// with the node's lease, nor has an operator said that the node is down.
func (i *Instance) mayRunOn(n *Node) bool {
	return !i.isOff() && !i.Protected() && !n.Dead()
}

// checkGuestEnded refuses to let an instance start elsewhere while its guest may still run on its node.
func (t *tables) checkGuestEnded(in *Instance) *Error {
	n, ok := t.nodes.Get(in.Node)
	if !ok || !in.mayRunOn(n) || !t.allKnow(commandSet17) {
		return nil
	}
	return mayRunTwice(in, n)
}

func mayRunTwice(in *Instance, n *Node) *Error {
	return Errorf(Conflict, "Instance %s may still run on the node %s, and would then run twice. Power off the node", in.ID, n.Name).
		andConfirmDead(n.ID, " and run `kilonova node confirm-dead "+n.Name+" --yes` first.")
}

const confirmDeadHint = " and run `kilonova node confirm-dead`"

// andConfirmDead completes a refusal that ends with the advice to power off a node.
func (e *Error) andConfirmDead(node NodeID, hint string) *Error {
	start := e.Message
	return e.WithHint("%s", hint).Plainly("%s and confirm that it is dead.", start).WithRemedy(RemedyConfirmDead, string(node))
}

// CheckGuestEnded returns Conflict unless the instance's guest is known to be off: it was stopped, its
// lease has expired, or its node is confirmed dead.
func (v *View) CheckGuestEnded(in *Instance) error {
	if n, ok := v.Node(in.Node); ok && !in.hasEndedOn(n) {
		return mayRunTwice(in, n)
	}
	return nil
}

func (i *Instance) hasEndedOn(n *Node) bool {
	return i.isOff() || n.Dead() || i.Protected() && n.Lost != nil
}

// mayWrite tells whether the guest of an instance may write to a shared volume from its node, once that is removed. That it is guarded helps when the lease is known to be over.
func (t *tables) mayWrite(in *Instance, n *Node) bool {
	return (in.mayRunOn(n) || in.Protected() && n.Lost == nil) && t.hasShared(in.ID)
}

// hasShared tells whether an instance has a volume that other nodes reach, too. It may be gone itself, and its guest not.
func (t *tables) hasShared(id InstanceID) bool {
	for v := range resolved(&t.volumesOf, &t.volumes, string(id)+sep) {
		if v.Backend().ClusterWide() {
			return true
		}
	}
	return false
}

// heedWriters refuses the removal of a node that nobody says is down, while a guest that migrates live may run there already, and its removal by force while
// somebody's disk could be given away that is in use there.
func (s nodeState) heedWriters(n *Node, placed []*Instance, force bool) *Error {
	if n.Dead() {
		return nil
	}
	for in := range resolved(&s.t.operations, &s.t.instances, "") {
		if in.Op.Step == StepMigrating && in.Op.Move.To == n.ID {
			return Errorf(Conflict,
				"Instance %s is live-migrating to node %s and may already run there: wait, abort the "+
					"migration, or power off the node",
				in.ID, n.Name).andConfirmDead(n.ID, confirmDeadHint)
		}
	}
	if !force {
		return nil
	}
	writer := InstanceID("")
	for _, in := range placed {
		if s.t.mayWrite(in, n) {
			writer = in.ID
		}
	}
	for in := range s.t.awaiting(n.ID) {
		writer = in.ID
	}
	for grave := range prefixed(&s.t.tombstones, string(n.ID)+sep) {
		if _, there := s.t.instances.Get(grave.Instance); !there && s.t.hasShared(grave.Instance) {
			writer = grave.Instance
		}
	}
	if writer == "" {
		return nil
	}
	return Errorf(Conflict,
		"Instance %s may still run on the node %s and write to shared volumes: stop it, or "+
			"power off the node",
		writer, n.Name).andConfirmDead(n.ID, confirmDeadHint)
}

// uselessCopy says which copy an instance is not started from, and since when; "": there is none.
func (t *tables) uselessCopy(in *Instance) string {
	r := in.Replica
	if r == nil || in.CurrentReplica() != nil {
		return ""
	}
	name := t.hostInText(r.Node)
	if r.State == ReplicaBuilding && r.Of == in.Epoch {
		return fmt.Sprintf(
			" (its replica on %s has been syncing since %s and is incomplete)",
			name, r.Since.Std().UTC().Format(time.RFC3339))
	}
	why := ""
	if r.Note != "" {
		why = ": " + r.Note
	}
	return fmt.Sprintf(
		" (its replica on %s has been stale since %s%s)", name, r.Since.Std().UTC().Format(time.RFC3339), why)
}

// heedCopies refuses the removal of a node that would lose copies without saying so, and takes the instances off it that go on from theirs.
func (s nodeState) heedCopies(o *RemoveNode, n *Node, placed []*Instance) *Error {
	if !o.Force {
		kept := 0
		for in := range values(&s.t.instances) {
			if in.hasCurrentCopyOn(o.ID) {
				kept++
			}
		}
		if kept > 0 {
			return Errorf(Conflict,
				"The node %s holds the current replicas of %d disks; drain it first", n.Name, kept)
		}
		return nil
	}
	for _, in := range placed {
		if why := s.t.doubted(in); why != "" {
			return Errorf(Conflict, "Instance %s or its volumes would fail over to its replica: %s", in.ID, why)
		}
		if r := in.CurrentReplica(); r != nil && s.t.outlives(in) && in.mayRunOn(n) {
			return Errorf(Conflict,
				"Instance %s would be started from its replica, and may still run on the node %s: "+
					"power off the node",
				in.ID, n.Name).andConfirmDead(n.ID, confirmDeadHint)
		}
		// Nobody can confirm that a node is dead after it has been removed.
		if err := s.t.checkGuestEnded(in); err != nil && in.Wanted != WantDeleted && (in.HasOtherCopy() || in.Mode.away()) {
			return err
		}
		// The source of its move would start it at once, without waiting for a lease.
		if in.mayReturnToSource() && in.Wanted != WantDeleted && !in.hasEndedOn(n) && s.t.allKnow(commandSet17) {
			return mayRunTwice(in, n)
		}
	}
	for _, in := range placed {
		if s.t.outlives(in) && !in.mayRunOn(n) {
			s.orphan(in)
		}
	}
	return nil
}

// orphan begins to start an instance elsewhere whose node is being removed, or goes on with that.
func (s nodeState) orphan(old *Instance) {
	in := old.Clone()
	s.beginOrphaned(in)
	s.instance().saveInstance(in)
}

// beginOrphaned is orphan for an instance that the caller stores.
func (s nodeState) beginOrphaned(in *Instance) {
	if in.Op == nil {
		s.instance().beginTo(in, moves[OpEvacuate], &BeginMove{ID: in.ID, Operation: restartID(in, s.t.meta.Index), What: OpEvacuate})
	}
	in.Op.Move.Auto = true
	s.instance().keepCopied(in)
	in.Node, in.Op.Move.From = "", ""
}

// Orphaned reports whether an instance is waiting to fail over from a node that was removed.
// Nothing records when that node's lease expires.
func (i *Instance) Orphaned() bool {
	return i.Op != nil && i.Op.Kind == OpEvacuate && i.Op.Step == StepPlacing && i.Node == ""
}

func (s nodeState) retireReplica(o *RetireReplica) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	r := old.Replica
	if old.Epoch != o.Epoch || r == nil || r.Epoch != o.Replica {
		return nil, Errorf(Stale, "Instance %s, or its replica, was changed in the meantime", o.ID)
	}
	if r.State == ReplicaStale {
		return []string{string(o.ID)}, nil
	}
	why := "the replica's node is being drained"
	if s.t.replicaInDrainedPool(r) {
		why = "a pool on the replica's node is being drained"
	} else if n, ok := s.t.nodes.Get(r.Node); !ok || !n.Service.Draining {
		if why = cmp.Or(s.t.misses(old), s.t.strays(old)); why == "" {
			return nil, Errorf(Stale, "The node that has the replica of instance %s is not drained", o.ID)
		}
	}
	if !s.t.mayMoveReplica(old) {
		return nil, Errorf(Stale, "A new replica of instance %s cannot be started now", o.ID)
	}
	in := old.Clone()
	s.instance().setReplica(in, ReplicaStale, why)
	s.instance().saveInstance(in)
	return []string{string(o.ID)}, nil
}

// CopyStays returns why an instance's replica cannot be moved off a draining node now. It returns
// "" if it can, or if the instance has no usable replica that it needs.
func (v *View) CopyStays(in *Instance) string {
	if !in.copyCounts() || !v.AsksReplica(in) {
		return ""
	}
	if tablesOf(v).isDead(in.Node) {
		return "its server's host is down, and it may be the last copy"
	}
	return tablesOf(v).uncopied(in)
}

// CopyLeaves reports whether a node has a replica or third copy of the instance that is current or being built,
// or a stale replica whose replacement is not placed yet.
func (v *View) CopyLeaves(in *Instance, node NodeID) bool {
	if c := in.UsableThird(); c != nil && c.Node == node {
		return true
	}
	return in.Replica != nil && in.Replica.Node == node && in.Replica.Of == in.Epoch && (in.copyCounts() || v.MayPlaceReplica(in))
}
