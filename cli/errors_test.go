package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/node"
)

// TestExitCode_TellsUsageFromFailure gives scripts what they tell cases apart by.
func TestExitCode_TellsUsageFromFailure(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0},
		{errors.New("no"), exitFailed},
		{fmt.Errorf("x: %w", usagef("--count 0 is less than 1")), exitUsage},
		{fmt.Errorf("x: %w", node.ErrRemoved), exitNoNode},
		{fmt.Errorf("x: %w", node.ErrNotEnrolled), exitNoNode},
		{doing("x", context.Canceled), exitInterrupted},
	} {
		if got := exitCode(c.err); got != c.want {
			t.Errorf("%v: exit code %d instead of %d", c.err, got, c.want)
		}
	}
}

// A node was removed from its cluster. systemd starts what ends, and must not start this one again and again for ever: every time it would ask the others.
func TestUnit_LeavesANodeThatWasRemovedStopped(t *testing.T) {
	unit, err := os.ReadFile("../packaging/kilonova.service")
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("\nRestartPreventExitStatus=%d\n", exitNoNode); !strings.Contains(string(unit), want) {
		t.Errorf("the unit lacks %q", want)
	}
}
