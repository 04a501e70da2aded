package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
)

// Each command of a busy cluster gives a fork the state that it gives the original, and the fork changes
// neither the view that it began as nor the later one.
func TestFork_IsIndependent(t *testing.T) {
	s := newState()
	for i, c := range busyTown(t).log {
		index, before := uint64(i+1), s.View()
		must(s.Apply(index, []Command{c}))
		after := s.View()
		hashes := [2]Hash{before.Hash(), after.Hash()}
		fork := before.Fork()
		if must(fork.Apply(index, []Command{c})); fork.View().Hash() != hashes[1] {
			t.Fatalf("%s gives a fork another state", c.Op.Kind())
		}
		_ = before.Fork().Try(create("forked", first)) // It is refused until there is an image.
		if hashes != [2]Hash{before.Hash(), after.Hash()} {
			t.Fatalf("a fork changed the views around %s", c.Op.Kind())
		}
	}
}

// Two views differ in what either lineage has written since they parted.
func TestInstancesDiffering_SpansForks(t *testing.T) {
	w := newTestCluster(t)
	w.active("common")
	fork := w.s.View().Fork()
	if err := fork.Try(create("tried", first)); err != nil {
		t.Fatal(err)
	}
	w.active("later")
	for _, pair := range [][2]*View{{fork.View(), w.s.View()}, {w.s.View(), fork.View()}} {
		ids, ok := pair[0].InstancesDiffering(pair[1])
		if got := slices.Compact(slices.Sorted(ids)); !ok || !slices.Equal(got, []InstanceID{"later", "tried"}) {
			t.Errorf("the views differ in %v, %v", got, ok)
		}
	}

	// A plan follows its fork step by step, which must not cost as much as all steps before.
	before := fork.View()
	if err := fork.Try(create("next", first)); err != nil {
		t.Fatal(err)
	}
	if ids, _ := before.InstancesDiffering(fork.View()); !slices.Equal(slices.Compact(slices.Sorted(ids)), []InstanceID{"next"}) {
		t.Errorf("two views of one fork differ in %v", slices.Collect(ids))
	}
}

// A fork has no marks in its subnets, and finds the lowest free address all the same.
func TestFork_FindsTheFirstGap(t *testing.T) {
	const taken = 100
	subnet := &Subnet{ID: "wide", CIDR: "10.9.0.0/24", Gateway: "10.9.0.1", Pools: []AddressPool{{Start: "10.9.0.1", End: "10.9.0.254"}}}
	for gap := 2; gap <= taken+1; gap++ {
		s := newState()
		s.t.addresses.Set(addressKey("other", "10.9.0.2"), "p")
		for i := 2; i <= taken; i++ {
			if i != gap {
				s.t.addresses.Set(addressKey(subnet.ID, fmt.Sprint("10.9.0.", i)), "p")
			}
		}
		if got, _ := s.View().Fork().hidden.(*state).network().freeAddress(subnet); got != netip.AddrFrom4([4]byte{10, 9, 0, byte(gap)}) {
			t.Errorf("with a gap at %d, the free address is %s", gap, got)
		}
	}
}
