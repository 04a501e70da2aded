package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/testenv"
)

// openTerminal returns both ends of a pseudo-terminal of a width.
func openTerminal(t *testing.T, width int) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { user.Close() })
	fd := int(user.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		err = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: uint16(width)})
	}
	if err == nil {
		program, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return user, program
}

// atTerminal runs a command line at a terminal of 80 columns, where the user has typed ahead. It
// returns the screen, which begins with the echo of that input.
func (c *cli) atTerminal(typed, line string, args ...any) (string, error) {
	c.t.Helper()
	user, program := openTerminal(c.t, 80)
	if _, err := io.WriteString(user, typed); err != nil {
		c.t.Fatal(err)
	}
	screen := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(user) // It ends with an error when the other end is closed.
		screen <- all
	}()
	root := newRootCommand()
	root.SetArgs(strings.Fields(fmt.Sprintf(line, args...)))
	root.SetIn(program)
	root.SetOut(program)
	root.SetErr(program)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	err := execute(ctx, root)
	if ctx.Err() != nil {
		c.t.Fatalf("kilonova %s waits for input: %v", line, err)
	}
	program.Close()
	return strings.ReplaceAll(string(<-screen), "\r\n", "\n"), err
}

// contains checks that a text has each of the parts.
func (c *cli) contains(text string, parts ...string) {
	c.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			c.t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

// notes calls a command that has to succeed, and returns its standard error.
func (c *cli) notes(line string, args ...any) string {
	c.t.Helper()
	_, notes, err := c.run(strings.Fields(fmt.Sprintf(line, args...))...)
	if err != nil {
		c.t.Fatalf("kilonova %s: %v", line, err)
	}
	return notes
}

// A person is asked before a running server is deleted or shut down. A script is not.
func TestCLI_AsksOnlyAtATerminal(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	c.must("server create web --image debian --flavor small --count 5 --wait")
	for _, line := range []string{"server delete web-1", "server migrate web-1", "server resize web-1 --ram 1024", "server rebuild web-1 --image debian"} {
		for _, answer := range []string{"n\n", "\n", "\x04"} {
			screen, err := c.atTerminal(answer, "%s", line)
			c.contains(fmt.Sprint(screen, exitCode(err), err), "erver web-1", "[y/N]", "nothing was changed")
		}
	}
	c.has(c.one("server show web-1"), "status", "ACTIVE", "task_state", "", "high_availability", "off")
	if screen, _ := c.atTerminal("", "server migrate web-1 --live"); strings.Contains(screen, "y/N") {
		t.Errorf("a live migration asks: %s", screen)
	}
	c.contains(c.notes("server stop web-2 --wait"), "Stopping server web-2.\n", "server web-2: stopped\n")
	for _, x := range [][3]string{
		{"Y\n", "web-1", "Y\nServer web-1 is running. Delete it and its local disks? [y/N] Deleting server web-1.\n"},
		{"", "web-2", "Deleting server web-2.\n"},
		{"", "web-3 --yes", "Deleting server web-3.\n"},
		{"", "web-4 -o json", ""},
	} {
		if screen, err := c.atTerminal(x[0], "server delete %s", x[1]); err != nil || screen != x[2] {
			t.Errorf("server delete %s: %v: %q", x[1], err, screen)
		}
	}
	if out := c.must("server delete web-5 --wait"); out != "" {
		t.Errorf("a script gets the output %q", out)
	}
}
