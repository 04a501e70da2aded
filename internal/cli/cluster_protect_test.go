package cli

import (
	"strings"
	"testing"
)

// Root protects a cluster of one host. The command refuses the reserve and a missing directory, and
// then saves the cluster's state at once.
func TestClusterProtect_OnOneHost(t *testing.T) {
	c, dir := startNode(t), t.TempDir()
	c.fails("--skip reserve", "cluster protect --dir %s", dir)
	c.fails("blocked", "cluster protect --dir %s --dry-run", dir)
	c.fails("does not exist", "cluster protect --dir %s/missing --skip reserve", dir)
	if got := c.names("backup target list") + c.names("backup schedule list"); got != "" {
		t.Fatalf("the refused commands left %s", got)
	}
	out := c.must("cluster protect --dir %s --skip reserve", dir)
	if key := c.must("backup target recovery-key backups"); !strings.Contains(out, "Recovery key: "+key) {
		t.Errorf("the key is not printed:\n%s", out)
	}
	waitUntil(t, "the state has a backup", func() bool { return c.names("backup list --status available") != "" })
	if out := c.must("cluster protect --dir %s --skip reserve", dir); strings.Contains(out, "added") || strings.Contains(out, "Recovery key") {
		t.Errorf("the repetition prints:\n%s", out)
	}
}
