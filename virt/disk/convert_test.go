package disk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// recordedConversion converts a sparse file of the given size with a prlimit that only records its
// arguments, and returns them.
func recordedConversion(t *testing.T, bytes int64) string {
	t.Helper()
	dir := t.TempDir()
	script := "#!/bin/sh\necho \"$@\" >" + dir + "/args\nfor last; do :; done\n: >\"$last\"\n"
	from := filepath.Join(dir, "from")
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "prlimit"), []byte(script), 0o700), CreateRaw(from, bytes)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	if err := Convert(t.Context(), from, Raw, filepath.Join(dir, "to"), QCOW2); err != nil {
		t.Fatal(err)
	}
	args, err := os.ReadFile(filepath.Join(dir, "args"))
	if err != nil {
		t.Fatal(err)
	}
	return string(args)
}

func TestConvert_LimitsFollowTheSize(t *testing.T) {
	if got := recordedConversion(t, 1<<40); !strings.Contains(got, "--cpu=63240 ") {
		t.Errorf("1 TiB is converted with %q, want 30 minutes of CPU time and one more per GiB", got)
	}
	const bytesPerSecond = 10e6
	if got, need := CopyTime(MaxSize), MaxSize/bytesPerSecond; got.Seconds() < need {
		t.Errorf("the largest disk gets %s, and needs %.0f s at 10 MB/s", got, need)
	}
}

func TestConvert_BypassesThePageCacheWherePossible(t *testing.T) {
	got, direct := recordedConversion(t, 1<<20), DirectIO(t.TempDir())
	if strings.Contains(got, " -t none ") != direct {
		t.Errorf("direct I/O is %t, and the arguments are %q", direct, got)
	}
	if DirectIO("/proc/self") {
		t.Error("direct I/O is reported for a directory that takes no files")
	}
}

// Callers retry their own deadlines without a limit, so a run's time limit must not look like one.
func TestRun_OwnTimeLimitIsAFailure(t *testing.T) {
	short := quick
	short.wall = 20 * time.Millisecond
	_, err := runProgram(t.Context(), program{"sleep", "coreutils"}, short, "60")
	if !errors.Is(err, ErrTimeLimit) || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want only ErrTimeLimit", err)
	}
}
