package backupfiles

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/node/printable"
)

const (
	// maxLineBytes limits a command. guestfish would read what follows 8 KiB as another command.
	maxLineBytes = 8000

	maxTextBytes    = 4 << 20 // of the output of a command that is not a download
	maxMessageBytes = 300

	// stallTimeout is how long a command may print nothing.
	stallTimeout = 3 * time.Minute

	// drainTimeout is how long unwanted output is discarded before the VM is stopped instead.
	drainTimeout = 5 * time.Second
)

var (
	errStopped  = errors.New("the VM has stopped or does not respond")
	errTooMuch  = errors.New("the output is too long")
	errLongLine = errors.New("the command is too long")
)

var messagePrefix = lazyregexp.New(`\*stdin\*:\d+: (libguestfs: error: )?`)

// commandError is the message of a command that has failed. The VM is still usable.
type commandError string

func (e commandError) Error() string {
	const part = maxMessageBytes/2 - 8
	if len(e) > maxMessageBytes { // The reason is at the end, unless general advice follows it.
		e = e[:part] + " ... " + e[len(e)-part:]
	}
	return printable.Text(string(e), maxMessageBytes)
}

// guestfish is a running guestfish. It runs one command at a time.
type guestfish struct {
	process *os.Process
	exited  chan struct{}
	stdin   *os.File
	stdout  *os.File
	stderr  *os.File // a file in memory, so that a message is complete when its command is
	marker  string   // is printed after each command; the VM never sees it
	timeout time.Duration
}

func startGuestfish(cmd *exec.Cmd) (*guestfish, error) {
	fd, err := unix.MemfdCreate("guestfish-errors", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	g := &guestfish{exited: make(chan struct{}), stderr: os.NewFile(uintptr(fd), "stderr"), marker: rand.Text(), timeout: stallTimeout}
	in, stdin, inErr := os.Pipe()
	stdout, out, outErr := os.Pipe()
	defer in.Close()
	defer out.Close()
	g.stdin, g.stdout = stdin, stdout
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, g.stderr
	if err = errors.Join(inErr, outErr); err == nil {
		started := make(chan error)
		go func() {
			defer close(g.exited)
			runtime.LockOSThread() // See confined.
			defer runtime.UnlockOSThread()
			started <- cmd.Start()
			_ = cmd.Wait() // It is always killed.
		}()
		err = <-started
	}
	if err != nil {
		g.closeFiles()
		return nil, fmt.Errorf("start guestfish: %w", err)
	}
	g.process = cmd.Process
	return g, nil
}

// kill ends guestfish and its VM, and waits for that.
func (g *guestfish) kill() {
	_ = g.process.Kill() // It may have ended already.
	<-g.exited
}

func (g *guestfish) closeFiles() {
	g.stdin.Close()
	g.stdout.Close()
	g.stderr.Close()
}

// quote returns an argument in which guestfish interprets nothing.
func quote(arg string) string {
	var b strings.Builder
	for _, c := range []byte(arg) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			fmt.Fprintf(&b, `\x%02x`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return `"` + b.String() + `"`
}

// text runs a command, and returns its output without the last line break.
func (g *guestfish) text(command string, args ...string) (string, error) {
	var out strings.Builder
	err := g.run(&limitedWriter{&out, maxTextBytes}, time.Now().Add(g.timeout), command, args...)
	return strings.TrimSuffix(out.String(), "\n"), err
}

// run runs a command that must end by a deadline, and copies its output to w.
func (g *guestfish) run(w io.Writer, deadline time.Time, command string, args ...string) error {
	line := "-" + command // With the dash, guestfish continues after an error.
	for _, arg := range args {
		line += " " + quote(arg)
	}
	if len(line) > maxLineBytes {
		return errLongLine
	}
	_, err := g.stderr.Seek(0, io.SeekStart)
	if err = errors.Join(err, g.stderr.Truncate(0), g.stdin.SetWriteDeadline(time.Now().Add(g.timeout))); err == nil {
		_, err = fmt.Fprintf(g.stdin, "%s\necho %s\n", line, g.marker)
	}
	var writeErr error
	if err == nil {
		writeErr, err = g.copyOutput(w, deadline)
	}
	if err != nil {
		g.kill()
	}
	messages, _ := io.ReadAll(io.NewSectionReader(g.stderr, 0, 64<<10))
	switch message := commandError(messagePrefix.ReplaceAll(bytes.TrimSpace(messages), nil)); {
	case writeErr != nil:
		return writeErr
	case err != nil:
		return fmt.Errorf("%w: %v %v", errStopped, err, message)
	case message != "":
		return message
	}
	return nil
}

// copyOutput reads up to the marker. After an error of w, it discards the rest for a short time.
func (g *guestfish) copyOutput(w io.Writer, deadline time.Time) (writeErr, readErr error) {
	marker := []byte(g.marker + "\n")
	buffer, held := make([]byte, 64<<10), 0
	for {
		if err := g.stdout.SetReadDeadline(time.Now().Add(min(g.timeout, time.Until(deadline)))); err != nil {
			return writeErr, err
		}
		n, err := g.stdout.Read(buffer[held:])
		if err != nil {
			return writeErr, err
		}
		data := buffer[:held+n]
		ready := max(0, len(data)-len(marker))
		if writeErr == nil && ready > 0 {
			if _, writeErr = w.Write(data[:ready]); writeErr != nil {
				deadline = time.Now().Add(drainTimeout)
			}
		}
		if bytes.Equal(data[ready:], marker) {
			return writeErr, nil
		}
		held = copy(buffer, data[ready:])
	}
}

// limitedWriter fails with errTooMuch instead of writing more than a number of bytes.
type limitedWriter struct {
	to   io.Writer
	left int64
}

func (w *limitedWriter) Write(p []byte) (int, error) {
	if int64(len(p)) > w.left {
		return 0, errTooMuch
	}
	w.left -= int64(len(p))
	return w.to.Write(p)
}
