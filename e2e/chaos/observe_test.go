package chaos

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// The planted mistake is an Apply that goes through a map: two replicas apply the same entry and have different states.
func TestCompare_FindsReplicasThatDiverge(t *testing.T) {
	cluster := &testCluster{findings: findings{known: map[string]bool{}}, history: newHistory(nil)}
	digests := map[uint64]digest{}
	cluster.compare(digests, "node1", &clusterapi.State{Index: 7, Hash: "a"})
	cluster.compare(digests, "node2", &clusterapi.State{Index: 8, Hash: "b"})
	cluster.compare(digests, "node3", &clusterapi.State{Index: 7, Hash: "a"})
	if found := cluster.found(); len(found) > 0 {
		t.Fatal(found)
	}
	for range 2 {
		cluster.compare(digests, "node3", &clusterapi.State{Index: 8, Hash: "c", Violations: []string{"allocations: 3 entries"}})
	}
	found := strings.Join(cluster.found(), "\n")
	if len(cluster.found()) != 2 || !strings.Contains(found, "node2 and node3 have different states at index 8") || !strings.Contains(found, "contradicts itself") {
		t.Error(found)
	}
}

// A node that is promised more than it has is found, whatever it is short of.
func TestBeyond_FindsWhatIsPromisedTwice(t *testing.T) {
	limit := audit.Capacity{VCPUs: 2, MemoryMiB: 2, DiskGiB: 2}
	for _, r := range []audit.Capacity{{VCPUs: 3}, {MemoryMiB: 3}, {DiskGiB: 3}} {
		if !r.Beyond(limit) {
			t.Errorf("%+v is not beyond %+v", r, limit)
		}
	}
	if limit.Beyond(limit) {
		t.Error("what fits does not fit")
	}
}

// An instance has one QEMU, or two on two hosts while it moves.
func TestDoubled_FindsWhatRunsTwice(t *testing.T) {
	at := func(host string, incoming bool) lab.QEMU { return lab.QEMU{Host: host, UUID: "i1", Incoming: incoming} }
	for name, tc := range map[string]struct {
		all        []lab.QEMU
		violations int
	}{
		"one":                            {[]lab.QEMU{at("n1", false), {Host: "n1", UUID: "i2"}}, 0},
		"it moves":                       {[]lab.QEMU{at("n1", false), at("n2", true)}, 0},
		"it moves back":                  {[]lab.QEMU{at("n1", true), at("n2", true)}, 0},
		"on two hosts":                   {[]lab.QEMU{at("n1", false), at("n2", false)}, 1},
		"twice on one host":              {[]lab.QEMU{at("n1", false), at("n1", false)}, 1},
		"twice on one host, a move, too": {[]lab.QEMU{at("n1", false), at("n1", true)}, 1},
		"on three hosts":                 {[]lab.QEMU{at("n1", false), at("n2", true), at("n3", true)}, 1},
	} {
		if got := doubled(tc.all); len(got) != tc.violations {
			t.Errorf("%s: %q", name, got)
		}
	}
}
