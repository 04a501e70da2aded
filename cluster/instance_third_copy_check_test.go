package cluster

import "testing"

// compares ends a scrub of the instance a that has read all of its copies.
func (w *testCluster) compares(findings ...ScrubFinding) {
	w.t.Helper()
	w.do(&ReportScrub{ID: "a", Done: true,
		Progress: ScrubProgress{Copies: w.s.View().ScrubCopies(w.instance("a")), Findings: findings, Unbroken: true}})
}

func (w *testCluster) thirdMay(promote, place, due bool) {
	w.t.Helper()
	v, in := w.s.View(), w.instance("a")
	if got := [3]bool{v.MayPromoteThird(in), v.MayPlaceThird(in), v.ScrubDue(in, w.now.Std())}; got != [3]bool{promote, place, due} {
		w.t.Fatalf("promotion, placement and a scrub are %v", got)
	}
}

// A third copy is compared before it is promoted, and again before the former replica is overwritten. A scrub
// of an earlier release may have missed a part of it, and does not count.
func TestThird_IsComparedBeforeItIsTrusted(t *testing.T) {
	w := threeCopies(t)
	w.thirdMay(false, true, true)
	w.scrubFinds()
	w.thirdMay(false, true, true)
	w.compares()
	w.thirdMay(true, true, false)

	w.do(w.promote())
	w.thirdMay(false, false, true)
	w.refuse(w.placeThird("n2"), Stale, "not waiting")
	w.setsAside("a", "n2:2")
	w.compares()
	w.thirdMay(false, true, false)
}

func TestThird_AWrongOneLeavesTheFormerReplicaAlone(t *testing.T) {
	w := threeCopies(t)
	w.compares()
	w.do(w.promote())
	w.compares(ScrubFinding{Kind: FindingUndecided, Disk: "root"})
	w.differs(true)
	w.thirdMay(false, false, false)
	w.setsAside("a", "n2:2")
}

func TestThird_TheLastCopyIsPromotedUnchecked(t *testing.T) {
	w := threeCopies(t)
	w.do(&LoseNode{Node: first, Term: "t1"})
	if !w.s.View().MayPromoteThird(w.instance("a")) {
		t.Error("the third copy cannot be promoted")
	}
}

// Apply has refused the start of an outvoted primary before commandSet19, and old logs must replay.
func TestThird_OutvotesThePrimaryOnlyBeforeTheUpgrade(t *testing.T) {
	w := threeCopies(t)
	w.setCommands(commandSet19 - 1)
	w.thirdMay(true, true, false)
	w.scrubFinds(ScrubFinding{Kind: FindingOutvoted, Node: first, Disk: "root"})
	if got := w.s.View().Primary(w.instance("a")); got.Condition != CopyDamaged {
		t.Errorf("before the upgrade, the primary is %+v", got)
	}
	w.setCommands(commandSet19)
	for _, c := range w.s.View().Copies(w.instance("a")) {
		if c.Condition != CopyDisputed {
			t.Errorf("after the upgrade, a copy is %+v", c)
		}
	}
}
