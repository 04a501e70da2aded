package sim

import (
	"runtime/debug"
	"testing"
)

// A check that cannot fail says nothing. Each of these mistakes is planted, and the check that is there for it has to find
// it within a few seeds.
func TestBugs_EachIsFoundByItsCheck(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(smallGarbage))
	for _, c := range []struct {
		bug   Bug
		check Check
		seeds uint64
		first uint64 // the seed to try first; the one that last found the bug saves time
	}{
		{BugWriteToView, CheckState, 3, 1},
		{BugApplyOrder, CheckReplicas, 10, 2},
		{BugLostTail, CheckReplicas, 10, 2},
		{BugHastyEvacuation, CheckOne, 10, 1},
		{BugDeafLeader, CheckOne, 20, 3},
		{BugHastyDetach, CheckWriters, 10, 1},
		{BugStaleRead, CheckOrder, 3, 1},
		{BugSkipConfirm, CheckStart, 30, 7},
		{BugSkipEpoch, CheckStart, 10, 1},
		{BugAckFirst, CheckCreates, 10, 1},
		{BugRetryWithNewID, CheckCreates, 40, 4},
		{BugAckDeleteFirst, CheckDeletes, 10, 1},
		{BugInflatedCapacity, CheckCapacity, 10, 1},
		{BugDoubleClaim, CheckHardware, 5, 1},
		{BugDeleteOnAbsence, CheckDisks, 10, 1},
		{BugNoWatchdog, CheckOne, 10, 1},
		{BugYoungLeader, CheckLease, 10, 1},
		{BugIdleLeader, CheckRestart, 5, 1},
		{BugNoLease, CheckStart, 30, 1},
		{BugRestless, CheckIdle, 1, 1},
		{BugLostGone, CheckSettled, 3, 1},
		{BugLeakedDisks, CheckSettled, 3, 1},
		{BugLostStep, CheckSettled, 3, 1},
		{BugHastyLanding, CheckOne, 5, 3},
		{BugEmptyCopy, CheckContent, 5, 4},
		{BugForgetMemory, CheckMemory, 5, 4},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			for i := range c.seeds {
				seed := (c.first-1+i)%c.seeds + 1
				cfg := Config{Seed: seed, Rounds: 1, Bug: c.bug, NoLeases: c.bug == BugSkipConfirm} // without its lease such a node would start nothing, either
				cfg.Hardware = c.check == CheckHardware
				if c.check == CheckIdle {
					cfg.Calm = shortCalm
				}
				r := simulate(t, cfg)
				if r.Broken != nil && r.Broken.Check == c.check {
					t.Logf("seed %d: %v", seed, r.Broken)
					return
				}
				t.Logf("seed %d: not found by its check: %v", seed, r.Broken)
			}
			t.Errorf("%d seeds did not show it to the check %q", c.seeds, c.check)
		})
	}
}
