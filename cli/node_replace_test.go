package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
)

// A host dies with one server for each way to return. The leader is killed while a server waits for its
// turn. The node stays for the server that has no backup, and goes once that is deleted.
func TestCLI_ReplacesADeadHost(t *testing.T) {
	testenv.Slow(t)
	root, err := os.MkdirTemp("", "kn")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	for _, name := range []string{"shared", "backups"} {
		if err := os.Mkdir(filepath.Join(root, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	addresses, c, dir := testenv.Loopback(t), &cli{t: t}, filepath.Join(root, "1")
	leader := startProcess(t, dir, addresses.Address(1), "n1", "init")
	var last *os.Process
	for i := 2; i <= 5; i++ {
		token := strings.TrimSpace(c.must("node token create --data-dir %s", dir))
		last = startProcess(t, filepath.Join(root, fmt.Sprint(i)), addresses.Address(i), fmt.Sprint("n", i), "join", addresses.Address(1), "--token", token)
	}
	waitUntil(t, "there are five voters", func() bool { return strings.Count(c.must("node list --data-dir %s", dir), "voter") == 4 })
	lookForNodeIn(t, t.TempDir())
	t.Setenv("OS_CLOUD", "kilonova")
	t.Setenv("OS_CLIENT_CONFIG_FILE", node.CloudsFile(dir))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	c.furnish()
	c.createServersOfEveryKind(filepath.Join(root, "backups"))
	before := c.one("server show db")
	c.fails("is reachable", "node replace n5 --yes")
	if err := last.Kill(); err != nil {
		t.Fatal(err)
	}

	c.fails("pass --yes", "node replace n5")
	plan := c.must("node replace n5 --dry-run")
	t.Log(plan)
	for _, words := range []string{"its replica", "shared storage", "of writes, since", "bare stays down", "survived: data", "only data of: server bare"} {
		if !strings.Contains(plan, words) {
			t.Errorf("the plan lacks %q", words)
		}
	}
	waitUntil(t, "the replacement begins", func() bool { _, _, err := c.run("node", "replace", "n5", "--yes", "--no-wait"); return err == nil })
	waitUntil(t, "db runs", func() bool { s := c.one("server show db"); return s["status"] == "ACTIVE" && s["host"] != "n5" })
	c.has(c.one("server show web"), "host", "n5")
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	startProcess(t, dir, addresses.Address(1), "n1", "run")
	out, progress, err := c.run("node", "replace", "n5", "--yes")
	if t.Log(progress, out); err == nil || !strings.Contains(err.Error(), "not back: bare") || !strings.Contains(out, "node remove n5 --force") {
		t.Errorf("the replacement ended with %v", err)
	}
	for name, status := range map[string]string{"db": "ACTIVE", "web": "ACTIVE", "copied": "ACTIVE", "shared": "ACTIVE", "off": "SHUTOFF"} {
		if s := c.one("server show %s", name); s["status"] != status || s["host"] == "n5" {
			t.Errorf("%s is %v", name, s)
		}
	}
	c.has(c.one("server show db"), "id", before["id"].(string))

	c.must("server delete bare")
	if out := c.must("node replace n5 --yes"); !strings.Contains(out, "n5 was removed") || !strings.Contains(out, "kilonova node join") {
		t.Errorf("the second run says: %s", out)
	}
}

func (c *cli) createServersOfEveryKind(target string) {
	const create = "server create %s --image debian --flavor small --host n5 --wait %s"
	c.must("backup target add disk --dir %s", target)
	c.must(create, "copied", "--property kilonova:replicas=2")
	c.must(create, "shared", "--boot-from-volume 1 --volume-type shared")
	for _, name := range []string{"db", "web", "off", "bare"} {
		c.must(create, name, "")
	}
	c.must("volume create data --size 1 --type shared --wait")
	c.must("volume attach data db --wait")
	for _, name := range []string{"db", "web", "off"} {
		c.must("backup create --server %s", name)
	}
	c.must("server set db --start-order 1 --start-delay 15s")
	c.must("server stop off --wait")
	waitUntil(c.t, "the replica is current", func() bool {
		out, _, _ := c.run("cluster", "check")
		return strings.Contains(out, "1 have a current one")
	})
}
