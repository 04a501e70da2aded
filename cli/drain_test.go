package cli

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// The only host cannot be drained, because its server fits nowhere else. Neither the dry run nor the refusal changes anything.
func TestCLI_DrainThatCannotFitIsRefused(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("node drain n1 --dry-run")
	c.must("server create web --image debian --flavor small --network lan --wait")
	c.fails("The server web: no other node can take it", "node drain n1 --dry-run")
	c.fails("--force", "node drain n1")
	if n := c.one("node show n1"); n["status"] != "enabled" {
		t.Fatalf("after the refusal, the node is %v", n["status"])
	}
	c.fails("cannot move off n1", "node drain n1 --force")
}

// The built-in pool takes no disk while it is drained.
func TestCLI_DrainedLocalPoolTakesNoDisk(t *testing.T) {
	c := startNode(t)
	c.furnish()
	const create = "server create %s --image debian --flavor small --network lan --wait"
	for _, where := range []string{"--node n1", ""} {
		c.must("pool drain local %s", where)
		c.fails("draining pool local", create, "web")
		c.must("pool drain local --cancel %s", where)
		c.run("server", "delete", "web", "--wait")
	}
	c.must(create, "db")
}

// A pool's directory vanishes under a detached volume. The drain names the volume, the cause and its snapshot, and returns.
func TestCLI_DrainNamesAVolumeInAFailedPool(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	dir := c.dir + "-slow"
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	c.must("pool add slow --dir %s", dir)
	c.must("server create web --image debian --flavor small --network lan --wait")
	c.must("volume create data --size 1 --pool slow --wait")
	c.must("volume attach data web --wait")
	c.must("volume detach data web --wait")
	c.must("volume snapshot create monday --volume data --wait")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(2 * time.Minute); ; {
		_, _, err := c.run("node", "drain", "n1", "--force", "--data-dir", c.dir)
		if err != nil && strings.Contains(err.Error(), "cannot use the pool slow") {
			c.contains(err.Error(), "2 volumes or snapshots cannot move", "waits for its volume")
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("the drain says %v", err)
		}
	}
}
