package backups

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A scheduled backup neither freezes the guest nor looks for its parent's chunks. One on request does both.
func TestLoop_ScheduledBackupIsCheap(t *testing.T) {
	n := newTestNode(t)
	n.run()
	n.do(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "s", Name: "often", Project: n.Projs["demo"], Target: "t", Of: cluster.ScheduledSources{Server: server},
		Calendar: "daily", Managed: true, Options: &cluster.ScheduleOptions{SkipFreeze: true},
	}})
	first := n.take(cluster.CreateBackup{ID: "first", Server: server})
	chunks, err := n.repository().Chunks(t.Context(), first.Stored.Manifest)
	n.check(err)
	n.check(os.Remove(filepath.Join(n.dir, chunks[1])))

	scheduled := n.take(cluster.CreateBackup{ID: "scheduled", Server: server, Schedule: "s"})
	if scheduled.Stored.Quiesced || scheduled.Run.Progress.UploadedBytes != 0 {
		t.Errorf("the scheduled backup has %+v and %+v", scheduled.Stored, scheduled.Run.Progress)
	}
	requested := n.take(cluster.CreateBackup{ID: "requested", Server: server})
	if !requested.Stored.Quiesced {
		t.Error("the backup on request did not freeze the guest")
	}
	n.matches(requested, cluster.RootDiskID)
	n.matches(scheduled, cluster.RootDiskID)
}
