package cluster

import "testing"

func (w *testCluster) reportProtection(on bool) {
	w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch, Off: !on}}})
}

// Nothing gains protection during a pause: neither by a late report nor by a move.
func TestPauseFailover_GrantsNoProtection(t *testing.T) {
	w := haven(t)
	w.refuse(&PauseFailover{Reason: "a\x1b"}, Invalid, "reason")
	w.do(&PauseFailover{Reason: "new switch"})
	index := w.s.View().FailoverPause().Index
	w.do(&ConfirmFailoverPause{Node: "n2", Index: index})
	w.do(&PauseFailover{})
	v := w.s.View()
	if left := v.PauseUnconfirmed(); len(left) != 1 || left[0].ID != first || v.FailoverPause().Reason != "new switch" {
		t.Errorf("the pause is %+v", v.FailoverPause())
	}
	w.reportProtection(false)
	w.reportProtection(true)
	if in := w.instance("a"); in.Protected() || v.WantsProtection(in) {
		t.Error("a late report has protected the instance")
	}
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.says("a", PowerShutdown)
	if w.advance("a", AdvanceOperation{Done: true}); w.instance("a").Protected() {
		t.Error("a move has protected the instance")
	}
	w.do(&ResumeFailover{})
	w.do(&PauseFailover{})
	w.refuse(&ConfirmFailoverPause{Node: first, Index: index}, Stale, "over")
}

// A node falls silent during a pause. After the pause, a guest that may have outlasted the lease
// fails over only if an operator confirms that the node is off.
func TestResumeFailover_FailsOverOnlyWhatCannotRun(t *testing.T) {
	for _, guest := range []string{"still protected", "stopped", "running"} {
		w := haven(t)
		w.do(&PauseFailover{})
		w.reportProtection(guest == "still protected")
		if guest == "stopped" {
			w.says("a", PowerShutdown)
		}
		if w.do(&LoseNode{Node: first, Term: "t1"}); w.instance("a").Op != nil {
			t.Errorf("%s: it fails over during the pause", guest)
		}
		if w.do(&ResumeFailover{}); w.s.View().Restartable(first) != (guest != "running") {
			t.Errorf("%s: it can fail over: %t", guest, guest == "running")
		}
		if w.do(&LoseNode{Node: first, By: operator}); w.instance("a").Op == nil {
			t.Errorf("%s: it stays on a node that is confirmed dead", guest)
		}
	}
}

// A node is late after a cold start, and still after a second one. It keeps its instance until the
// wait ends in any of three ways.
func TestColdStart_HoldsFailoverUntilTheWaitEnds(t *testing.T) {
	for _, end := range []string{"expired", "returned", "confirmed"} {
		w := haven(t)
		w.do(&BeginTerm{Term: "t2", Leader: "n2", Cold: true})
		earlier := w.s.View().ColdStart().Index
		w.do(&LoseNode{Node: first, Term: "t2"})
		w.do(&BeginTerm{Term: "t3", Leader: "n2", Cold: true})
		w.refuse(&EndColdStartWait{Index: earlier}, Stale, "over")
		w.refuse(&LoseNode{Node: first, Term: "t3"}, Conflict, "already")
		w.is(end, "a", first, VMActive, TaskNone, "")
		lose := &LoseNode{Node: first, Term: "t3"}
		switch index := w.s.View().ColdStart().Index; end {
		case "expired":
			w.do(&EndColdStartWait{Index: index})
		case "returned":
			w.do(&EndColdStartWait{Node: first, Index: index})
		default:
			lose.Term = ""
		}
		w.do(lose)
		w.is(end, "a", first, VMActive, TaskRebuilding, StepPlacing)
		if w.s.View().ColdStart() != nil {
			t.Errorf("%s: the cluster still waits", end)
		}
	}
}

func TestColdStart_CanBeTurnedOff(t *testing.T) {
	w := haven(t)
	s := w.s.View().Settings()
	s.ColdStartWait = NoColdStartWait
	w.do(&PutSettings{Settings: s})
	w.do(&BeginTerm{Term: "t2", Leader: "n2", Cold: true})
	w.do(&LoseNode{Node: first, Term: "t2"})
	w.is("lost", "a", first, VMActive, TaskRebuilding, StepPlacing)
}
