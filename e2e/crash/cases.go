package crash

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
)

const waveSize = 12 // trials at the same time

// allCases returns every fault at every crash point that the dry runs reached. It leaves out
// hypervisor outages at the points that only the leader reaches and at those of imports and rolls,
// which need no hypervisor.
func allCases(heard []crashpoint.Case) []crashpoint.Case {
	return slices.DeleteFunc(crashpoint.All(heard, kill, crashpoint.Leader, failing, outage), func(c crashpoint.Case) bool {
		if strings.HasPrefix(c.Point, "set-aside/") && !reachesSetAside(c) {
			return true
		}
		return c.Fault == outage && (strings.HasPrefix(c.Point, crashpoint.BehindCommits) ||
			strings.HasPrefix(c.Point, "imports/") || strings.HasPrefix(c.Point, "roll/"))
	})
}

// reachesSetAside reports whether every run of an operation reaches a point at which a copy is set aside
// or deleted. Other operations may end, or have their server deleted, before a node releases its files.
func reachesSetAside(c crashpoint.Case) bool {
	return c.Operation == "recover-volume" ||
		c.Point == "set-aside/linked" && c.Hit == 1 && (c.Operation == "live-migrate" || c.Operation == "live-migrate-volume")
}

// kind is what two cases have in common of which one is enough: the daemon killed at a place, or anything else during an operation.
func kind(c crashpoint.Case) crashpoint.Case {
	if c.Fault == kill {
		return crashpoint.Case{Point: c.Point, Fault: kill}
	}
	return crashpoint.Case{Operation: c.Operation}
}

// representative leaves of a list of cases, in its order: the daemon killed once at every place, and for each operation the leader killed, an error, or no
// hypervisor for a while, somewhere. Which ones depends on the seed alone.
func representative(all []crashpoint.Case, seed uint64) []crashpoint.Case {
	order := crashpoint.Shuffled(all, seed)
	seen := map[crashpoint.Case]bool{}
	chosen := map[crashpoint.Case]bool{}
	for _, c := range order {
		if c.Hit > 1 {
			continue
		}
		if k := kind(c); !seen[k] {
			seen[k], chosen[c] = true, true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(c crashpoint.Case) bool { return !chosen[c] })
}

// waveKey is what the trials of one wave have in common.
type waveKey struct {
	name string
	most int // in a wave
}

// sameKey lets cases share a wave if their operations have the same key.
func sameKey(of func(op string) waveKey) crashpoint.Joins {
	return func(c crashpoint.Case, wave []crashpoint.Case) bool {
		key := of(c.Operation)
		return key == of(wave[0].Operation) && len(wave) < key.most
	}
}
