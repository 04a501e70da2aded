package scripts_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// releaseRepository is a Git repository that holds scripts/test-release, and a make that records its
// targets and fails the one named in $FAILS.
type releaseRepository struct {
	t          *testing.T
	dir, calls string
}

func newReleaseRepository(t *testing.T) *releaseRepository {
	testenv.NeedPrograms(t, "git")
	script, err := os.ReadFile("test-release")
	if err != nil {
		t.Fatal(err)
	}
	r := &releaseRepository{t: t, dir: t.TempDir(), calls: filepath.Join(t.TempDir(), "calls")}
	if err := os.Mkdir(filepath.Join(r.dir, "scripts"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"scripts/test-release": string(script),
		"make":                 "#!/bin/sh\necho $1$STORY >>" + r.calls + "\n[ $1 != \"$FAILS\" ]\n",
	} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("MAKE", filepath.Join(r.dir, "make"))
	t.Setenv("RELEASE_DIR", t.TempDir())
	t.Setenv("STORY", "OnlyThisTest")
	r.git("init")
	r.git("add", ".")
	r.git("commit", "--message=first")
	return r
}

func (r *releaseRepository) git(args ...string) {
	r.t.Helper()
	settings := []string{"-C", r.dir, "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"}
	if out, err := exec.Command("git", append(settings, args...)...).CombinedOutput(); err != nil {
		r.t.Fatalf("git %v: %v: %s", args, err, out)
	}
}

// run runs the script, and returns the suites that it ran, its output and whether it succeeded.
func (r *releaseRepository) run(fails string, suites ...string) (ran []string, out string, ok bool) {
	r.t.Setenv("FAILS", fails)
	os.Remove(r.calls)
	printed, err := exec.Command("bash", append([]string{filepath.Join(r.dir, "scripts/test-release")}, suites...)...).CombinedOutput()
	calls, _ := os.ReadFile(r.calls)
	return strings.Fields(string(calls)), string(printed), err == nil
}

// A suite fails and the others still run. The next run repeats only that suite, and a new commit
// repeats whatever is asked for.
func TestRelease_ContinuesAfterAFailureAndResumes(t *testing.T) {
	r := newReleaseRepository(t)
	ran, out, ok := r.run("test-race")
	if ok || !regexp.MustCompile(`(?m)^test-race +FAIL +0:00:\d\d +[0-9a-f]{8}$`).MatchString(out) {
		t.Errorf("the failure is not reported:\n%s", out)
	}
	makefile, err := os.ReadFile("../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	notSuites := []string{"test-operations", "help", "run", "build", "ui", "deps", "deb", "installer", "release", "lint", "clean", "bench", "bench-parts", "fuzz",
		"test-all", "test-release", "test-unit"}
	for _, target := range regexp.MustCompile(`(?m)^([a-z0-9-]+):.*## `).FindAllStringSubmatch(string(makefile), -1) {
		if slices.Contains(ran, target[1]) == slices.Contains(notSuites, target[1]) {
			t.Errorf("the target %s belongs either in scripts/test-release or in notSuites", target[1])
		}
	}
	if ran, out, ok = r.run(""); !ok || !slices.Equal(ran, []string{"test-race"}) {
		t.Errorf("the second run ran %v:\n%s", ran, out)
	}
	r.git("commit", "--allow-empty", "--message=second")
	if ran, out, ok = r.run("", "sim"); !ok || !slices.Equal(ran, []string{"sim"}) {
		t.Errorf("the run on a new commit ran %v:\n%s", ran, out)
	}
}
