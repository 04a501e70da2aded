package disks

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	seeds      = flag.Int("seeds", 0, "run this many seeds")
	duration   = flag.Duration("for", 0, "run seeds for this long")
	firstSeed  = flag.Uint64("first-seed", 1, "first seed")
	maxShrinks = flag.Int("shrink", 3, "number of failures to shrink")
	scriptPath = flag.String("script", "", "replay this script instead of those in testdata/scripts")
	verbose    = flag.Bool("all-pairs", false, "list every pair that was not reached")
)

// Random operations and faults lose no flushed write, run no guest twice, and leave no dead end. The script of
// each failure is shrunk and saved, which makes it a test.
func TestSeeds(t *testing.T) {
	if *seeds == 0 && *duration == 0 {
		t.Skip("it needs -seeds or -for: run make sim")
	}
	r, began := newRunner(t), time.Now()
	var failures []result
	reached := r.runSeeds(*firstSeed, func(started int) bool { return started < *seeds || time.Since(began) < *duration }, func(res result) {
		if res.Broken != nil {
			t.Errorf("seed %d: %v\nits steps are in %s", res.Seed, res.Broken, save(t, os.TempDir(), res))
			failures = append(failures, res)
		}
	})
	t.Log(reached)
	for _, res := range failures[:min(len(failures), *maxShrinks)] {
		if short, again := r.shrink(res); again {
			t.Logf("%s\n%s", save(t, "testdata/scripts", short), formatScript(short))
		} else {
			t.Logf("the script of seed %d did not fail again", res.Seed)
		}
	}
}

func save(t *testing.T, dir string, r result) string {
	path := filepath.Join(dir, fmt.Sprintf("seed-%d.txt", r.Seed))
	if err := os.WriteFile(path, []byte(formatScript(r)), 0o644); err != nil {
		t.Error(err)
	}
	return path
}

// Each script once lost data, ran a guest twice or ended in a dead end, or reaches what the others do not. Those
// named random are the steps of fixed seeds. A seed itself takes other steps when goroutines run in another order.
func TestScripts(t *testing.T) { replay(t, "testdata/scripts") }

// mustCount finds what a script is meant to reach.
var mustCount = regexp.MustCompile(`(?m)^# Counts: (.+)$`)

func replay(t *testing.T, dir string) {
	r := newRunner(t)
	t.Parallel()
	paths, _ := filepath.Glob(dir + "/*.txt")
	if *scriptPath != "" {
		paths = []string{*scriptPath}
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			res, want := r.run(job{Script: parseScript(string(text))}), knownFault.FindSubmatch(text)
			if res.Broken != nil && *scriptPath != "" && *tracePath == "" && *maxShrinks > 0 {
				res, _ = r.shrink(res)
				t.Log(formatScript(res))
			}
			switch {
			case want != nil && res.Broken == nil:
				t.Error("it passes: remove its line \"Fails with\"")
			case want != nil && regexp.MustCompile("(?s)"+string(want[1])).MatchString(res.Broken.Error()):
				t.Log(res.Broken)
			case res.Broken != nil:
				t.Fatalf("%v\nagain: go test ./e2e/sim/disks -run '^TestScripts' -args -script %s -trace /tmp/trace", res.Broken, path)
			case res.Flushes == 0:
				t.Error("no guest has flushed a write")
			}
			for _, count := range mustCount.FindAllStringSubmatch(string(text), -1) {
				if res.Counts[count[1]] == 0 {
					t.Errorf("the run has no %s, only %v", count[1], res.Counts)
				}
			}
		})
	}
}

// coverage adds up what runs have reached.
type coverage struct {
	runs, steps, flushes int
	virtual              time.Duration
	effects, commands    map[string]bool
	pairs                map[[2]string]bool
	counts, countedRuns  map[string]int
}

func newCoverage() *coverage {
	return &coverage{
		effects: map[string]bool{}, commands: map[string]bool{}, pairs: map[[2]string]bool{},
		counts: map[string]int{}, countedRuns: map[string]int{},
	}
}

func (c *coverage) add(r result) {
	c.runs, c.steps, c.flushes, c.virtual = c.runs+1, c.steps+len(r.Script), c.flushes+r.Flushes, c.virtual+r.Virtual
	for name, tookEffect := range r.Effects {
		c.effects[name] = c.effects[name] || tookEffect
	}
	for name, n := range r.Counts {
		c.counts[name] += n
		c.countedRuns[name]++
	}
	for _, kind := range r.Commands {
		c.commands[kind] = true
	}
	for _, p := range r.Pairs {
		c.pairs[p] = true
	}
}

// missing returns, for each operation, the other actions that it has not met, and the number of possible pairs.
func (c *coverage) missing(others []*action) (unmet map[string][]string, missed, possible int) {
	unmet = map[string][]string{}
	for _, a := range operations() {
		for _, b := range others {
			if b.isRepair() || b.isStatus() || !b.isFault() && a.name() >= b.name() {
				continue
			}
			if possible++; !c.pairs[[2]string{min(a.name(), b.name()), max(a.name(), b.name())}] {
				unmet[a.name()], unmet[b.name()] = append(unmet[a.name()], b.name()), append(unmet[b.name()], a.name())
				missed++
			}
		}
	}
	return unmet, missed, possible
}

func (c *coverage) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "%d runs, %d steps, %d flushes, %v of virtual time\n", c.runs, c.steps, c.flushes, c.virtual.Round(time.Minute))
	for _, name := range slices.Sorted(maps.Keys(c.counts)) {
		fmt.Fprintf(&s, "%s: %d in %d runs\n", name, c.counts[name], c.countedRuns[name])
	}
	for _, a := range allActions() {
		if !c.effects[a.name()] {
			fmt.Fprintf(&s, "never took effect: %s\n", a.name())
		} else if kinds := slices.DeleteFunc(strings.Fields(a.causes), func(k string) bool { return c.commands[k] }); len(kinds) > 0 {
			fmt.Fprintf(&s, "never caused %v: %s\n", kinds, a.name())
		}
	}
	for i, others := range [][]*action{faults(), operations()} {
		unmet, missed, possible := c.missing(others)
		fmt.Fprintf(&s, "pairs of an operation and %s: %d of %d (%.1f %%)\n", []string{"a fault", "another operation"}[i],
			possible-missed, possible, 100*float64(possible-missed)/float64(possible))
		names := slices.SortedFunc(maps.Keys(unmet), func(a, b string) int { return len(unmet[b]) - len(unmet[a]) })
		for rank, name := range names {
			switch {
			case *verbose || rank < 12 && len(unmet[name]) <= 3:
				fmt.Fprintf(&s, "  %s never met: %s\n", name, strings.Join(unmet[name], "; "))
			case rank < 12:
				fmt.Fprintf(&s, "  %s never met %d others; -all-pairs lists them\n", name, len(unmet[name]))
			}
		}
	}
	return s.String()
}

// knownFault finds the failure with which a script of a fault that is not fixed yet must end.
var knownFault = regexp.MustCompile(`(?m)^# Fails with: (.+)$`)
