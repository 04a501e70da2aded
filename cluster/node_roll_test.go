package cluster

import (
	"math"
	"strings"
	"testing"
	"time"
)

// A roll drains one node at a time, waits while it is paused, and ends only the drain that it began.
func TestRoll_TakesOneNodeAtATime(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	node := func(id NodeID) *Node { n, _ := w.s.View().Node(id); return n }
	advance := func(id NodeID) *AdvanceRoll { return &AdvanceRoll{Node: id, ID: "r", From: node(id).Roll.Step} }
	w.do(&SetNodeService{ID: "n2", Service: ServiceState{Draining: true}})
	w.do(&ControlRoll{Action: RollStart, Options: RollOptions{ID: "r", Reboot: true, Timeout: time.Minute}})
	w.do(advance(first))
	if n := node(first); !n.Service.Draining || n.Emptied() {
		t.Errorf("the first node is %+v with %+v", n.Service, n.Roll)
	}
	w.refuse(advance("n2"), Stale, "another node")
	w.do(&ControlRoll{Action: RollPause})
	w.refuse(advance(first), Stale, "paused")
	w.do(&ControlRoll{Action: RollResume})
	for node(first).Roll.Unfinished() {
		w.do(advance(first))
	}
	w.do(advance("n2"))
	w.do(&ControlRoll{Action: RollCancel})
	if node(first).Service.Draining || !node("n2").Emptied() || node("n2").Roll != nil {
		t.Errorf("the nodes are %+v and %+v", node(first), node("n2"))
	}
}

// A host that is about to reboot stays drained. If its hook fails, the roll checks the drain and the
// other nodes again before it repeats the hook.
func TestRoll_GuardsAHostThatReboots(t *testing.T) {
	w := newTestCluster(t)
	w.do(&ControlRoll{Action: RollStart, Options: RollOptions{ID: "r", Reboot: true, Timeout: time.Minute}})
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollWaiting})
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollDraining})
	w.refuse(&ControlRoll{Action: RollCancel}, Conflict, "reboot hook")
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollRunning, Fault: "status 1", Retry: true})
	w.do(&ControlRoll{Action: RollResume})
	if n, _ := w.s.View().Node(first); n.Roll.Step != RollDraining || n.Roll.Attempt != 1 || !n.Service.Draining {
		t.Fatalf("the node is %+v with %+v", n.Service, n.Roll)
	}
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollDraining, Attempt: 1})
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollRunning, Attempt: 1, Fault: "not back"})
	w.do(&ControlRoll{Action: RollCancel})
}

// A failed upgrade hook is repeated only after the other nodes were checked again.
func TestRoll_WaitsAgainAfterAFailedUpgrade(t *testing.T) {
	w := newTestCluster(t)
	w.do(&ControlRoll{Action: RollStart, Options: RollOptions{ID: "r", Timeout: time.Minute}})
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollWaiting})
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollRunning, Fault: "status 1", Retry: true})
	w.refuse(&AdvanceRoll{Node: first, ID: "r", From: RollWaiting, Attempt: 1}, Stale, "changed")
	w.do(&ControlRoll{Action: RollResume})
	w.do(&AdvanceRoll{Node: first, ID: "r", From: RollWaiting, Attempt: 1})
}

// An update of one node needs a reboot, which follows at once. The node's absence and its links raise
// no alarm meanwhile, and only a problem that it did not have before holds the roll up.
func TestRoll_RebootsAfterAnUpdateThatNeedsIt(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	node := func(id NodeID) *Node { n, _ := w.s.View().Node(id); return n }
	advance := func(want RollStep, o RollOutcome) {
		t.Helper()
		r := node("n2").Roll
		if w.do(&AdvanceRoll{Node: "n2", ID: "r", From: r.Step, Attempt: r.Attempt, Outcome: &o}); node("n2").Roll.Step != want {
			t.Fatalf("after %s the roll is %+v", r.Step, node("n2").Roll)
		}
	}
	w.do(&ControlRoll{Action: RollStart, Options: RollOptions{ID: "r", Update: true, Only: "n2", Restores: true, Timeout: time.Minute}})
	advance(RollRunning, RollOutcome{Problems: w.s.View().HostProblems(node("n2"))})
	if node(first).Roll != nil || node("n2").Service.Draining || node("n2").ExpectedAway() {
		t.Errorf("during the installation the nodes are %+v and %+v", node(first), node("n2"))
	}
	advance(RollWaiting, RollOutcome{Packages: 2, NeedsReboot: true})
	advance(RollDraining, RollOutcome{})
	advance(RollRunning, RollOutcome{})
	advance(RollReturning, RollOutcome{Packages: 2})
	w.do(&ReportLinks{Links: NodeLinks{Node: "n2", DataAddress: "10.0.9.2", Data: LinkStatus{Unreached: []NodeID{first}}}})
	w.do(&ReportLinks{Links: NodeLinks{Node: first, DataAddress: "10.0.9.1", Data: LinkStatus{Unreached: []NodeID{"n2"}}}})
	if problems := w.s.View().NewProblems(node("n2")); len(problems) != 1 || !strings.Contains(problems[0], "data link") {
		t.Errorf("the new problems are %q", problems)
	}
	for e := range w.s.View().EventsBefore("", math.MaxUint64) {
		if e.Failed {
			t.Errorf("there is the alarm %+v", e)
		}
	}
	w.do(&AdvanceRoll{Node: "n2", ID: "r", From: RollReturning, Attempt: 1, Fault: "not ready"})
	if node("n2").ExpectedAway() {
		t.Error("a node that has stopped the roll is still expected to be away")
	}
}
