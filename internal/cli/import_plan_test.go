package cli

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A clone of an imported server has volumes with names of their own, and does not count as the import.
func TestCLI_ACloneIsNotTakenForItsOriginal(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	c.must("import run %s", ova)
	c.must("server clone shop twin")
	c.has(c.one("volume show shop-disk2"), "status", "in-use")
	c.contains(c.names("volume list"), "twin-shop-disk2")
	c.must("server delete shop --wait")
	out, _, err := c.run("import", "plan", ova)
	c.contains(fmt.Sprint(out, err), "Server shop gets", "<nil>")
}

// An administrator sees all networks. A NIC does not move to a stranger's because of its name.
func TestDefaultNetwork_IsTheProjectsOwnOrShared(t *testing.T) {
	all := make([]cloudNetwork, 3)
	for i, project := range []string{"stranger", "sharer", "own"} {
		all[i].Name, all[i].ProjectID, all[i].Shared = "lan", project, project == "sharer"
	}
	for i, want := range []string{"", "sharer", "own"} {
		if n, found := defaultNetwork(all[:i+1], "lan", "own"); n.ProjectID != want || found != (want != "") {
			t.Errorf("among %d networks it is that of %q, want %q", i+1, n.ProjectID, want)
		}
	}
}
