package backups

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
)

// collectNow runs a garbage collection without its day of waiting.
func (n *testNode) collectNow() {
	n.t.Helper()
	n.do(&cluster.MaintainBackupTarget{ID: "t", Collect: true, Now: true})
	n.await("the collection has ended", func(*cluster.View) bool { return n.target().Health.CollectRequested == 0 })
}

// A collection keeps the chunks of a deleted backup, and stops if its manifest is not listed.
func TestCollect_KeepsDeletedBackupsRecoverable(t *testing.T) {
	n := newTestNode(t)
	n.run()
	n.do(&cluster.UpdateBackupTarget{ID: "t", Policy: &cluster.BackupTargetPolicy{KeepDeleted: day}})
	n.take(cluster.CreateBackup{ID: "b", Server: server})
	n.do(&cluster.DeleteBackup{ID: "b"})
	n.collectNow()
	folder := filepath.Join(n.dir, "backups")
	n.check(os.Rename(folder, folder+"-aside"))
	if n.collectNow(); n.target().Health.CollectFault == "" {
		t.Error("a collection ran without the manifest of the deleted backup")
	}
	n.check(os.Rename(folder+"-aside", folder))
	n.do(&cluster.RecoverBackup{ID: "b"})
	n.matches(n.finished("b", cluster.BackupAvailable, ""), cluster.RootDiskID)
}

// A copy whose node restarts half way is taken again. It reads no disk, and the second target alone
// then has the data and the description of the project.
func TestCopy_ContinuesAfterARestartWithoutReadingTheGuest(t *testing.T) {
	n := newTestNode(t)
	n.run()
	n.take(cluster.CreateBackup{ID: "b", Server: server})
	second := cluster.BackupTarget{ID: "u", Name: "second", Dir: t.TempDir(), Home: n.Node.ID, RecoveryKey: n.target().RecoveryKey}
	_, err := Targets{}.Prepare(t.Context(), n.Local(), &second, false)
	n.check(err)
	n.do(&cluster.CreateBackupTarget{Target: second})
	n.do(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "s", Name: "s", Target: "u", Of: cluster.ScheduledSources{Target: "t"}, Calendar: "daily", Managed: true,
	}})
	reached, resume := n.pauseAt(pointCopying)
	n.do(&cluster.BeginScheduledRun{ID: "s"})
	s, _ := n.Local().BackupSchedule("s")
	n.do(&cluster.AdvanceScheduledRun{ID: "s", Revision: s.Revision, Number: 1, Done: true,
		Backups: []cluster.ScheduledBackup{{ID: "copy", Kind: cluster.BackupOfServer, Source: "b"}}})
	reached()
	n.stop()
	resume()
	n.run()
	copied := n.finished("copy", cluster.BackupAvailable, "")
	if n.request.Name != "b" || copied.Run.Attempts != 2 {
		t.Errorf("the hypervisor was last asked for %q, and the copy took %d attempts", n.request.Name, copied.Run.Attempts)
	}

	if copies, _ := n.Local().BackupTarget("u"); copies.Health.Disk == "" || copies.Health.Disk != n.target().Health.Disk {
		t.Errorf("two temporary directories are on the disks %q and %q", copies.Health.Disk, n.target().Health.Disk)
	}

	n.stop()
	n.do(&cluster.DeleteBackupTarget{ID: "t", Force: true})
	second.ID, second.Name = "t", "vault"
	n.do(&cluster.DeleteBackupTarget{ID: "u", Force: true})
	n.do(&cluster.CreateBackupTarget{Target: second})
	n.matches(copied, cluster.RootDiskID)
	copied = new(*copied)
	copied.Target = "t"
	if p, err := (Targets{}).SavedProject(t.Context(), n.Local(), copied); err != nil || p == nil || p.Name != "demo" {
		t.Errorf("the copy describes the project %+v: %v", p, err)
	}
}

// The clock gets all the time of one leader, none twice, and none from before a new leader saw it.
func TestClockKeeper_CountsOnlyWhatItMeasured(t *testing.T) {
	n := newTestNode(t)
	n.run()
	n.take(cluster.CreateBackup{ID: "b", Server: server, Protect: day})
	now := time.Now()
	lead := func(d time.Duration) time.Duration {
		var k clockKeeper
		for end := now.Add(d); !now.After(end); now = now.Add(leadEvery) {
			if op := k.advance(n.Local(), now); op != nil {
				n.do(op)
			}
		}
		clock, _, _ := n.Local().BackupClock()
		return clock.Elapsed
	}
	if got := lead(10*time.Minute + 30*time.Second); got != 10*time.Minute {
		t.Errorf("after ten and a half minutes the clock shows %v", got)
	}
	now = now.Add(365 * day)
	if got := lead(time.Minute); got != 11*time.Minute {
		t.Errorf("after a minute of the next leader the clock shows %v", got)
	}
}

// A backup keeps to its target's limit.
func TestBandwidth_LimitsABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.run()
		n.do(&cluster.UpdateBackupTarget{ID: "t", Policy: &cluster.BackupTargetPolicy{Bandwidth: mib / 4}})
		began := time.Now()
		n.take(cluster.CreateBackup{ID: "b", Server: server})
		want := time.Second * (diskSize - repository.MaxTransfer) / (mib / 4)
		if took := time.Since(began); took < want || took > want+time.Second {
			t.Errorf("the backup took %v of virtual time, want %v", took, want)
		}
	})
}
