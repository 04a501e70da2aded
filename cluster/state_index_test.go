package cluster

import (
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// collidingGroups returns two groups that an index cannot tell apart by their hashes.
func collidingGroups() []string {
	seen := map[uint64]string{}
	for i := 0; ; i++ {
		group := strconv.Itoa(i)
		hash := maphash.String(groupSeed, group) << (64 - groupBits)
		if other, ok := seen[hash]; ok {
			return []string{other, group}
		}
		seen[hash] = group
	}
}

// someKey returns keys that are often equal in their first five or eight bytes, or shorter.
func someKey(r *rand.Rand) string {
	return []string{"", "port-", "same-prefix-", "\xff"}[r.IntN(4)] + strconv.Itoa(r.IntN(150))
}

func TestIndex_YieldsOneGroupInOrder(t *testing.T) {
	r, order := rand.New(rand.NewPCG(1, 2)), portOrder(deviceOfPort)
	groups := append(collidingGroups(), "", "other")
	var x index[Port]
	x.init(&order)
	want := map[string]map[PortID]bool{}
	for _, g := range groups {
		want[g] = map[PortID]bool{}
	}
	ids := func(ports func(func(*Port) bool)) (all []PortID) {
		for p := range ports {
			all = append(all, p.ID)
		}
		return all
	}
	for range 3000 {
		p := &Port{Device: groups[r.IntN(len(groups))], ID: PortID(someKey(r))}
		sorted := slices.Sorted(maps.Keys(want[p.Device]))
		at, found := slices.BinarySearch(sorted, p.ID)
		if got := ids(x.from(p)); !slices.Equal(got, sorted[at:]) {
			t.Fatalf("from %q in %q: got %q, want %q", p.ID, p.Device, got, sorted[at:])
		}
		if found {
			at++
		}
		slices.Reverse(sorted[:at])
		if got := ids(x.downFrom(p)); !slices.Equal(got, sorted[:at]) {
			t.Fatalf("down from %q in %q: got %q, want %q", p.ID, p.Device, got, sorted[:at])
		}
		if r.IntN(3) == 0 {
			x.Delete(p)
			delete(want[p.Device], p.ID)
		} else {
			x.Set(p)
			want[p.Device][p.ID] = true
		}
	}
}

func TestLargeTable_HasTheOrderOfItsKeys(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var m largeTable[string, int]
	m.init()
	want := map[string]*int{}
	for i := range 3000 {
		k := someKey(r)
		if got, ok := m.Get(k); got != want[k] || ok != (got != nil) {
			t.Fatalf("%q has %v, want %v", k, got, want[k])
		}
		if r.IntN(3) == 0 {
			m.Delete(k)
			delete(want, k)
		} else {
			m.Set(k, &i)
			want[k] = &i
		}
	}
	var got []string
	for k := range m.Scan {
		got = append(got, k)
	}
	if !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
		t.Errorf("the keys are %q", got)
	}
}
