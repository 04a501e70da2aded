package balancer

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// slots is the size of a pool's table for hashing, and about the largest one for round robin.
const slots = 1024

// eligible returns those of a pool's healthy members that get new connections.
func eligible(healthy []spec.Member) []spec.Member {
	var primary, backup []spec.Member
	for _, m := range healthy {
		switch {
		case m.Weight <= 0:
		case m.Backup:
			backup = append(backup, m)
		default:
			primary = append(primary, m)
		}
	}
	if len(primary) == 0 {
		return backup
	}
	return primary
}

// roundRobinTable returns one round of turns, in which each member's turns are evenly spaced.
// Weights whose round would be too long are scaled down, to at least one turn.
func roundRobinTable(members []spec.Member) []netip.AddrPort {
	divisor, total := 0, 0
	for _, m := range members {
		for rest := m.Weight; rest != 0; {
			divisor, rest = rest, divisor%rest
		}
		total += m.Weight
	}
	type turn struct {
		at     float64
		member netip.AddrPort
	}
	var turns []turn
	for _, m := range members {
		count := min(m.Weight/divisor, max(1, m.Weight*slots/total))
		for i := range count {
			turns = append(turns, turn{(float64(i) + 0.5) / float64(count), m.Address})
		}
	}
	slices.SortStableFunc(turns, func(a, b turn) int { return cmp.Compare(a.at, b.at) })
	table := make([]netip.AddrPort, len(turns))
	for i, t := range turns {
		table[i] = t.member
	}
	return table
}

// hashTable assigns each slot to a member by weighted rendezvous hashing. When a member comes or
// goes, no slot moves between the others, so their clients stay with them.
func hashTable(members []spec.Member) []netip.AddrPort {
	table, best := make([]netip.AddrPort, slots), make([]float64, slots)
	for _, m := range members {
		seed := sha256.Sum256([]byte(m.Address.String()))
		random := rand.NewPCG(binary.BigEndian.Uint64(seed[:]), binary.BigEndian.Uint64(seed[8:]))
		for i := range table {
			uniform := (float64(random.Uint64()>>12) + 0.5) / (1 << 52)
			if score := -float64(m.Weight) / math.Log(uniform); score > best[i] {
				table[i], best[i] = m.Address, score
			}
		}
	}
	return table
}
