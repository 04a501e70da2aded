package ceph

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A server in Ceph is backed up twice while it runs. The second backup reads only what changed, one
// RBD snapshot stays, and a restore brings the data back without touching the volume's snapshots.
func TestRBD_BackupReadsChangesAndRestores(t *testing.T) {
	c := newRBDCloud(t, 1)
	dir := c.Nodes[0].Host.DataDir() + "-backups"
	_, err := c.Nodes[0].Host.Run(c.Ctx, "mkdir", "-p", dir)
	c.Must(err)
	c.post("/cluster/v1/backup-targets", "backup_target", harness.Object{"name": "disk", "dir": dir})
	l := c.boot("saved", "")
	data := c.attach(l, c.MakeVolume("data", harness.Object{"volume_type": rbdType}))
	l.Command("dd if=/dev/zero bs=1M count=48 | tr '\\0' x | dd of=" + data.device + " bs=1M conv=fsync")
	backUp := func(text string) (id string, read int64) {
		c.write(data, text)
		id = c.post("/cluster/v1/backups", "backup", harness.Object{"server": l.ID})
		c.awaitStatus("/cluster/v1/backups/"+id, "available")
		var got struct {
			Backup struct {
				Read int64 `json:"read_bytes"`
			}
		}
		c.Must(c.Get(c.Ctx, c.Nodes[0], "/cluster/v1/backups/"+id, &got))
		return id, got.Backup.Read
	}
	_, full := backUp("first")
	before := l.Report()
	second, increment := backUp("second")
	if t.Logf("the backups read %d and %d bytes", full, increment); full < 48<<20 || full > 256<<20 || increment == 0 || increment > 8<<20 {
		t.Error("the backups did not read only the data, and then only the changes")
	}
	c.write(data, "later")
	snapshot := c.snapshot(data.volume)
	if kept := c.rbd("snap", "list", "kilonova-"+data.volume); strings.Count(kept, "backup-") != 1 {
		t.Errorf("the volume has the RBD snapshots %s", kept)
	}

	l.KeepsRunning(before)
	l.Action("os-stop", nil)
	l.AwaitStatus("SHUTOFF")
	c.post("/cluster/v1/backups/"+second+"/restore", "restore", harness.Object{"replace": true})
	c.awaitStatus("/cluster/v1/backups/"+second, "available")
	if c.AwaitSettled(l.ID).Status == "SHUTOFF" {
		l.Action("os-start", nil)
	}
	l.AwaitStatus("ACTIVE")
	l = c.awaitBooted(l.ID)
	c.expect(c.diskOf(l, c.volumesOf(l)[1], 0), "second")
	c.expect(c.attach(l, c.MakeVolume("later", harness.Object{"snapshot_id": snapshot})), "later")
}
