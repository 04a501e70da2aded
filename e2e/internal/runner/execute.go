package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// localHosts stands for the machine's own system.
const localHosts = "local"

// makeVariables select parts of a suite or its hosts. They must not reach a row's make.
var makeVariables = strings.Fields("MAKEFLAGS HOSTS STORY PLACES TESTS CUES CHAOS SEEDS FIRST SEED DURATION KILONOVA_TEST_UNIT")

// command prepares a command in a process group of its own. When ctx ends, the whole group gets SIGTERM.
func command(ctx context.Context, hosts string, out io.Writer, argv ...string) *exec.Cmd {
	version, _ := os.ReadFile("/etc/debian_version")
	if own, _, _ := strings.Cut(string(version), "."); hosts != localHosts && hosts != "debian"+own {
		argv = append([]string{"scripts/hosts", hosts}, argv...)
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return slices.Contains(makeVariables, name)
	})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 2 * time.Minute
	return cmd
}

// binary is the path of the job's compiled tests.
func (j *job) binary() string {
	name := strings.ReplaceAll(j.Folder, "/", "-")
	if j.Has("race") {
		name += "-race"
	}
	path, _ := filepath.Abs(filepath.Join("bin/tests", name+".test"))
	return path
}

// prepare installs and compiles all that the jobs need, so that no test competes with that work.
func (r *runner) prepare(ctx context.Context, jobs []*job) error {
	var steps [][]string // each has the hosts, and then a command
	for _, j := range jobs {
		if j.Has("make") {
			continue
		}
		steps = append(steps, []string{localHosts, "make", "--no-print-directory", "build"})
		for dep := range strings.SplitSeq(j.Options["deps"], ",") {
			steps = append(steps, []string{j.hosts, "scripts/deps", dep})
			if dep == "ui" {
				steps = append(steps, []string{localHosts, "scripts/ui", "install"})
			}
		}
		cgo, mode := "CGO_ENABLED=0", "-tags=long"
		if j.Has("race") {
			cgo, mode = "CGO_ENABLED=1", "-race"
		}
		steps = append(steps, []string{
			localHosts, "env", cgo, "scripts/compile", "go", "test", "-c", "-trimpath", "-vet=off", "-ldflags=-w", mode, "-o", j.binary(), "./" + j.Folder,
		})
	}
	for i, step := range steps {
		if slices.ContainsFunc(steps[:i], func(done []string) bool { return slices.Equal(done, step) }) {
			continue
		}
		cmd := command(ctx, step[0], r.out, step[1:]...)
		if step[1] == "scripts/deps" { // It waits for the package manager, which must not be interrupted.
			cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, 0
		}
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w", strings.Join(step[1:], " "), err)
		}
	}
	return os.MkdirAll(r.dir, 0o755)
}

// runAll runs the jobs that have not passed: first those that need the machine alone, and then the
// others in lanes, the longest first. A failed test does not stop it.
func (r *runner) runAll(ctx context.Context, jobs []*job) error {
	jobs = slices.DeleteFunc(slices.Clone(jobs), (*job).passed)
	fmt.Fprintf(r.out, "%d of them have to run, in about %.0f minutes once compiled. The logs are in %s.\n",
		len(jobs), estimate(jobs, r.lanes).Minutes(), r.dir)
	if err := r.prepare(ctx, jobs); err != nil {
		return err
	}
	slices.SortStableFunc(jobs, func(a, b *job) int { return cmp.Compare(b.Time, a.Time) })
	var printing sync.Mutex
	began := time.Now()
	for _, alone := range []bool{true, false} {
		var group errgroup.Group
		if group.SetLimit(r.lanes); alone {
			group.SetLimit(1)
		}
		for _, j := range jobs {
			if j.Has("alone") != alone {
				continue
			}
			group.Go(func() error {
				j.postponed = r.tooLate(j, time.Since(began))
				if !j.postponed {
					if err := r.runOne(ctx, j); err != nil {
						return err
					}
				}
				printing.Lock()
				defer printing.Unlock()
				r.printProgress(j)
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// tooLate reports whether a job that starts now would end after the soak's time.
func (r *runner) tooLate(j *job, spent time.Duration) bool {
	return r.timed && spent.Truncate(time.Minute)+j.Time > r.limit()
}

// argv returns the command line of a job.
func (r *runner) argv(j *job) []string {
	seed := fmt.Sprint(j.next.Seed)
	kilonova, _ := filepath.Abs("bin/kilonova")
	// The limit ends a row that hangs. A row's first run may build guests or an earlier release.
	limit := 40*time.Minute + 3*j.Time
	argv := []string{
		"env", "-C", j.Folder, "CGO_ENABLED=0", "KILONOVA_BIN=" + kilonova, "KILONOVA_SEED=" + seed, "RAPID_SEED=" + seed,
		j.binary(), "-test.v", "-test.parallel=1", "-test.timeout=" + limit.String(),
		"-test.run=^(" + strings.Join(r.tree.testsOf(j.Row), "|") + ")$",
	}
	if j.Has("make") {
		argv = []string{"timeout", "--kill-after=2m", cmp.Or(os.Getenv("SUITE_LIMIT"), "6h"), "make", j.Options["make"]}
	}
	for _, arg := range j.Args {
		argv = append(argv, strings.ReplaceAll(arg, "$SEED", seed))
	}
	if j.Has("netns") {
		argv = append([]string{"unshare", "--net"}, argv...)
	}
	return argv
}

var (
	testPass      = regexp.MustCompile(`(?m)^--- PASS: `)
	testSkip      = regexp.MustCompile(`(?m)^--- SKIP: `)
	testFailure   = regexp.MustCompile(`(?m)^(--- FAIL|panic:|WARNING: DATA RACE)`)
	detectorCrash = regexp.MustCompile(`(?m)^ThreadSanitizer: CHECK failed`)
)

// runOne runs a job and stores its result. An interrupted job keeps its earlier result.
func (r *runner) runOne(ctx context.Context, j *job) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	log, err := os.Create(j.file + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	logged := func(line *regexp.Regexp) bool {
		text, _ := os.ReadFile(log.Name())
		return line.Match(text)
	}
	began := time.Now()
	err = command(ctx, j.hosts, log, r.argv(j)...).Run()
	if j.Has("race") && logged(detectorCrash) && !logged(testFailure) { // scripts/race has the reason.
		err = command(ctx, j.hosts, log, r.argv(j)...).Run()
	}
	if err != nil { // A test that was killed has left its lab behind.
		err = errors.Join(err, r.sweep())
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if file := r.tree.editedInput(j.Row); err == nil && file != "" {
		return fmt.Errorf("%s was edited during the run, so the rows that depend on it have no result", file)
	}
	if err == nil && (!j.Has("make") || logged(testSkip)) && !logged(testPass) {
		err = errors.New("every test of the row was skipped")
	}
	if err != nil {
		fmt.Fprintln(log, err)
	}
	return errors.Join(j.record(err != nil, began), r.proof.record(j))
}
