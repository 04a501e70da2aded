package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A user runs programs in a server. The output and the exit status are the program's, and the events
// say who ran something, but not what.
func TestCLI_ServerExec(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	c.must("image create agent --file %s --disk-format raw --property hw_qemu_guest_agent=yes", disk(t))
	c.must("server create web --image agent --flavor small --wait")
	c.must("server create bare --image debian --flavor small --wait")
	for _, x := range []struct {
		args []string
		want string
	}{
		{[]string{"web", "--", "echo", "-o", "", "s3cret"}, "-o  s3cret\n||0|"},
		{[]string{"web", "s3cret"}, "|s3cret: not found\n|127|"},
		{[]string{"bare", "s3cret"}, "||255|run the command in server bare: The server has no running guest agent"},
		{[]string{"web", "--timeout", "6m", "echo"}, "||2|--timeout"},
	} {
		out, notes, err := c.run(append([]string{"server", "exec"}, x.args...)...)
		if got := fmt.Sprintf("%s|%s|%d|%v", out, notes, exitCode(err), err); !strings.HasPrefix(got, x.want) {
			t.Errorf("server exec %q: got %q, want %q", x.args, got, x.want)
		}
	}
	c.has(c.one("server exec web echo hi"), "stdout", "aGkK", "exit_code", 0)
	var events string
	for end := time.Now().Add(time.Minute); !strings.Contains(events, "guest agent") && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		events = c.must("events --action server.exec -o json")
	}
	if !strings.Contains(events, `"web"`) || !strings.Contains(events, "guest agent") || strings.Contains(events, "s3cret") {
		t.Errorf("events: %s", events)
	}
}
