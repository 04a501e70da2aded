package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/terminal"
)

// errDeclined ends a command whose question was not answered with yes.
var errDeclined = errors.New("nothing was changed")

// hasTerminal reports whether a person can be asked: both the input and the messages are a terminal's.
func hasTerminal(cmd *cobra.Command) bool {
	in, ok := cmd.InOrStdin().(*os.File)
	return ok && terminal.Is(in) && terminal.Is(cmd.ErrOrStderr())
}

// confirmation asks before a command interrupts a server or destroys its data.
type confirmation struct {
	cmd *cobra.Command
	yes bool
}

func (q *confirmation) add(cmd *cobra.Command) {
	q.cmd = cmd
	cmd.Flags().BoolVarP(&q.yes, "yes", "y", false, "do not ask for confirmation at a terminal")
}

// ask returns an error unless the user agrees. It asks only if a person typed the command at a
// terminal and the format is a table, so that scripts run as they always have.
func (q *confirmation) ask(out printer, format string, args ...any) error {
	if q.yes || !out.forPeople() || !hasTerminal(q.cmd) || !typedByPerson() {
		return nil
	}
	return askYes(q.cmd, fmt.Sprintf(format, args...))
}

func askYes(cmd *cobra.Command, question string) error {
	answer, err := askLine(cmd, question+" [y/N] ")
	if answer = strings.ToLower(answer); err == nil && answer != "y" && answer != "yes" {
		return errDeclined
	}
	return err
}

// askLine reads one line, and nothing beyond it. The end of the input is an empty answer.
func askLine(cmd *cobra.Command, prompt string) (string, error) {
	fmt.Fprint(cmd.ErrOrStderr(), oneLine(prompt))
	answer := make(chan string, 1)
	go func() { // It ends with the program if the user interrupts it: nothing wakes a reader of a terminal.
		var line []byte
		for b := []byte{0}; b[0] != '\n'; line = append(line, b[0]) {
			if _, err := io.ReadFull(cmd.InOrStdin(), b); err != nil {
				fmt.Fprintln(cmd.ErrOrStderr())
				line = nil
				break
			}
		}
		answer <- strings.TrimSpace(string(line))
	}()
	select {
	case line := <-answer:
		return line, nil
	case <-cmd.Context().Done():
		fmt.Fprintln(cmd.ErrOrStderr())
		return "", fmt.Errorf("interrupted: %w", context.Canceled)
	}
}

// isRunning reports whether a server has a guest whose memory would be lost.
func isRunning(s servers.Server) bool {
	return s.Status == "ACTIVE" || s.PowerState == servers.RUNNING || s.PowerState == servers.PAUSED || s.PowerState == servers.SUSPENDED
}

// ifRunning returns a check that asks about a running server. The question follows its name.
func (q *confirmation) ifRunning(c *cloud, question string) func(servers.Server) error {
	return func(s servers.Server) error {
		if !isRunning(s) {
			return nil
		}
		state := "running"
		if s.Status == "PAUSED" || s.Status == "SUSPENDED" {
			state = client.PlainState(s.Status)
		}
		return doing("server "+s.Name, q.ask(c.out, "Server %s is %s. %s", s.Name, state, question))
	}
}
