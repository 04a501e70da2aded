package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// spot is an instance on a host.
type spot struct{ host, id string }

// strays lists where hosts do not have the QEMUs that they should: a server that is on has one, on its host, and nobody else has any. What else hosts have of servers the account tells.
func strays(servers []audit.Server, qemus []lab.QEMU) []string {
	var all []string
	count := map[spot]int{}
	for _, q := range qemus {
		count[spot{q.Host, q.UUID}]++
		if q.Frozen {
			all = append(all, fmt.Sprintf("%s keeps %s frozen", q.Host, q.UUID))
		}
	}
	for _, s := range servers {
		at, want := spot{s.Host, s.ID}, 0
		if slices.Contains([]string{"ACTIVE", "PAUSED", "RESCUE"}, s.Status) {
			want = 1
		}
		if count[at] != want && s.Status != "ERROR" {
			all = append(all, fmt.Sprintf("server %s (%s) is %s, and has %d QEMUs on %q", s.Name, s.ID, s.Status, count[at], s.Host))
		}
		delete(count, at)
	}
	for _, at := range slices.SortedFunc(maps.Keys(count), func(a, b spot) int { return cmp.Or(cmp.Compare(a.host, b.host), cmp.Compare(a.id, b.id)) }) {
		all = append(all, fmt.Sprintf("%s has %d QEMUs of %s, which should not be there", at.host, count[at], at.id))
	}
	return all
}
