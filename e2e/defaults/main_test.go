package defaults

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

type object = harness.Object

// changeLimit bounds the wait for a change to take effect on a busy machine.
const changeLimit = 2 * time.Minute

// newCluster starts three hosts with default settings, beside an upstream router and a DNS server.
func newCluster(t *testing.T) *harness.Cluster {
	t.Helper()
	return harness.NewCluster(t, cloud.Options{Nodes: 3, Outside: true})
}

// says waits until the output of a command in a guest contains a text.
func says(g *harness.Guest, command, want string) {
	g.T.Helper()
	g.Eventually(fmt.Sprintf("%q in %s says %q", command, g.Name, want), changeLimit, func() error {
		if got := g.Command("(" + command + ") 2>&1; true"); !strings.Contains(got, want) {
			return fmt.Errorf("it says %q", got)
		}
		return nil
	})
}
