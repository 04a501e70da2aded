package crash

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/reconcile"
)

var (
	whole    = flag.Bool("whole", false, "run all cases instead of a representative subset")
	only     = flag.String("only", "", "run only the cases whose printed names match this regular expression")
	subset   = flag.String("operations", "", "run only the operations whose names match this regular expression, also in the dry run")
	loopback = flag.String("loopback", "", "first three octets of the nodes' addresses, for one cluster (default: free subnets)")
	seed     = flag.Uint64("seed", crashpoint.DefaultSeed(), "seed that selects the cases and groups them into waves; KILONOVA_SEED sets the default")
	sample   = flag.Duration("sample", 0, "draw operations and cases from the seed, and start no wave after this time")
	clusters = flag.Int("clusters", 1, "how many clusters share the waves")
)

// unmet are places that no operation comes by, each with its reason.
var unmet = map[string]string{
	"operate/landing/before-arrival": "only a migration that failed asks what became of its guest; it is come by when other trials get a fault",
	"volumes/upload-volume/before":   "making an image of a volume is a single step of a volume's life, not of an instance's",
	"volumes/upload-volume/after":    "as before it",
}

// unreachable are the cases that an operation reaches only with a certain timing. They are tried like
// all others, but a miss does not fail the test.
var unreachable = []crashpoint.Unreachable{
	{Pattern: ` [2-4]\*(reconcile/report/|propose/committed)`, Reason: "a node merges reports that wait together, so their number varies"},
	{Pattern: ` [2-4]\*reconcile/(build|refresh)/before`, Reason: "the action is repeated only if it begins before a volume's file is ready"},
	{Pattern: `^live-migrate.*reconcile/remove/\w+ at home`, Reason: "a migration takes its domain along, so the source rarely still sees one to remove"},
}

// sampledOperations is how many operations a sample draws. A dry run of all would use up its time.
const sampledOperations = 12

// Whoever carries out an operation of an instance dies at a place on the way, or the leader does, or something fails there: at every place that the
// operations come by, which is found out by letting them go well first. Each is finished or undone, the guest ran at most once at every
// moment, and nothing is lost or left over.
func TestCrash(t *testing.T) {
	binary, began := testenv.Binary(t), time.Now()
	t.Logf("KILONOVA_SEED=%d", *seed)
	if *clusters < 1 || *clusters > 1 && *loopback != "" {
		t.Fatal("-clusters must be at least 1, and exactly 1 with -loopback")
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	dir, err := os.MkdirTemp("", "kn-c") // It is short because the sockets of replicas are below it.
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if t.Failed() {
			t.Log("the nodes' logs are in", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	}()
	var score tally
	var runners []*runner
	for i := range *clusters {
		r, err := newRunner(ctx, binary, filepath.Join(dir, strconv.Itoa(i+1)), *loopback)
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			r.cluster.close()
			if violations := score.violations[r.cluster]; len(violations) > 0 {
				t.Logf("cluster %d: %s", i+1, r.cluster.describe(violations))
			}
		}()
		runners = append(runners, r)
	}
	r := runners[0]
	heard := dryRun(ctx, t, r, &score)
	if t.Failed() {
		return
	}
	score = tally{} // without the dry run
	cases := crashpoint.Matching(allCases(heard), *only)
	schedule := &crashpoint.Schedule{Joins: sameKey(r.waveKey), Unreachable: unreachable}
	if *sample > 0 {
		schedule.Deadline = began.Add(*sample)
	} else if *only == "" && !*whole {
		cases = representative(cases, *seed)
	}
	schedule.Add(crashpoint.Shuffled(cases, *seed))
	runWaves(ctx, t, runners, schedule, &score)
	summary, err := schedule.Result()
	t.Logf("%d trials, %d rolled back: %s", score.trials, score.undone, summary)
	if err != nil {
		score.fail(t, r, violation{err.Error(), ""})
	}
}

// runWaves runs a schedule. Each runner has a cluster of its own.
func runWaves(ctx context.Context, t *testing.T, runners []*runner, schedule *crashpoint.Schedule, score *tally) {
	var mu sync.Mutex // guards score
	var running sync.WaitGroup
	for _, r := range runners {
		running.Go(func() {
			for cases, name := schedule.Next(); cases != nil; cases, name = schedule.Next() {
				start := time.Now()
				w := r.newWave(cases)
				w.run(ctx)
				mu.Lock()
				report(t, w, score)
				mu.Unlock()
				for _, p := range w.trials {
					if p.struck || len(p.violations)+len(w.violations) == 0 { // A failure is not repeated.
						schedule.Record(p.crashCase, p.struck)
					}
				}
				t.Logf("%s: %d trials in %s", name, len(w.trials), time.Since(start).Round(time.Second/10))
			}
		})
	}
	running.Wait()
}

// tally counts how trials ended, and keeps what went wrong.
type tally struct {
	trials, undone int
	violations     map[*testCluster][]violation
}

func (s *tally) fail(t *testing.T, r *runner, f violation) {
	t.Helper()
	if s.violations == nil {
		s.violations = map[*testCluster][]violation{}
	}
	s.violations[r.cluster] = append(s.violations[r.cluster], f)
	t.Error(f.text)
}

func report(t *testing.T, w *wave, score *tally) {
	t.Helper()
	for _, p := range w.trials {
		score.trials++
		if p.undone != "" {
			score.undone++
			t.Logf("undone: %s: %s", p.crashCase, p.undone)
		}
		if !p.struck && len(p.violations) == 0 {
			t.Logf("not reached: %s", p.crashCase)
		}
		for _, f := range p.violations {
			score.fail(t, w.runner, violation{fmt.Sprintf("%s (server %s, %s): %s", p.crashCase, p.id, p.name, f), p.id})
		}
	}
	for _, f := range w.violations {
		score.fail(t, w.runner, violation{f, ""})
	}
}

// dryRun runs every operation without a fault and returns the crash points that they reached.
func dryRun(ctx context.Context, t *testing.T, r *runner, score *tally) []crashpoint.Case {
	t.Helper()
	var heard, cases []crashpoint.Case
	for _, d := range operations() {
		cases = append(cases, crashpoint.Case{Operation: d.name})
	}
	cases = crashpoint.Shuffled(crashpoint.Matching(cases, *subset), *seed)
	if *sample > 0 {
		cases = cases[:min(len(cases), sampledOperations)]
	}
	met := map[string]bool{}
	for _, some := range crashpoint.Waves(cases, sameKey(r.waveKey)) {
		w := r.newWave(some)
		w.run(ctx)
		report(t, w, score)
		for _, p := range w.trials {
			for _, c := range w.heard(p) {
				heard = append(heard, c)
				met[c.Point] = true
			}
		}
	}
	for _, point := range slices.Concat(operate.Points(), reconcile.Points(), node.Points()) {
		if *subset == "" && *sample == 0 && met[point] != (unmet[point] == "") {
			score.fail(t, r, violation{fmt.Sprintf("%s: come by is %t, and the list of places that nothing comes by says otherwise", point, met[point]), ""})
		}
	}
	return heard
}
