package san

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

var packageOf = map[string]string{
	"lvm": "lvm2", "multipath": "multipath-tools", "multipathd": "multipath-tools",
	"iscsiadm": "open-iscsi", "sg_persist": "sg3-utils", "wipefs": "util-linux",
}

// Guard is a file that stays locked until its opener and every program that was given it have ended. So
// a restarted daemon can tell whether a command of its predecessor may still reach the LUN.
type Guard struct{ file *os.File }

// errGuarded means that an earlier command is still running.
var errGuarded = errors.New("an earlier command on the LUN has not ended")

// OpenGuard fails with errGuarded instead of waiting.
func OpenGuard(path string) (Guard, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return Guard{}, err
	}
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return Guard{}, errors.Join(errGuarded, f.Close())
	}
	return Guard{f}, nil
}

// Close leaves the lock to the programs that still run.
func (g Guard) Close() { _ = g.file.Close() }

// failure is the error of a program that ran.
type failure struct {
	program, output string
	status          int
}

func (f *failure) Error() string {
	return fmt.Sprintf("%s ended with status %d: %s", f.program, f.status, f.output)
}

func statusOf(err error) int {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.status
	}
	return 0
}

// ErrNotInstalled means that the host lacks a program.
var ErrNotInstalled = errors.New("is not installed")

// run returns a program's output. The guard is its standard input, because LVM closes other descriptors.
func run(ctx context.Context, g Guard, program string, args ...string) (string, error) {
	path, err := exec.LookPath(program)
	if err != nil {
		if path, err = exec.LookPath(filepath.Join("/usr/sbin", program)); err != nil {
			return "", fmt.Errorf("%s %w: install the Debian package %s", program, ErrNotInstalled, packageOf[program])
		}
	}
	var out, problems bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = &out, &problems, append(os.Environ(), "LC_ALL=C", "LVM_SUPPRESS_FD_WARNINGS=1")
	if g.file != nil {
		cmd.Stdin = g.file
	}
	err = cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && ctx.Err() == nil {
		var lines []string
		for line := range strings.Lines(problems.String()) {
			if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "WARNING: Activation disabled") {
				lines = append(lines, line)
			}
		}
		err = &failure{program, strings.Join(lines, " "), exit.ExitCode()}
	} else if err != nil {
		err = fmt.Errorf("run %s: %w", program, errors.Join(ctx.Err(), err))
	}
	return out.String(), err
}
