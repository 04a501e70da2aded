package install

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

var debian = flag.String("debian", "debian13", "release of Debian in which the README's commands run")

const (
	guestReady = "KILONOVA-GUEST READY"
	// waitsForUser is what "make run" prints when its cloud is up.
	waitsForUser = "Ctrl-C removes everything."
)

// A new user has a minimal Debian with make, and a clone. The README's first two commands install all
// that they need: the first boots guests and ends at Ctrl-C, and the second passes.
func TestReadme_WorksOnAMinimalDebian(t *testing.T) {
	testenv.OnlyLong(t)
	testenv.NeedRoot(t)
	demo, gate := firstCommands(t)
	// An interrupted test must still remove the system, which takes gigabytes. So must one that hangs.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	if end, ok := t.Deadline(); ok {
		ctx, stop = context.WithDeadline(ctx, end.Add(-3*time.Minute))
		defer stop()
	}
	must(t, os.MkdirAll(lab.CacheDir(), 0o755))
	dir, err := os.MkdirTemp(lab.CacheDir(), "minimal-")
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(lab.Sweep(), os.RemoveAll(dir))) })

	if !t.Run("run", func(t *testing.T) {
		// Make ends by the signal, so its exit status says nothing.
		out, err := typeIn(ctx, t, dir, demo)
		if !strings.Contains(out, guestReady) || !strings.Contains(out, waitsForUser) {
			t.Fatalf("%q ended before its guests were up: %v", demo, err)
		}
		if left, err := lab.StillLeft(); err != nil || len(left) > 0 {
			t.Errorf("Ctrl-C left %v behind: %v", left, err)
		}
	}) {
		return
	}
	t.Run("test", func(t *testing.T) {
		if _, err := typeIn(ctx, t, dir, gate); err != nil {
			t.Errorf("%q: %v", gate, err)
		}
	})
}

// The gate notices a README from which the release check could not take its commands.
func TestReadme_BeginsWithRunAndTest(t *testing.T) {
	if demo, gate := firstCommands(t); demo != "make run" || gate != "make test" {
		t.Errorf(`the README begins with %q and %q, and the release check expects "make run" and "make test"`, demo, gate)
	}
}

// firstCommands returns the first two lines of the README's first code block, without their comments.
func firstCommands(t *testing.T) (first, second string) {
	t.Helper()
	text, err := os.ReadFile("../../README.md")
	must(t, err)
	lines := regexp.MustCompile("\n```.*\n([^#\n]+).*\n([^#\n]+)").FindStringSubmatch(string(text))
	if lines == nil {
		t.Fatal("the README has no code block with two commands")
	}
	return strings.TrimSpace(lines[1]), strings.TrimSpace(lines[2])
}

// typeIn runs a command in the clone of the minimal Debian in dir, and returns its output. As a user at
// a terminal would, it sends Ctrl-C when the command waits for that, or when ctx ends.
func typeIn(ctx context.Context, t *testing.T, dir, command string) (string, error) {
	t.Helper()
	checkout, err := filepath.Abs("../..")
	must(t, err)
	cmd := exec.CommandContext(ctx, "scripts/hosts", "--minimal", dir, *debian, "sh", "-c", "exec "+command)
	cmd.Dir, cmd.WaitDelay = checkout, time.Minute
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	pipe, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout
	must(t, cmd.Start())
	var out strings.Builder
	for lines := bufio.NewReader(pipe); err == nil; {
		var line string
		line, err = lines.ReadString('\n')
		out.WriteString(line)
		_, _ = t.Output().Write([]byte(line))
		if strings.Contains(line, waitsForUser) {
			must(t, cmd.Cancel())
		}
	}
	return out.String(), cmd.Wait()
}
