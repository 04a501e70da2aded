package cli

import "testing"

// No host has the memory of the flavor that a clone and a restore ask for. Neither leaves a server.
func TestCLI_RefusesACopyThatCannotFit(t *testing.T) {
	c := startNode(t)
	c.must("backup target add vault --dir %s", t.TempDir())
	c.useToken()
	c.furnish()
	c.must("quota set admin --ram -1")
	c.must("flavor create huge --vcpus 1 --ram 4000G --disk 100")
	c.must("server create web --image debian --flavor small --network lan --wait")
	backup := c.one("backup create --server web")["id"]

	c.fails("a clone is built on the host of its snapshot, which cannot take it", "server clone web twin --flavor huge")
	c.fails("no host can take it", "backup restore %s --name twin --flavor huge", backup)
	if got := c.names("server list"); got != "web" {
		t.Fatalf("after the refusals, the servers are %q", got)
	}
	c.must("server clone web twin")
	c.contains(c.must("snapshot list -o json"), "[]")
	c.must("backup restore %s --name revived", backup)
}

func TestCLI_RestoreOfAProjectLeavesNoServerThatCannotFit(t *testing.T) {
	c := startNode(t)
	c.must("backup target add vault --dir %s", t.TempDir())
	c.useToken()
	c.furnish()
	c.must("server create web --image debian --flavor small --network lan --wait")
	c.must("backup create --server web")
	c.must("server delete web --wait")
	c.must("node drain n1")
	c.fails("no host can take it", "backup restore-project admin --target vault")
	if got := c.names("server list"); got != "" {
		t.Errorf("after the refusal, the servers are %q", got)
	}
}
