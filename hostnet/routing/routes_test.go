package routing

import (
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// The disjoint prefixes must say of every address what a longest-prefix match says.
func TestInternalPrefixes_AgreeWithTheLongestMatch(t *testing.T) {
	at := func(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }
	rapid.Check(t, func(t *rapid.T) {
		destinations := map[netip.Prefix]destination{everyIPv4: {}}
		for range rapid.IntRange(0, 8).Draw(t, "count") {
			p, _ := at(rapid.IntRange(0, 63).Draw(t, "address")).Prefix(rapid.IntRange(25, 32).Draw(t, "bits"))
			destinations[p] = destination{external: rapid.Bool().Draw(t, "external")}
		}
		got := internalPrefixes(destinations)
		for n := range 130 {
			longest := everyIPv4
			for p := range destinations {
				if p.Contains(at(n)) && p.Bits() > longest.Bits() {
					longest = p
				}
			}
			matches := slices.DeleteFunc(slices.Clone(got), func(p netip.Prefix) bool { return !p.Contains(at(n)) })
			if want := longest != everyIPv4 && !destinations[longest].external; len(matches) > 1 || want != (len(matches) == 1) {
				t.Fatalf("%s is in %v, and its longest match is %s", at(n), matches, longest)
			}
		}
	})
}
