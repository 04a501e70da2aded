package disks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// knownFault finds the failure with which a script of a fault that is not fixed yet must end.
var knownFault = regexp.MustCompile(`(?m)^# Fails with: (.+)$`)

func newSiteRunner(t *testing.T) runner {
	t.Helper()
	r := newRunner(t)
	r.sites = true
	return r
}

// Two sites switch, fail back, activate by mistake and step back in time. Neither loses a flushed write.
func TestSiteScripts(t *testing.T) { replaySites(t, "testdata/sites/scripts") }

// Each script shows a fault of the product, and must fail in exactly the way that it names.
func TestSiteKnownFaults(t *testing.T) { replaySites(t, "testdata/sites/known-faults") }

func replaySites(t *testing.T, dir string) {
	r := newSiteRunner(t)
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
			switch {
			case want != nil && res.Broken == nil:
				t.Error("it passes: remove its line \"Fails with\", and move it to testdata/sites/scripts")
			case want != nil && regexp.MustCompile("(?s)"+string(want[1])).MatchString(res.Broken.Error()):
				t.Log(res.Broken)
			case res.Broken != nil:
				t.Errorf("%v\nagain: go test ./e2e/sim/disks -run SiteScripts -args -script %s -trace /tmp/trace", res.Broken, path)
			case res.Flushes == 0:
				t.Error("no guest has flushed a write")
			}
		})
	}
}

// Random commands at two sites, with the link, a target or the power cut, destroy no write that nobody gave up.
func TestSiteSeeds(t *testing.T) {
	if *seeds == 0 && *duration == 0 {
		t.Skip("it needs -seeds or -for")
	}
	r, began := newSiteRunner(t), time.Now()
	var failures []result
	reached := r.runSeeds(*firstSeed, func(started int) bool { return started < *seeds || time.Since(began) < *duration }, func(res result) {
		if res.Broken != nil {
			t.Errorf("seed %d: %v\nits steps are in %s", res.Seed, res.Broken, save(t, os.TempDir(), res))
			failures = append(failures, res)
		}
	})
	t.Logf("%d runs, %d steps, %d flushes, %v of virtual time", reached.runs, reached.steps, reached.flushes, reached.virtual.Round(time.Minute))
	for _, res := range failures[:min(len(failures), *maxShrinks)] {
		if short, again := r.shrink(res); again {
			t.Logf("%s\n%s", save(t, os.TempDir(), short), formatScript(short))
		} else {
			t.Logf("the script of seed %d did not fail again", res.Seed)
		}
	}
}
