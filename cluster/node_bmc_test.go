package cluster

import (
	"testing"
	"time"
)

func someBMC(node NodeID) *PutBMC {
	return &PutBMC{BMC: BMC{
		Node: node, Address: "ipmi://bmc-" + string(node), User: "u", Password: "p", SystemUUID: "uuid-" + string(node),
		PowerOff: BMCPowerOffNeeded, Delay: time.Minute, Reading: BMCReading{Status: BMCOn},
	}}
}

func (w *testCluster) bmcFence(node NodeID, term TermID, f BMCFence) *BeginBMCFence {
	b, _ := w.s.View().BMC(node)
	return &BeginBMCFence{Node: node, Revision: b.Revision, Term: term, Fence: f}
}

// A deposed leader reports "off" after its fence was closed, when the host may run guests again. Only
// the reading of an open fence starts the failover.
func TestBMCFence_OnlyAnOpenFenceConfirms(t *testing.T) {
	w := haven(t)
	w.do(someBMC(first))
	w.do(w.bmcFence(first, "t1", BMCFence{ID: "old"}))
	w.refuse(&DeleteBMC{Node: first}, Conflict, "being fenced")
	w.refuse(someBMC(first), Conflict, "being fenced")
	w.do(&BeginTerm{Term: "t2", Leader: "n2"})
	w.do(&EndBMCFence{Node: first, ID: "old"})
	w.refuse(w.bmcFence(first, "t1", BMCFence{ID: "late"}), Stale, "term")
	w.do(w.bmcFence(first, "t2", BMCFence{ID: "new"}))
	w.refuse(&EndBMCFence{Node: first, ID: "old", Off: true}, Stale, "no longer open")
	w.is("unconfirmed", "a", first, VMActive, TaskNone, "")
	w.do(&EndBMCFence{Node: first, ID: "new", Off: true})
	w.is("confirmed", "a", first, VMActive, TaskRebuilding, StepPlacing)
	if n, _ := w.s.View().Node(first); !n.Dead() {
		t.Error("the node is not confirmed dead")
	}
}

func TestBMCFence_PowersOffOneDeadHostAtATime(t *testing.T) {
	w := haven(t)
	w.enrol("n3", "192.0.2.3")
	w.do(someBMC(first))
	w.do(someBMC("n3"))
	off := BMCFence{ID: "f", PowerOff: true}
	w.refuse(w.bmcFence(first, "t1", off), Stale, "changed")
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&LoseNode{Node: "n3", Term: "t1"})
	w.do(w.bmcFence(first, "t1", off))
	w.refuse(w.bmcFence("n3", "t1", off), Stale, "Another host")
}

// Failing over to a replica that may lack writes, or during a pause, is an operator's decision.
func TestBMCFence_OverridesNoHold(t *testing.T) {
	for _, hold := range []Op{&PauseFailover{}, &RecoverCluster{ID: "r1", Leader: "n2", Lost: []NodeID{"n3"}, Silent: []NodeID{first}}} {
		w := shelves(t)
		w.mirrored("n2")
		w.guardA()
		w.do(someBMC(first))
		w.do(w.bmcFence(first, w.s.View().Term(), BMCFence{ID: "f"}))
		w.do(hold)
		w.do(&EndBMCFence{Node: first, ID: "f", Off: true})
		if n, _ := w.s.View().Node(first); n.Dead() {
			t.Errorf("%T: the node is confirmed dead", hold)
		}
		w.refuse(w.bmcFence(first, w.s.View().Term(), BMCFence{ID: "g"}), Stale, "changed")
	}
}

// Both ends of a live migration fall silent. The lease settles the source, but the guest waits for
// its destination.
func TestNeedsPowerOff_OnlyWhileAnHAInstanceWaits(t *testing.T) {
	w := haven(t)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	for _, node := range []NodeID{first, "n2"} {
		w.do(&LoseNode{Node: node, Term: "t1"})
		if n, _ := w.s.View().Node(node); w.s.View().NeedsPowerOff(n) != (node == "n2") {
			t.Errorf("wrong answer for %s", node)
		}
	}
}

// A host that is off may be back soon. Its copies are replaced at once only if an operator says so.
func TestBMCFence_KeepsTheWaitForCopies(t *testing.T) {
	w := haven(t)
	w.do(someBMC(first))
	w.do(w.bmcFence(first, "t1", BMCFence{ID: "f"}))
	v := &Volume{}
	v.File.Copy.Node = first
	if w.do(&EndBMCFence{Node: first, ID: "f", Off: true}); w.s.t.lacksCopy(v, w.now) {
		t.Error("the copy is given up")
	}
	if w.do(&LoseNode{Node: first, By: operator}); !w.s.t.lacksCopy(v, w.now) {
		t.Error("the copy is still awaited")
	}
}
