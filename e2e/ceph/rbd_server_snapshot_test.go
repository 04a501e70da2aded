package ceph

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A server that boots from Ceph is rolled back to the earlier of two snapshots, and cloned from the
// later one. The clone outlives the snapshots, which leave no image in the pool.
func TestRBD_ServerSnapshots(t *testing.T) {
	c := newRBDCloud(t, 1)
	via := c.Nodes[0]
	l := c.boot("saved", "")
	data := c.attach(l, c.MakeVolume("data", harness.Object{"volume_type": rbdType}))
	for _, mark := range []string{"first", "second"} {
		c.write(data, mark)
		c.Kilonova(via, "snapshot", "create", l.ID, mark)
	}
	c.write(data, "later")

	before := l.Report()
	c.Kilonova(via, "snapshot", "rollback", l.ID, "first")
	l.AwaitStatus("ACTIVE")
	l.AwaitReport(func(now, before guest.Console) error {
		if now.Last().ID == before.Last().ID || !now.Ready {
			return fmt.Errorf("it has the boots %+v", now.Boots)
		}
		return nil
	}, before)
	c.expect(c.diskOf(l, data.volume, 0), "first")

	cloneID := c.CloneServer(via, l.ID, "copy", "--from-snapshot", "second")
	for _, mark := range []string{"first", "second"} {
		c.Kilonova(via, "snapshot", "delete", l.ID, mark)
	}
	c.Eventually("the pool has no disk of a snapshot", harness.ActLimit, func() error {
		if images := c.rbd("list"); strings.Contains(images, "-disk") {
			return fmt.Errorf("it has %s", images)
		}
		return nil
	})
	clone := c.awaitBooted(cloneID)
	c.expect(c.diskOf(clone, c.volumesOf(clone)[1], 0), "second")
}
