package cluster

import "testing"

// A deleted server's backup is not orphaned once another site has backed the server up.
func TestBackupOrphaned_NotWhileAnotherSiteHasTheServer(t *testing.T) {
	w := backedUpServer(t)
	own := collect(w.s.t.findBackups(BackupQuery{Source: "a"}))[0]
	if w.s.t.isOrphaned(own) {
		t.Error("the backup of a server that exists is orphaned")
	}
	w.do(&DeleteInstance{ID: "a"})
	w.do(&ReportInstances{Node: first, Reports: []InstanceReport{{ID: "a", Epoch: 1, Gone: true}}})
	if !w.s.t.isOrphaned(own) {
		t.Error("the backup of a deleted server is not orphaned")
	}
	theirs, saved, server := *own, *own.Saved, *own.Saved.Server
	server.Takeovers++
	saved.Cluster, saved.Server = "other", &server
	theirs.ID, theirs.Saved, theirs.Times.Data = "theirs", &saved, own.DataTime()+1
	w.s.backup().putBackup(&theirs)
	if w.s.t.isOrphaned(own) || w.s.t.isOrphaned(&theirs) {
		t.Error("the backups of a server that another site runs are orphaned")
	}
}
