package cluster

import "testing"

func (w *testCluster) freezeA() {
	in := w.instance("a")
	w.do(&ProtectInstances{Node: in.Node, Guards: []Protection{{ID: "a", Epoch: in.Epoch, Freeze: true}}})
}

// The short lease moves only a guest that can be frozen, and whose node has confirmed that it will be.
func TestFailOverFrozen_NeedsTheNodesConfirmation(t *testing.T) {
	early := &FailOverFrozen{Node: first, Term: "t1", IDs: []InstanceID{"a"}}
	shared := haven(t)
	shared.freezeA()
	shared.refuse(early, Conflict, "no frozen guest")

	w := twins(t)
	w.mirrored("n2")
	w.guardA()
	w.refuse(early, Conflict, "no frozen guest")
	w.freezeA()
	w.refuse(&FailOverFrozen{Node: first, Term: "t0"}, Stale, "leader has changed")
	w.do(early)
	op := w.is("failing over", "a", first, VMActive, TaskRebuilding, StepPlacing).Op.ID
	if n, _ := w.s.View().Node(first); n.Lost != nil {
		t.Error("the node is declared dead before its long lease has expired")
	}
	w.do(&PlaceMove{ID: "a", Operation: op, Node: "n2"})
	w.do(&KeepInstances{Node: first, Alive: []InstanceID{"a"}})
	if w.is("taken over", "a", "n2", VMActive, TaskRebuilding, StepFinishing).Freezes() {
		t.Error("the old node's confirmation counts for the new node")
	}
}

// A node returns before its instance has a new node. Only a guest that is gone boots again.
func TestKeepInstances_RebootsNoLivingGuest(t *testing.T) {
	for task, alive := range map[TaskState][]InstanceID{TaskNone: {"a"}, TaskPoweringOn: nil} {
		w := twins(t)
		w.mirrored("n2")
		w.freezeA()
		boot := w.instance("a").Boot
		w.do(&LoseNode{Node: first, Term: "t1"})
		w.do(&KeepInstances{Node: first, Alive: alive})
		if in := w.is("kept", "a", first, VMActive, task, ""); (in.Boot == boot) != (alive != nil) || in.CurrentReplica() == nil {
			t.Errorf("alive %v: boot %d follows %d, and the replica is %+v", alive, in.Boot, boot, in.Replica)
		}
	}
}
