package chaos

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

var (
	seed     = flag.Uint64("seed", 1, "seed of the fault schedule (0: use the current time)")
	duration = flag.Duration("duration", 10*time.Minute, "how long to inject faults")
	nodes    = flag.Int("nodes", 5, "number of hosts")
	driver   = flag.String("driver", simulated, `hypervisor driver, "sim" or "libvirt"`)
	clients  = flag.Int("clients", 8, "number of concurrent clients")
	networks = flag.Bool("networks", true, "build private networks, routers and floating IPs, and check them")
	long     = flag.Bool("long", false, "let faults last up to two minutes")
	only     = flag.String("only", "", "comma-separated faults to inject, in turn (default: all)")
	last     = flag.Duration("last", 0, "inject one fault at a time, each for this long")
	former   = flag.String("former", "", "absolute path of an earlier release, which one node runs for half of the faults")
	keep     = flag.Bool("keep", false, "keep the history and the fault log of a successful run")
)

func TestMain(m *testing.M) { harness.Main(m) }

// Five hosts get random faults of all kinds, while clients use them. Then they have a minute, and everything is as it was promised.
func TestChaos(t *testing.T) {
	testenv.OnlyLong(t)
	p := plan{seed: *seed, nodes: *nodes, driver: *driver, duration: *duration, clients: *clients, networks: *networks, long: *long, only: *only, last: *last,
		former: *former}
	for _, name := range p.chosen() {
		if !slices.Contains(faultNames(p.driver), name) {
			t.Fatalf("unknown fault %q: choose from %q", name, faultNames(p.driver))
		}
	}
	if p.seed == 0 {
		p.seed = uint64(time.Now().UnixNano())
	}
	perform(t, p)
}

// A daemon has a twentieth of a processor for a while, and then another. No node is taken for dead, so nothing is started twice.
func TestStarved_NoNodeIsTakenForDead(t *testing.T) {
	perform(t, plan{seed: 1, nodes: 5, driver: simulated, duration: 40 * time.Second, clients: 2, only: starving})
}

// The wall clock of a daemon, the leader's among them, is ten minutes ahead or behind for a while. Leases do not go by it, so no node is taken for dead.
func TestTurned_NoNodeIsTakenForDead(t *testing.T) {
	perform(t, plan{seed: 1, nodes: 5, driver: simulated, duration: 40 * time.Second, clients: 2, only: turning})
}

// Guests that count on their disks, some of them volumes in a shared directory and some with a copy on another node, are on three hosts with real libvirts and QEMUs, which get faults
// together with the nodes. No guest misses what it has written, or runs beside itself.
func TestGuests_MissNothingAndRunOnce(t *testing.T) {
	perform(t, plan{seed: 2, nodes: 3, driver: "libvirt", duration: 100 * time.Second, clients: 2})
}

// perform runs a plan and reports the result.
func perform(t *testing.T, p plan) {
	t.Helper()
	binary := testenv.Binary(t)
	testenv.NeedRoot(t)
	dir, err := os.MkdirTemp("", "kilonova-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("seed %d, in %s", p.seed, dir)
	began := time.Now()
	r, err := runPlan(t.Context(), p, binary, dir)
	if err != nil {
		t.Error(err)
	}
	for _, f := range r.violations {
		t.Error(f)
	}
	var said strings.Builder
	r.write(&said)
	t.Logf("%sin %s", said.String(), time.Since(began).Round(time.Second))
	switch {
	case t.Failed():
		t.Logf("the history, the nemesis's log, and the hosts' logs and states are in %s; play it again with\n  %s", dir, p.again())
	case *keep:
		t.Log("the history and the nemesis's log are in", dir)
	default:
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	}
}
