package disks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func newSiteRunner(t *testing.T) runner {
	t.Helper()
	r := newRunner(t)
	r.sites = true
	return r
}

// Two sites switch, fail back, activate by mistake and step back in time. Neither loses a flushed write.
func TestSiteScripts(t *testing.T) {
	r := newSiteRunner(t)
	t.Parallel()
	paths, _ := filepath.Glob("testdata/sites/scripts/*.txt")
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
			switch res := r.run(job{Script: parseScript(string(text))}); {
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
