package crash

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
)

// dryRunHits returns the crash points of a made-up dry run.
func dryRunHits() []crashpoint.Case {
	var all []crashpoint.Case
	for d := range 20 {
		for p := range 5 {
			for hit := range 1 + (d+p)%7 {
				all = append(all, crashpoint.Case{Operation: fmt.Sprintf("operation %d", d), Point: fmt.Sprintf("place %d", (d+p)%8), Side: crashpoint.Home, Hit: hit + 1})
			}
		}
		all = append(all, crashpoint.Case{Operation: fmt.Sprintf("operation %d", d), Point: crashpoint.BehindCommits + "committed", Side: crashpoint.Either, Hit: 1})
	}
	return all
}

// The representative part is the same for the same seed, and leaves out neither a place nor an operation.
func TestRepresentative_LeavesNothingOut(t *testing.T) {
	all := allCases(dryRunHits())
	for seed := range uint64(20) {
		part := representative(all, seed)
		if !slices.Equal(part, representative(all, seed)) {
			t.Fatalf("seed %d gives two parts", seed)
		}
		killed, disturbed := map[string]bool{}, map[string]bool{}
		for _, c := range part {
			if c.Fault == kill {
				killed[c.Point] = true
			} else {
				disturbed[c.Operation] = true
			}
		}
		for _, c := range all {
			if !killed[c.Point] || !disturbed[c.Operation] {
				t.Fatalf("seed %d leaves out %s", seed, c)
			}
		}
		if len(part) > 40 {
			t.Errorf("seed %d: %d of %d", seed, len(part), len(all))
		}
	}
}

// All are dealt, once, each among those of its lot and no more than these bear.
func TestWaves_DealAll(t *testing.T) {
	all := allCases(dryRunHits())
	of := func(op string) waveKey {
		switch op {
		case "operation 3", "operation 7":
			return waveKey{"lost", waveSize}
		case "operation 9":
			return waveKey{"narrow", 2}
		}
		return waveKey{"", waveSize}
	}
	seen := map[crashpoint.Case]int{}
	for _, group := range crashpoint.Waves(crashpoint.Shuffled(all, 5), sameKey(of)) {
		if len(group) > of(group[0].Operation).most {
			t.Errorf("%d at a time: %s", len(group), group[0])
		}
		for _, c := range group {
			seen[c]++
			if of(c.Operation) != of(group[0].Operation) {
				t.Errorf("%s plays with %s", c, group[0])
			}
		}
	}
	for _, c := range all {
		if seen[c] != 1 {
			t.Errorf("%s is played %d times", c, seen[c])
		}
	}
}
