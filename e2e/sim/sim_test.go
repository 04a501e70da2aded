package sim

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"

	"go.uber.org/goleak"
)

var (
	seeds = flag.Int("seeds", 0, "run this many seeds, and nothing else")
	trace = flag.String("trace", "", "write a trace of all events to this file")
	first = flag.Uint64("first-seed", 1, "first seed for -seeds")
	calm  = flag.Duration("calm", 24*time.Hour, "length of the nearly idle period after each seed's faults, in virtual time (with replicas at most 1h)")
	free  = flag.Bool("no-leases", false, "run without leases")
)

// With one processor the scheduler has less to choose from, so a seed repeats itself more exactly.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400)
	goleak.VerifyTestMain(m)
}

// simulate makes a run in a bubble of its own.
func simulate(t *testing.T, cfg Config) (r Report) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var err error
		if r, err = Run(t.Context(), cfg); err != nil {
			t.Fatal(err)
		}
	})
	return r
}

// hold fails the test when a promise was broken, and says how to see it again.
func hold(t *testing.T, r Report) {
	t.Helper()
	if r.Broken != nil {
		t.Errorf("%v\nagain: go test ./e2e/sim -run 'TestSim$' -args -seeds 1 -first-seed %d", r.Broken, r.Seed)
	}
}

func (r Report) String() string {
	return fmt.Sprintf("seed %d: %d nodes, %v virtual, %d rounds, %d faults, %d entries, %d acknowledgements, %d starts (%d with dedicated hardware), %d resumes, %d handovers, %d operations judged",
		r.Seed, r.Nodes, r.Virtual.Round(time.Second), r.Rounds, r.Faults, r.Entries, r.Acknowledged, r.Starts, r.Dedicated, r.Resumes, r.Handovers, r.Judged)
}

// traceFile is where a run tells what happens; nil: nobody asked.
func traceFile(t *testing.T) io.Writer {
	t.Helper()
	if *trace == "" {
		return nil
	}
	f, err := os.Create(*trace)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// A thousand machines, and as many faults as so many have. It is too large to look at all of it at each index; what clients and
// domains see is looked at as ever.
func TestSim_ThousandMachines(t *testing.T) {
	testenv.Slow(t)
	if *seeds > 0 {
		t.Skip("it takes a while: run without -seeds")
	}
	began := time.Now()
	r := simulate(t, Config{Seed: 1, Nodes: 1000, Clients: 60, Rounds: 1, Faults: 20 * time.Second})
	t.Logf("%v in %v", r, time.Since(began).Round(time.Millisecond))
	hold(t, r)
	if r.Acknowledged < 60 || r.Starts < 60 {
		t.Error("its clients brought next to nothing about")
	}
}

// A normal run simulates fixedSeeds seeds and a random one. With -short it simulates only the first
// shortSeeds, so that the result never depends on chance.
const fixedSeeds, shortSeeds = 6, 2

// shortCalm is how much calm time these have, besides their faults.
const shortCalm = time.Hour

// smallGarbage is how much garbage a small cluster may make, in per cent of the 20 MB or so that it keeps.
const smallGarbage = 1000

// config is the run of a seed.
func config(t *testing.T, seed uint64) Config {
	t.Helper()
	cfg := Config{Seed: seed, Calm: *calm, NoLeases: *free, Hardware: seed%2 == 0, Trace: traceFile(t)}
	if !cfg.Hardware && !cfg.NoLeases {
		cfg.Replicas, cfg.Upgrade = true, seed%6 == 3
		cfg.Calm = min(cfg.Calm, shortCalm) // Mirrors poll, so their idle hours are not free.
	}
	return cfg
}

// Whatever happens to a small cluster, it keeps its promises, and comes to rest when it is left alone.
func TestSim(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(smallGarbage))
	if *worker {
		work(t)
		return
	}
	list := chosen()
	began := time.Now()
	var virtual time.Duration
	rounds := 0
	heard := func(t *testing.T, p seedResult) {
		t.Helper()
		t.Logf("%v in %v", p.Report, p.Took.Round(time.Millisecond))
		hold(t, p.Report)
		virtual += p.Virtual
		rounds += p.Rounds
	}
	if *jobs > 1 {
		runSeeds(t, list, func(p seedResult) { heard(t, p) })
	} else {
		for _, seed := range list {
			t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { heard(t, runSeed(t, config(t, seed))) })
		}
	}
	t.Logf("%d seeds, %.1f virtual hours, %.0f a minute, %d rounds of faults and rest", len(list), virtual.Hours(),
		virtual.Hours()/time.Since(began).Minutes(), rounds)
}

// chosen lists the seeds that the flags ask for, or those that are run every time.
func chosen() (list []uint64) {
	if *seeds > 0 {
		for s := range uint64(*seeds) {
			list = append(list, *first+s)
		}
		return list
	}
	*calm = min(*calm, shortCalm)
	for s := range uint64(fixedSeeds) {
		list = append(list, s+1)
	}
	if testing.Short() {
		return list[:shortSeeds]
	}
	return append(list, fixedSeeds+1+rand.Uint64N(1<<32))
}
