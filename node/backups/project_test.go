package backups

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A run saves a project whose description is large. Only its last backups have that in their manifests, where
// 0.6.0 looks for it. Each of the others still describes the project when it is the only one left.
func TestLoop_BackupsOfARunShareALargeProject(t *testing.T) {
	const volumes, saved = 150, 8 + maxBackups
	n := newTestNode(t)
	project := n.Projs["demo"]
	n.do(&cluster.PutQuota{Quota: cluster.Quota{Project: project, Limits: map[cluster.QuotaName]int64{cluster.QuotaVolumes: -1, cluster.QuotaBackups: -1}}})
	for i := range volumes {
		n.do(&cluster.CreateVolume{Volume: cluster.Volume{
			ID: cluster.VolumeID(fmt.Sprint("v", i)), Name: strings.Repeat("n", 250), Project: project, User: "u1", SizeGiB: 1, Type: cluster.DefaultVolumeType,
		}})
	}
	for i := range saved {
		n.do(&cluster.CreateBackup{ID: cluster.BackupID(fmt.Sprint("b", i)), Volume: cluster.VolumeID(fmt.Sprint("v", i))})
	}
	n.run()
	var all []*cluster.Backup
	for i := range saved {
		all = append(all, n.finished(cluster.BackupID(fmt.Sprint("b", i)), cluster.BackupAvailable, ""))
	}

	var shared []*cluster.Backup
	for _, b := range all {
		m, err := n.repository().Manifest(t.Context(), b.Stored.Manifest)
		n.check(err)
		if len(m.Description) < maxRepeatedDescription {
			shared = append(shared, b)
		}
		if p, _ := cluster.DecodeSavedProject(m.Description); p == nil && b == cluster.LatestOf(all).Last() {
			t.Errorf("the manifest of the last backup, %s, does not describe the project", b.ID)
		}
	}
	if len(shared) < saved-maxBackups {
		t.Fatalf("only %d of %d manifests are small", len(shared), saved)
	}
	n.stop() // The collector then finds many deletions at once.
	kept := shared[len(shared)-1]
	for _, b := range all {
		if b != kept {
			n.do(&cluster.DeleteBackup{ID: b.ID})
		}
	}
	n.run()
	n.await("the others are deleted", func(v *cluster.View) bool { return len(slices.Collect(v.BackupsToDelete("t"))) == 0 })
	if left := n.manifests(); !slices.Equal(left, []string{kept.Stored.Manifest}) {
		t.Errorf("the target has the manifests %v", left)
	}
	p, err := Targets{}.SavedProject(t.Context(), n.Local(), kept)
	if err != nil || p == nil || len(p.Volumes) != volumes || len(kept.Stored.Disks) != 1 {
		t.Errorf("the backup with the disks %v describes its project as %.100v: %v", kept.Stored.Disks, p, err)
	}
	n.survivesADamagedDescription(kept)
}

// survivesADamagedDescription damages the only data of a backup of an empty volume, which is its description.
// The backup stays available, says what it lacks, and is still copied to a second target.
func (n *testNode) survivesADamagedDescription(b *cluster.Backup) {
	chunks, _ := filepath.Glob(n.dir + "/chunks/*/*/*")
	for _, path := range chunks {
		n.check(os.WriteFile(path, []byte("damaged"), 0o600))
	}
	n.maintain(cluster.MaintainBackupTarget{Verify: true})
	n.finished(b.ID, cluster.BackupAvailable, "description of its project is damaged")
	if _, err := (Targets{}).SavedProject(n.t.Context(), n.Local(), b); err == nil || n.lastEvent("backup.damaged").Object != string(b.ID) {
		n.t.Errorf("reading the description gives %v, or no event names the backup", err)
	}
	second := cluster.BackupTarget{ID: "u", Name: "second", Dir: n.t.TempDir(), Home: n.Node.ID, RecoveryKey: n.target().RecoveryKey}
	_, err := Targets{}.Prepare(n.t.Context(), n.Local(), &second, false)
	n.check(err)
	n.do(&cluster.CreateBackupTarget{Target: second})
	n.do(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "s", Name: "s", Target: "u", Of: cluster.ScheduledSources{Target: "t"}, Calendar: "daily", Managed: true,
	}})
	n.do(&cluster.BeginScheduledRun{ID: "s"})
	s, _ := n.Local().BackupSchedule("s")
	n.do(&cluster.AdvanceScheduledRun{ID: "s", Revision: s.Revision, Number: 1, Done: true,
		Backups: []cluster.ScheduledBackup{{ID: "copy", Kind: b.Kind, Source: string(b.ID)}}})
	n.finished("copy", cluster.BackupAvailable, "")
	n.stop()
}

// A backup that took hours ends together with a short one. Neither may get the other's description.
func TestDescriptions_AreSharedOnlyByBackupsOfOneMoment(t *testing.T) {
	n := newTestNode(t)
	n.do(&cluster.CreateBackup{ID: "b", Server: server})
	queued, _ := n.Local().Backup("b")
	var d projectDescriptions
	b, began := *queued, cluster.At(time.Now())
	d.recent.Store(b.Project, &sharedDescription{view: n.Local(), moment: began})
	for after, want := range map[time.Duration]bool{time.Second: true, time.Hour: false, -time.Hour: false} {
		b.Times.Data = began.Add(after)
		if _, got := d.find(&b); got != want {
			t.Errorf("a backup from %v later gets the description: %t", after, got)
		}
	}
}
