package ops

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A simulated host that was out of service gets servers, but not one that has opted out.
func TestRebalance_FillsAnEmptyHost(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	s := harness.NewSimCluster(t, 2, "--sim-vcpus", "8", "--sim-memory-mib", "8192")
	full, empty := s.Nodes[0], s.Nodes[1]
	s.CreateSimResources(full)
	s.SetEnabled(full, empty, false)
	s.Kilonova(full, "flavor", "create", "large", "--ram", "1024", "--disk", "1")
	for i := range 6 {
		s.Kilonova(full, strings.Fields(fmt.Sprintf(
			"server create s%d --flavor large --image tiny --network none --property kilonova:rebalance=%t --wait", i, i > 0))...)
	}
	s.SetEnabled(full, empty, true)
	awaitOutput(s, "server "+full.Name()+" "+empty.Name(), "cluster rebalance --dry-run")
	moved := func() (names []string) {
		all, err := s.Servers(full)
		s.Must(err)
		for _, v := range all {
			if v.Host == empty.Name() {
				names = append(names, v.Name)
			}
		}
		return names
	}
	if got := moved(); len(got) > 0 {
		t.Fatalf("the dry run moved %v", got)
	}
	t.Log(s.Kilonova(full, "cluster", "rebalance", "--wait"))
	if got := moved(); len(got) < 1 || len(got) > 4 || strings.Contains(fmt.Sprint(got), "s0") {
		t.Errorf("the empty host got %v", got)
	}
	awaitOutput(s, "Moving the server", "events")
}
