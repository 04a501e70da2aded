package ops

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
)

// dryRunHits returns the crash points of a made-up dry run, some of them reached more than once.
func dryRunHits() []crashpoint.Case {
	var all []crashpoint.Case
	for i, d := range serverOps() {
		for at := range 5 + i {
			for hit := range 1 + at%(crashpoint.MaxHits+2) {
				all = append(all, crashpoint.Case{Operation: d.name, Point: fmt.Sprintf("place/%d", at), Side: crashpoint.Home, Hit: hit + 1})
			}
		}
		all = append(all, crashpoint.Case{Operation: d.name, Point: crashpoint.BehindCommits + "committed", Side: crashpoint.Either, Hit: 1})
	}
	return all
}

// All are dealt, once, and no more guests are in the air at the same time than nodes let fly. A part has each operation and each fault.
func TestWaves_DealAllPlaces(t *testing.T) {
	all := crashpoint.All(dryRunHits(), faultKinds...)
	seen := map[crashpoint.Case]int{}
	for _, group := range crashpoint.Waves(crashpoint.Shuffled(all, 7), joins) {
		inAir, volumed, replicated := 0, 0, 0
		for _, c := range group {
			seen[c]++
			if serverOpNamed(c.Operation).volumed {
				volumed++
			}
			if serverOpNamed(c.Operation).replicated {
				replicated++
			}
			if serverOpNamed(c.Operation).drains && len(group) > 1 {
				t.Errorf("%s does not run alone", c)
			}
			if serverOpNamed(c.Operation).migratesLive() {
				inAir++
			}
		}
		if len(group) == 0 || len(group)-volumed-replicated > castSize || replicated > 1 || volumed > volumedSize || inAir > mostInAir {
			t.Errorf("%d at the same time, %d of them in the air, %d with guests that boot from a volume", len(group), inAir, volumed)
		}
	}
	for _, c := range all {
		if seen[c] != 1 {
			t.Errorf("%s is played %d times", c, seen[c])
		}
	}
	for seed := range uint64(20) {
		serverOpsOf, faultKindsOf := map[string]bool{}, map[crashpoint.Fault]bool{}
		part := oneOfEachOp(all, seed)
		for _, c := range part {
			serverOpsOf[c.Operation], faultKindsOf[c.Fault] = true, true
		}
		if len(part) != len(serverOps()) || len(serverOpsOf) != len(part) || len(faultKindsOf) != 3 || !slices.Equal(part, oneOfEachOp(all, seed)) {
			t.Errorf("seed %d leaves %v", seed, part)
		}
	}
}
