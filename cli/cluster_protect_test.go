package cli

import (
	"strings"
	"testing"
)

// One host cannot give a server HA, but takes its snapshots on a schedule.
func TestServerProtection_OnOneHost(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("server create web --image debian --flavor small --network lan --ha=false --wait")
	for _, line := range []string{"server create db --image debian --flavor small --ha", "server set web --ha", "project set admin --ha"} {
		c.fails("three hosts, or two and a witness", "%s", line)
	}
	c.must("snapshot schedule create often --server web --schedule hourly --keep-last 2")
	c.must("snapshot schedule set often --keep-last 3")
	if s := c.one("snapshot schedule show often"); c.names("backup schedule list") != "" || s["keep"].(map[string]any)["last"] != 3.0 {
		t.Errorf("the schedule is %v", s)
	}
	c.must("snapshot schedule delete often")
}

// Root protects a cluster of one host. The command refuses a missing directory, and
// then saves the cluster's state at once.
func TestClusterProtect_OnOneHost(t *testing.T) {
	c, dir := startNode(t), t.TempDir()
	c.fails("there are problems", "status")
	c.fails("blocked", "cluster protect --dry-run")
	c.fails("does not exist", "cluster protect --dir %s/missing", dir)
	c.fails("does not exist", "cluster protect --dry-run --dir %s/missing", dir)
	c.must("cluster protect --dry-run --dir %s", dir)
	if got := c.names("backup target list") + c.names("backup schedule list"); got != "" {
		t.Fatalf("the refused commands left %s", got)
	}
	out := c.must("cluster protect --dir %s", dir)
	if key := c.must("backup target recovery-key backups"); !strings.Contains(out, "Recovery key: "+key) {
		t.Errorf("the key is not printed:\n%s", out)
	}
	waitUntil(t, "the state has a backup", func() bool { return c.names("backup list --status available") != "" })
	if out := c.must("status"); !strings.Contains(out, "The last backup of the cluster's state") {
		t.Errorf("the status is:\n%s", out)
	}
	if out := c.must("cluster protect --dir %s", dir); strings.Contains(out, "added") || strings.Contains(out, "Recovery key") {
		t.Errorf("the repetition prints:\n%s", out)
	}
}
