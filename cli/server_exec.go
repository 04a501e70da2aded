package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/guestexec"
	"github.com/kilonova/kilonova/internal/terminal"
)

// The exit codes of "server exec" that are not the program's own. They are those of timeout(1) and ssh(1).
const (
	exitExecTimedOut = 124
	exitExecFailed   = 255
)

// execFlags are the flags of "server exec".
type execFlags struct {
	stdin   bool
	timeout time.Duration
}

func newServerExecCommand(f *cloudFlags) *cobra.Command {
	var q execFlags
	cmd := f.command("exec SERVER -- COMMAND...", "Run a program in a server through its guest agent", nil, q.run)
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) < 2 {
			return errors.New("COMMAND is missing")
		}
		return nil
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if _, own := err.(exitStatus); !own && exitCode(err) == exitFailed {
			return exitStatus{exitExecFailed, err}
		}
		return err
	}
	cmd.Long = `Runs a program in a server as root, or as SYSTEM on Windows, and prints its output when it has ended.
The guest needs qemu-guest-agent, but no network. You need the right to rebuild the server.

No shell expands the arguments. Only the first MiB of standard output and of standard error is kept.
The exit status is the program's own, 124 if it has not ended within --timeout, and 255 if it could
not be run or its output was cut off. A program that times out keeps running in the guest.`
	cmd.Example = `  kilonova server exec web-1 -- systemctl is-active nginx
  kilonova server exec web-1 -- sh -c 'df -h | grep vda'
  kilonova server exec web-1 --stdin -- sh < setup.sh`
	cmd.Flags().BoolVarP(&q.stdin, "stdin", "i", false, "pass standard input, at most 64 KiB, to the program")
	cmd.Flags().DurationVar(&q.timeout, "timeout", guestexec.DefaultTimeout, "maximum time to wait for the program, at most 5m")
	return execSelected(&q).addTo(cmd)
}

func (q *execFlags) request(in io.Reader, command []string) (req guestexec.Request, err error) {
	if q.timeout <= 0 || q.timeout > guestexec.MaxTimeout {
		return req, usagef("--timeout %s is not between 1s and 5m", q.timeout)
	}
	if slices.ContainsFunc(command, func(arg string) bool { return !utf8.ValidString(arg) }) {
		return req, usagef("the command is not UTF-8 text: pass binary data with --stdin")
	}
	req = guestexec.Request{Command: command, TimeoutSeconds: int((q.timeout + time.Second - 1) / time.Second)}
	if q.stdin {
		if req.Stdin, err = io.ReadAll(io.LimitReader(in, guestexec.MaxInputBytes+1)); err != nil {
			return req, fmt.Errorf("read standard input: %w", err)
		}
	}
	if err := req.Check(); err != nil {
		return req, usageError{err}
	}
	return req, nil
}

func (q *execFlags) run(cmd *cobra.Command, c *cloud, args []string) error {
	req, err := q.request(cmd.InOrStdin(), args[1:])
	if err != nil {
		return err
	}
	server, err := serverResource.find(cmd.Context(), c, args[0])
	if err != nil {
		return err
	}
	l, err := c.cluster()
	if err != nil {
		return err
	}
	res, err := callWith(client.SendOnce(cmd.Context()), l, clusterapi.Exec.At(server.ID), clusterapi.ExecRequest(req))
	if err != nil {
		return doing("run the command in server "+server.Name, err)
	}
	if c.out.json {
		err = printJSON(c.out.to, res)
	} else if err = writeGuestOutput(c.out.to, res.Stdout); err == nil {
		err = writeGuestOutput(c.Notes, res.Stderr)
	}
	if err != nil {
		return err
	}
	return q.statusOf(res, server.Name)
}

// statusOf returns nil if a program has succeeded, and all of its output has arrived.
func (q *execFlags) statusOf(res clusterapi.ExecResult, server string) error {
	switch {
	case res.TimedOut:
		return exitStatus{exitExecTimedOut, fmt.Errorf("the command has not ended after %s, and keeps running in server %s", q.timeout, server)}
	case res.Truncated:
		return exitStatus{exitExecFailed, fmt.Errorf("the output was cut off after 1 MiB; the command ended with status %d", res.ExitCode)}
	case res.ExitCode < 0 || res.ExitCode > 255: // Windows has 32 bits.
		return exitStatus{exitFailed, fmt.Errorf("the command ended with status %d", res.ExitCode)}
	case res.ExitCode != 0:
		return exitStatus{code: res.ExitCode}
	}
	return nil
}

// writeGuestOutput passes on a guest's bytes unchanged, except to a terminal, which the guest must not control.
func writeGuestOutput(to io.Writer, output []byte) error {
	if terminal.Is(to) {
		output = []byte(withoutEscapes(string(output)))
	}
	_, err := to.Write(output)
	return err
}

// exitStatus ends the program with a certain code. Without a cause, nothing is printed.
type exitStatus struct {
	code  int
	cause error
}

func (e exitStatus) Error() string {
	if e.cause == nil {
		return ""
	}
	return e.cause.Error()
}

func (e exitStatus) Unwrap() error { return e.cause }
