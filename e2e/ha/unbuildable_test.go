package ha

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// No other host can write to the pool of a guest that gets HA. Its status has a problem until one can, and its
// history then has that period.
func TestUnprotected_IsAlwaysTold(t *testing.T) {
	t.Parallel()
	p := bootInPool(t)
	home := p.Node(p.Refresh().Host)
	chattr := func(flag string) {
		for _, n := range p.Nodes {
			if n != home {
				p.run(n, "sh", "-ec", `mkdir -p "$0"; chattr "$1" "$0"`, poolPath(n)+"/volumes", flag)
			}
		}
	}
	await := func(command, words string, limit time.Duration) {
		p.Eventually(command+" says "+words, limit, func() error {
			out, err := home.Kilonova(p.Ctx, strings.Fields(command)...)
			if text := fmt.Sprint(out, err); !strings.Contains(text, words) {
				return fmt.Errorf("it says %s", text)
			}
			t.Log(out)
			return nil
		})
	}
	chattr("+i")
	p.Kilonova(home, "server", "set", p.ID, "--ha")
	await("status", "The replica could not be built", 7*time.Minute)
	wantOutput(p.Cluster, home, "status --all", false, "operation not permitted")
	chattr("-i")
	await("server history "+p.ID, "because it had no current replica", 5*time.Minute)
}
