package cli

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// inShell types a line into an interactive shell on a terminal of its own, and then "n". $K is the
// kilonova command. It returns the screen.
func inShell(t *testing.T, line string) string {
	t.Helper()
	user, program := openTerminal(t, 80)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "--norc", "--noediting", "-i")
	shell.Env = append(os.Environ(), runsMain+"=1", "K="+os.Args[0], "HISTFILE=")
	shell.Stdin, shell.Stdout, shell.Stderr = program, program, program
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	program.Close()
	if _, err := io.WriteString(user, line+"; exit 0\nn\n"); err != nil {
		t.Fatal(err)
	}
	screen, _ := io.ReadAll(user) // It ends with an error when the other end is closed.
	if err := shell.Wait(); err != nil {
		t.Fatalf("%s: %v: %s", line, err, screen)
	}
	return string(screen)
}

// A typed command asks. The same command in a script that was started from that terminal does not.
func TestCLI_AsksNoScriptAtATerminal(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	c.must("server create web --image debian --flavor small --count 6 --wait")
	script := filepath.Join(t.TempDir(), "script")
	for _, line := range []string{
		"$K server migrate web-1", "$K server resize web-2 --ram 1024", "$K server rebuild web-3 --image debian",
		"$K server delete web-4 --wait", "set -m; $K server delete web-5 --wait", "exec $K server delete web-6 --wait",
	} {
		c.contains(inShell(t, strings.TrimPrefix(line, "exec ")), "[y/N]", "nothing was changed")
		if err := os.WriteFile(script, []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if screen := inShell(t, "bash "+script); strings.Contains(screen, "y/N") {
			t.Errorf("a script is asked: %s", screen)
		}
	}
	if left := c.list("server list"); len(left) != 3 {
		t.Errorf("the scripts have left %d servers", len(left))
	}
}

// With a terminal of its own, sudo runs a monitor and makes its command lead a group, also in a script.
func TestWasTyped_LooksThroughSudo(t *testing.T) {
	sudo := []string{"sudo", "kilonova"}
	for group, want := range map[int]bool{1: false, 2: true} {
		withTerminal := map[int]hostProcess{2: {1, group, sudo}, 3: {2, 3, sudo}, 4: {3, 4, nil}}
		without := map[int]hostProcess{2: {1, group, sudo}, 4: {2, group, nil}}
		for _, all := range []map[int]hostProcess{withTerminal, without} {
			if got := wasTyped(4, func(pid int) hostProcess { return all[pid] }); got != want {
				t.Errorf("%v counts as typed: %t", all, got)
			}
		}
	}
}
