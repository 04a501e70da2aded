package ceph

import (
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A running guest's own root disk and an encrypted volume move into Ceph and back.
func TestRBD_DisksMoveLive(t *testing.T) {
	c := newRBDCloud(t, 1)
	l := c.awaitBooted(c.CreateServer(c.Nodes[0], c.PlainServer("moved")))
	data := c.attach(l, c.MakeVolume("data", harness.Object{"volume_type": "local-encrypted"}))
	for _, pool := range []string{rbdType, "local"} {
		c.write(data, "before-"+pool)
		before := l.Report()
		c.Kilonova(c.Nodes[0], "server", "move-disks", l.ID, "--pool", pool)
		l.KeepsRunning(before)
		c.expect(data, "before-"+pool)
	}
	before := l.Report()
	l.Action("reboot", harness.Object{"type": "HARD"})
	l.AwaitStatus("ACTIVE")
	l.Reboots(before)
}
