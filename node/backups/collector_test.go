package backups

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

func (n *testNode) delete(id cluster.BackupID) {
	n.t.Helper()
	n.do(&cluster.DeleteBackup{ID: id})
	n.await("the backup is deleted", func(v *cluster.View) bool { _, ok := v.Backup(id); return !ok })
}

// maintain asks for a verification or a collection, and waits for its end.
func (n *testNode) maintain(o cluster.MaintainBackupTarget) cluster.BackupTargetHealth {
	n.t.Helper()
	o.ID = "t"
	n.do(&o)
	n.await("the maintenance has ended", func(*cluster.View) bool {
		h := n.target().Health
		return h.VerifyRequested == 0 && h.CollectRequested == 0
	})
	return n.target().Health
}

// damageChunk changes one byte of a chunk of data.
func (n *testNode) damageChunk() {
	n.check(filepath.WalkDir(n.dir, func(path string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(path)
		if err != nil || len(data) < mib {
			return err
		}
		data[100]++
		n.check(os.WriteFile(path, data, 0o600))
		return fs.SkipAll
	}))
}

// A deletion is interrupted twice and completed. The collection frees only that backup's chunks, and
// keeps those of a manifest that the catalog has forgotten.
func TestCollector_FreesOnlyWhatWasDeleted(t *testing.T) {
	n := newTestNode(t)
	n.run()
	unknown := n.take(cluster.CreateBackup{ID: "unknown", Server: server})
	content, target := n.content("root"), *n.target()
	n.do(&cluster.DeleteBackupTarget{ID: "t", Force: true})
	n.do(&cluster.CreateBackupTarget{Target: target})
	n.write("root", 0, diskSize)
	n.take(cluster.CreateBackup{ID: "deleted", Server: server})
	n.write("root", 0, mib)
	kept := n.take(cluster.CreateBackup{ID: "kept", Server: server})

	n.inject(pointDeleting + "=1*error;" + pointDeleted + "=1*error")
	n.delete("deleted")
	if h := n.maintain(cluster.MaintainBackupTarget{Collect: true}); h.StoredBytes/mib != 7 || h.WaitingBytes/mib != 1 {
		t.Errorf("before the day of waiting the target has %+v", h)
	}
	if h := n.maintain(cluster.MaintainBackupTarget{Collect: true, Now: true}); h.StoredBytes/mib != 6 || h.LastCollected == 0 {
		t.Errorf("after the collection the target has %+v", h)
	}
	n.matches(kept, "root")
	if all := n.manifests(); !slices.Equal(all, []string{"kept", "unknown"}) || !slices.Equal(n.stored(unknown, "root"), content) {
		t.Errorf("the repository has %q, or the forgotten backup has changed", all)
	}
}

// A target is copied without its manifests. The copy is refused as the new location. At the present
// location, their loss stops the collection, even after a verification has found the backup damaged.
func TestCollector_DeletesNothingWhileAKnownBackupIsNotListed(t *testing.T) {
	n := newTestNode(t)
	n.run()
	b := n.take(cluster.CreateBackup{ID: "b", Server: server})
	folder, aside := filepath.Join(n.dir, "backups"), filepath.Join(n.files, "backups")
	n.check(os.Rename(folder, aside))
	moved := *n.target()
	moved.Dir = t.TempDir()
	n.check(os.CopyFS(moved.Dir, os.DirFS(n.dir)))
	if err := (Targets{}).Try(t.Context(), n.Local(), &moved, false); err == nil || !strings.Contains(err.Error(), "have no manifest") {
		t.Errorf("the incomplete copy gives %v", err)
	}
	n.check(Targets{}.Try(t.Context(), n.Local(), n.target(), false)) // New credentials can still be set.

	n.maintain(cluster.MaintainBackupTarget{Verify: true})
	n.finished("b", cluster.BackupError, "damaged")
	h := n.maintain(cluster.MaintainBackupTarget{Collect: true, Now: true})
	if e := n.lastEvent("backup_target.collected"); !strings.Contains(h.CollectFault, "have no manifest") || !e.Failed {
		t.Errorf("the target has %+v, and the event is %+v", h, e)
	}
	n.check(os.Rename(aside, folder))
	if n.matches(b, "root"); n.maintain(cluster.MaintainBackupTarget{Collect: true}).CollectFault != "" {
		t.Error("the fault stays although the manifest is back")
	}
}

func (n *testNode) lastEvent(action string) (last cluster.LogEvent) {
	for e := range n.Local().Events("", 0) {
		if e.Action == action {
			last = *e
		}
	}
	return last
}

// A backup uses the chunks of a deleted one, and garbage is collected before its manifest is written.
func TestCollector_IsSafeBesideABackup(t *testing.T) {
	n := newTestNode(t)
	n.timing.recollect, n.timing.unused = 10*time.Millisecond, 0
	n.run()
	n.take(cluster.CreateBackup{ID: "old", Server: server})
	n.write("root", 0, mib)
	reached, resume := n.pauseAt(pointConfirmed)
	n.do(&cluster.CreateBackup{ID: "new", Server: server})
	reached()
	n.delete("old")
	if h := n.maintain(cluster.MaintainBackupTarget{Collect: true}); h.WaitingBytes < mib {
		t.Errorf("%d bytes are deferred", h.WaitingBytes)
	}
	resume()
	b := n.finished("new", cluster.BackupAvailable, "")
	n.await("the deferred garbage is collected", func(*cluster.View) bool { return n.target().Health.WaitingBytes == 0 })
	// That collection may have listed the chunks before the backup stored its last ones.
	if h := n.maintain(cluster.MaintainBackupTarget{Collect: true}); h.StoredBytes/mib != 3 {
		t.Errorf("%d bytes are stored", h.StoredBytes)
	}
	n.matches(b, "root")
}

// A chunk rots. The verification puts its backups in error, the next backup stores the chunk again, and
// that repairs them.
func TestCollector_FindsDamageThatTheNextBackupRepairs(t *testing.T) {
	n := newTestNode(t)
	n.run()
	n.take(cluster.CreateBackup{ID: "1", Server: server})
	n.take(cluster.CreateBackup{ID: "2", Server: server})
	n.damageChunk()
	n.do(&cluster.VerifyBackup{ID: "2"})
	n.finished("2", cluster.BackupError, "damaged")
	n.maintain(cluster.MaintainBackupTarget{Verify: true})
	n.finished("1", cluster.BackupError, "damaged")
	if got := n.metric("kilonova_backups_damaged"); got != 2 {
		t.Errorf("the metric counts %v damaged backups", got)
	}
	n.matches(n.take(cluster.CreateBackup{ID: "3", Server: server}), "root")
	n.maintain(cluster.MaintainBackupTarget{Verify: true})
	n.matches(n.finished("1", cluster.BackupAvailable, ""), "root")
}

func (n *testNode) metric(name string) float64 {
	families, err := n.registry.Gather()
	n.check(err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	n.t.Fatalf("there is no metric %s", name)
	return 0
}

func TestCollector_VerifiesAndCollectsPeriodically(t *testing.T) {
	n := newTestNode(t)
	n.timing.verify, n.timing.collect = 20*time.Millisecond, 20*time.Millisecond
	n.run()
	b := n.take(cluster.CreateBackup{ID: "b", Server: server})
	n.await("the backup is verified and garbage is collected", func(v *cluster.View) bool {
		now, _ := v.Backup("b")
		return now.Times.Verified != 0 && n.target().Health.LastCollected > b.Times.Finished
	})
}

// Another cluster adopts the repository. This one stops writing, until the adoption is undone.
func TestTargets_HandARepositoryToOneCluster(t *testing.T) {
	n, other := newTestNode(t), newTestNode(t)
	n.run()
	prepare := func(of *testNode, key string, adopt bool) error {
		_, err := Targets{}.Prepare(t.Context(), of.Local(), &cluster.BackupTarget{Dir: n.dir, RecoveryKey: key}, adopt)
		return err
	}
	for want, err := range map[string]error{
		"adopt it":                    prepare(other, "", false),
		"does not belong":             prepare(other, other.target().RecoveryKey, true),
		"not a recovery key":          prepare(other, "", true),
		"has this repository already": prepare(n, n.target().RecoveryKey, true),
	} {
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "KNRK1-") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	undo, err := Targets{}.Prepare(t.Context(), other.Local(), &cluster.BackupTarget{Dir: n.dir, RecoveryKey: n.target().RecoveryKey}, true)
	n.check(err)
	n.do(&cluster.CreateBackup{ID: "refused", Server: server})
	n.finished("refused", cluster.BackupError, "another cluster")
	undo(t.Context())
	n.take(cluster.CreateBackup{ID: "taken", Server: server})
}

// A cluster is restored from its state. It leaves the repository to the former cluster until the
// operator confirms that this one is gone.
func TestCollector_AdoptsAfterAConfirmedRestore(t *testing.T) {
	n := newTestNode(t)
	former := n.Local().Authority().ClusterID
	n.Node.ID = "new"
	n.do(&cluster.RestoreCluster{
		From: former, Authority: cluster.Authority{ClusterID: "restored"}, Node: n.Node,
		Project: cluster.Project{ID: "p", Name: "admin"}, Admin: cluster.User{ID: "u", Name: "admin"},
	})
	decide := func() []cluster.Op {
		return newSupervisor().decide(n.Local(), func() map[cluster.NodeID]bool { return map[cluster.NodeID]bool{"new": true} }, time.Now())
	}
	if ops := decide(); len(ops) > 0 {
		t.Fatalf("before the confirmation the leader proposes %+v", ops[0])
	}
	n.do(&cluster.ConfirmRestore{})
	n.do(decide()[0])
	n.run()
	r := n.repository()
	n.await("the repository is adopted", func(*cluster.View) bool { return r.CheckOwner(t.Context()) == nil })
	n.take(cluster.CreateBackup{ID: "b", Cluster: true})
}
