package crash

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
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
	seed     = flag.Uint64("seed", 1, "seed that selects the subset and groups the cases into waves")
	clusters = flag.Int("clusters", 1, "how many clusters share the waves")
)

// unmet are places that no operation comes by, each with its reason.
var unmet = map[string]string{
	"operate/landing/before-arrival": "only a migration that failed asks what became of its guest; it is come by when other trials get a fault",
	"volumes/upload-volume/before":   "making an image of a volume is a single step of a volume's life, not of an instance's",
	"volumes/upload-volume/after":    "as before it",
	"volumes/retype-volume/before":   "a retype is a single step of a volume's life, not of an instance's",
	"volumes/retype-volume/after":    "as before it",
	"volumes/take-snapshot/before":   "a snapshot moves by itself in a drain, not in an operation of an instance",
	"volumes/take-snapshot/after":    "as before it",
}

// Whoever carries out an operation of an instance dies at a place on the way, or the leader does, or something fails there: at every place that the
// operations come by, which is found out by letting them go well first. Each is finished or undone, the guest ran at most once at every
// moment, and nothing is lost or left over.
func TestCrash(t *testing.T) {
	binary := testenv.Binary(t)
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
	all := allCases(heard)
	part := all
	switch {
	case *only != "":
		chosen := regexp.MustCompile(*only)
		part = slices.DeleteFunc(slices.Clone(all), func(c crashpoint.Case) bool { return !chosen.MatchString(c.String()) })
	case !*whole:
		part = representative(all, *seed)
	}
	s := suite{runners: runners, tally: &score, struck: map[crashpoint.Case]bool{}, tried: map[crashpoint.Case]bool{}}
	missed := s.runWaves(ctx, t, waves(part, waveSize, *seed, r.waveKey))
	for try := range uint64(maxRetries) {
		if len(missed) > 0 {
			missed = s.runWaves(ctx, t, waves(instead(missed, all, s.tried, *seed+try), fewer, *seed, r.waveKey))
		}
	}
	for _, c := range missed {
		score.fail(t, r, violation{fmt.Sprintf("%s: neither this case nor another of its kind was reached, although the dry run reached it", c), ""})
	}
	t.Logf("%d trials: %d faults injected, %d rolled back, %d crash points not reached", score.trials, score.struck, score.undone, score.missed)
}

// maxRetries is how often another case of the same kind is tried when no case of a kind was
// reached. A fault meant for another trial may end an operation early, and not every run reaches
// every crash point.
const maxRetries = 3

// suite is the state of a whole test run.
type suite struct {
	runners []*runner // each has a cluster of its own
	tally   *tally
	struck  map[crashpoint.Case]bool // kinds
	tried   map[crashpoint.Case]bool
}

// runWaves runs the groups, and returns one case of each kind that has not been reached yet.
func (s *suite) runWaves(ctx context.Context, t *testing.T, groups [][]crashpoint.Case) (missed []crashpoint.Case) {
	t.Helper()
	var mu sync.Mutex // guards missed, s and its tally
	var next atomic.Int64
	var running sync.WaitGroup
	for _, r := range s.runners {
		running.Go(func() {
			for i := int(next.Add(1)); i <= len(groups); i = int(next.Add(1)) {
				start := time.Now()
				w := r.newWave(groups[i-1])
				w.run(ctx)
				mu.Lock()
				report(t, w, s.tally)
				missed = append(missed, s.record(w)...)
				mu.Unlock()
				t.Logf("wave %d of %d: %d plays in %s", i, len(groups), len(w.trials), time.Since(start).Round(time.Second/10))
			}
		})
	}
	running.Wait()
	seen := map[crashpoint.Case]bool{}
	return slices.DeleteFunc(missed, func(c crashpoint.Case) bool {
		again := seen[kind(c)]
		seen[kind(c)] = true
		return again || s.struck[kind(c)]
	})
}

// record notes which faults a wave injected, and returns the crash points that it did not reach.
func (s *suite) record(w *wave) (missed []crashpoint.Case) {
	for _, p := range w.trials {
		s.tried[p.crashCase] = true
		switch {
		case p.struck:
			s.struck[kind(p.crashCase)] = true
		case len(p.violations) == 0 && p.crashCase.Hit == 1:
			missed = append(missed, p.crashCase)
		}
	}
	return missed
}

// tally counts how trials ended, and keeps what went wrong.
type tally struct {
	trials, struck, undone, missed int
	violations                     map[*testCluster][]violation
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
		if p.struck {
			score.struck++
		}
		if p.undone != "" {
			score.undone++
			t.Logf("undone: %s: %s", p.crashCase, p.undone)
		}
		if !p.struck && len(p.violations) == 0 {
			score.missed++
			t.Logf("not come by: %s", p.crashCase)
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
		if regexp.MustCompile(*subset).MatchString(d.name) {
			cases = append(cases, crashpoint.Case{Operation: d.name})
		}
	}
	met := map[string]bool{}
	for _, some := range waves(cases, waveSize, 0, r.waveKey) {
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
		if *subset == "" && met[point] != (unmet[point] == "") {
			score.fail(t, r, violation{fmt.Sprintf("%s: come by is %t, and the list of places that nothing comes by says otherwise", point, met[point]), ""})
		}
	}
	return heard
}
