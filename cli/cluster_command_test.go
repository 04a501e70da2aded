package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/node"
)

// lookForNodeIn makes dir the default data directory, and hides this machine's own settings.
func lookForNodeIn(t *testing.T, dir string) {
	t.Helper()
	before := defaultDataDir
	t.Cleanup(func() { defaultDataDir = before })
	defaultDataDir = dir
	t.Setenv("KILONOVA_DATA_DIR", "")
	empty := filepath.Join(t.TempDir(), "empty.yaml")
	if err := os.WriteFile(empty, []byte("{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KILONOVA_CONFIG", empty)
}

// An administrator uses the node and cluster commands from a laptop, and asks for JSON. On the node
// itself, the same variables are ignored, as they always were.
func TestCLI_ClusterCommandsFromAnotherMachine(t *testing.T) {
	c := startNode(t)
	lookForNodeIn(t, t.TempDir())
	t.Setenv("OS_CLIENT_CONFIG_FILE", os.Getenv("KILONOVA_CONFIG")) // an empty file, in place of this machine's clouds
	c.fails("To use the API instead", "node list")
	t.Setenv("OS_CLIENT_CONFIG_FILE", node.CloudsFile(c.dir))
	t.Setenv("OS_CLOUD", "kilonova")

	if got := c.names("node list"); got != "n1" {
		t.Errorf("the nodes are %q", got)
	}
	if o := c.one("cluster show"); o["leader_name"] != "n1" || o["keys"] == nil {
		t.Errorf("cluster show: %v", o)
	}
	if n := c.one("node drain n1 --no-wait"); n["status"] != "draining" {
		t.Errorf("node drain: %v", n)
	}
	if n := c.one("node undrain n1"); n["status"] == "draining" {
		t.Errorf("node undrain: %v", n)
	}
	if s := c.one("cluster settings --placement pack"); s["placement"] != "pack" {
		t.Errorf("cluster settings: %v", s)
	}
	if _, _, err := c.run("cluster", "settings", "--api-address", ""); err != nil {
		t.Errorf("removing the API address: %v", err)
	}
	token := c.one("node token create")
	if text, _ := token["token"].(string); !strings.HasPrefix(text, "kn1.") {
		t.Errorf("node token create: %v", token)
	}
	c.one("node token delete %s", token["id"])
	if got := c.must("node token list -o json"); got != "[]\n" {
		t.Errorf("node token list: %s", got)
	}
	out, _, err := c.run("cluster", "check", "-o", "json")
	var check checkReport
	if json.Unmarshal([]byte(out), &check) != nil || check.OK || len(check.Nodes) != 1 || exitCode(err) != exitFailed {
		t.Errorf("cluster check of a single node: %v\n%s", err, out)
	}

	backup := filepath.Join(t.TempDir(), "backup")
	c.fails("no node is listening on", "cluster backup %s", backup)
	for _, line := range []string{"cluster backup x", "node recover", "node leave", "node init", "node join x", "node run"} {
		c.fails("works only on the node's own host", "%s --os-cloud kilonova", line)
	}

	t.Setenv("OS_CLOUD", "not-in-the-file")
	lookForNodeIn(t, c.dir)
	c.must("node list")
	if saved := c.one("cluster backup %s", backup); saved["nodes"] != 1.0 {
		t.Errorf("cluster backup: %v", saved)
	}
	c.fails(`cloud "nope" not found`, "node list --os-cloud nope")
}

// A script asks whether the local node runs. It must not get the answer of some other node.
func TestCLI_StoppedNodeDoesNotFallBackToTheAPI(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(node.IdentityFile(dir), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	lookForNodeIn(t, dir)
	t.Setenv("OS_CLOUD", "kilonova")
	_, _, err := (&cli{t: t}).run("node", "list")
	if err == nil || !strings.Contains(err.Error(), "no node is listening") || strings.Contains(err.Error(), "credentials") {
		t.Errorf("node list: %v", err)
	}
}
