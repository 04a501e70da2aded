package restorecheck

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// report makes the node report a server's power.
func report(c *resttest.Cloud, id cluster.InstanceID, r cluster.InstanceReport) {
	in, _ := c.Local().Instance(id)
	r.ID, r.Generation, r.Epoch = id, in.Generation, in.Epoch
	c.Must(&cluster.ReportInstances{Node: c.Node.ID, Reports: []cluster.InstanceReport{r}})
}

type agents map[cluster.InstanceID]bool

func (a agents) AgentConnected(_ context.Context, id cluster.InstanceID) (bool, error) {
	return a[id], nil
}

// Two backups wait for their tests. The first one's guest stays silent, so its test fails after the
// time limit, and the second begins only then.
func TestLead_FailsASilentGuestAndRunsOneTestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := resttest.NewCloud(t)
		c.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: c.Node.ID}})
		c.Must(&cluster.CreateInstances{Project: c.Projs["demo"], User: "u", Items: []cluster.NewInstance{{ID: "web", Name: "web", Hostname: "web", Node: c.Node.ID}},
			Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}}})
		report(c, "web", cluster.InstanceReport{Power: cluster.PowerRunning})
		for _, id := range []cluster.BackupID{"first", "second"} {
			c.Must(&cluster.CreateBackup{ID: id, Server: "web"})
			c.Must(&cluster.StartBackup{ID: id, Node: c.Node.ID, Manifest: string(id)})
			c.Must(&cluster.ReportBackup{ID: id, Manifest: string(id), Done: true, Disks: []cluster.BackupDisk{{Name: cluster.RootDiskID, Bytes: 1 << 30}}})
			c.Must(&cluster.TestBackup{ID: id})
		}
		log := slog.New(slog.DiscardHandler)
		go Lead(t.Context(), c, restore.ForTest, log)
		go (&Watcher{Node: c.Node.ID, Cluster: c, Agents: agents{"web": true}, Log: log,
			Answers: func(context.Context, cluster.PortID, netip.Addr, netip.Addr) (bool, error) { return false, nil }}).Run(t.Context())
		time.Sleep(time.Minute)

		test, _ := c.Local().RestoreTest("first")
		in, _ := c.Local().Instance(test.Server)
		c.Must(&cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: c.Node.ID})
		c.Must(&cluster.ReportBackupRestore{ID: in.Mode.Restore, Node: c.Node.ID, Attempt: 1, Done: true})
		report(c, in.ID, cluster.InstanceReport{Power: cluster.PowerRunning})
		want := func(firstDone, secondBegun bool) {
			t.Helper()
			b, _ := c.Local().Backup("first")
			second, _ := c.Local().RestoreTest("second")
			if result := b.Stored.Test; result.Passed || strings.Contains(result.Message, "did not come up") != firstDone || (second.Server != "") != secondBegun {
				t.Fatalf("the first result is %+v, and the second test %+v", result, second)
			}
		}
		time.Sleep(bootLimit - time.Minute)
		want(false, false)
		time.Sleep(2 * time.Minute)
		want(true, false)
		if in, _ = c.Local().Instance(in.ID); in.Wanted != cluster.WantDeleted {
			t.Error("the server of the failed test is not being deleted")
		}
		time.Sleep(cleanupLimit) // Its node never reports that it is gone.
		want(true, true)
	})
}
