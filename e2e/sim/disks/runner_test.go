package disks

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

var (
	jobs       = flag.Int("jobs", runtime.NumCPU(), "number of runs at a time")
	workerPath = flag.String("worker", "", "use this worker instead of building one")
	tracePath  = flag.String("trace", "", "write the steps and the nodes' logs to this file")
)

// hangTimeout ends a run in which virtual time cannot advance, because something never blocks.
const hangTimeout = 10 * time.Minute

// A runner starts workers.
type runner struct {
	program string
	env     []string
	sites   bool // its runs have two sites
}

var (
	buildDir    string // TestMain removes it
	buildWorker = sync.OnceValues(func() (string, error) { return build("worker") })
)

func TestMain(m *testing.M) {
	var err error
	if buildDir, err = os.MkdirTemp("", "kilonova-sim-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(buildDir)
	m.Run()
}

// build compiles the worker with the Go runtime's virtual clock, which jumps to the next timer
// whenever all goroutines wait.
func build(name string, flags ...string) (string, error) {
	program := filepath.Join(buildDir, name)
	cmd := exec.Command("go", slices.Concat([]string{"build", "-trimpath", "-buildvcs=false", "-tags=faketime", "-ldflags=-s", "-o", program}, flags, []string{"./worker"})...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the worker: %w\n%s", err, out)
	}
	return program, nil
}

func newRunner(t *testing.T) runner {
	t.Helper()
	testenv.Slow(t)
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "qemu-img")
	if *workerPath != "" {
		return runner{program: *workerPath}
	}
	program, err := buildWorker()
	if err != nil {
		t.Fatal(err)
	}
	return runner{program: program}
}

// withoutHeaders removes what the virtual clock puts before each write to standard error: a marker,
// and then 12 bytes with the time and the length.
func withoutHeaders(stderr string) string {
	writes := strings.Split(stderr, "\x00\x00PB")
	for i, write := range writes[1:] {
		writes[i+1] = write[min(12, len(write)):]
	}
	return strings.Join(writes, "")
}

// run makes one run in a process with its own mounts, network and process IDs.
func (r runner) run(j job) (res result) {
	j.Trace, j.Sites = *tracePath != "", r.sites
	j.Parent, _ = os.Readlink("/proc/self/ns/mnt") // The worker refuses to run without it.
	input, _ := json.Marshal(j)
	ctx, cancel := context.WithTimeout(context.Background(), hangTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, r.program)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &stderr
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + scratchDir, "GOMAXPROCS=1", "GOGC=400"}, r.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }, time.Minute
	output, err := runWithFiles(cmd)
	lines := parseScript(string(output)) // The steps, and then the result.
	if err == nil {
		err = json.Unmarshal(output[bytes.LastIndex(output, []byte(`{"Seed"`)):], &res)
	}
	if err != nil {
		text := withoutHeaders(stderr.String())
		return result{Seed: j.Seed, Script: lines, Broken: &violation{checkCrash, fmt.Sprintf("%v\n%.6000s", err, text)}}
	}
	return res
}

// runWithFiles gives the worker its result and trace files, and returns the result.
func runWithFiles(cmd *exec.Cmd) ([]byte, error) {
	out, err := os.CreateTemp(buildDir, "result")
	if err != nil {
		return nil, err
	}
	defer os.Remove(out.Name())
	defer out.Close()
	cmd.ExtraFiles = []*os.File{out}
	if *tracePath != "" {
		trace, err := os.Create(*tracePath)
		if err != nil {
			return nil, err
		}
		defer trace.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, trace)
	}
	runErr := runAndWatchSyncs(cmd)
	output, err := os.ReadFile(out.Name())
	return output, errors.Join(runErr, err)
}

// runSeeds runs the seeds from first on, several at a time, for as long as next agrees. It passes
// one result at a time to done, and returns what they have reached.
func (r runner) runSeeds(first uint64, next func(started int) bool, done func(result)) *coverage {
	reached := newCoverage()
	var mu sync.Mutex
	var all sync.WaitGroup
	started := 0
	for range *jobs {
		all.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for next(started) {
				j := job{Seed: first + uint64(started)}
				if reached.runs > 0 {
					j.Unmet, _, _ = reached.missing(allActions())
				}
				started++
				mu.Unlock()
				res := r.run(j)
				mu.Lock()
				reached.add(res)
				done(res)
			}
		})
	}
	all.Wait()
	return reached
}

// shrink returns a failure of the same check with fewer steps. Goroutines are not scheduled alike in
// every run, so it returns false if the script does not fail again.
func (r runner) shrink(failed result) (result, bool) {
	fails := func(script []string) bool {
		res := r.run(job{Seed: failed.Seed, Script: append([]string{}, script...)})
		if res.Broken == nil || res.Broken.Check != failed.Broken.Check {
			return false
		}
		failed = res
		return true
	}
	for range 2 {
		if fails(failed.Script) {
			minimize(failed.Script, fails)
			return failed, true
		}
	}
	return failed, false
}

// minimize removes ever smaller pieces of a script for as long as it fails.
func minimize(script []string, fails func([]string) bool) []string {
	for size := max(1, len(script)/4); ; size = (size + 1) / 2 {
		for end := len(script); end > 0; end -= size {
			if shorter := slices.Concat(script[:max(0, end-size)], script[end:]); fails(shorter) {
				script = shorter
			}
		}
		if size == 1 {
			return script
		}
	}
}

// parseScript returns the steps of a file, without comments and empty lines.
func parseScript(text string) []string {
	steps := []string{}
	for line := range strings.Lines(text) {
		if line = strings.Join(strings.Fields(line), " "); line != "" && !strings.HasPrefix(line, "#") {
			steps = append(steps, line)
		}
	}
	return steps
}

// formatScript returns a failure as a file for testdata/scripts.
func formatScript(r result) string {
	what, _, _ := strings.Cut(r.Broken.Error(), "\n")
	return fmt.Sprintf("# Seed %d: %s\n%s\n", r.Seed, what, strings.Join(r.Script, "\n"))
}
