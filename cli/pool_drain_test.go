package cli

import (
	"os"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A drain leaves the snapshots of a server and of a volume. It deletes them only when asked to.
// Snapshots in another pool stay.
func TestCLI_PoolDrainDeletesSnapshotsOnRequest(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	dir := c.dir + "-slow"
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	c.must("pool add slow --dir %s", dir)
	for server, pool := range map[string]string{"web": "slow", "db": "local"} {
		c.must("server create %s --image debian --flavor small --network lan --pool %s --wait", server, pool)
		c.must("snapshot create %s of-%[1]s", server)
	}
	c.must("volume snapshot create of-root --volume %s --wait", c.list("volume list --filter type=slow")[0]["id"])

	c.fails("needs to wait", "pool drain slow --to local --delete-snapshots --no-wait")
	c.contains(c.must("pool drain slow --to local"), "--delete-snapshots deletes them", "of-web of server web", "of-root of volume")
	c.fails("snapshot", "pool remove slow")
	c.must("pool drain slow --to local --delete-snapshots")
	c.must("pool remove slow")
	if got := c.names("snapshot list") + c.names("volume snapshot list"); got != "of-db" {
		t.Errorf("the snapshots are %q", got)
	}
}
