package cluster

import "testing"

func TestRestore_RequestsAVerificationOnlyAfterDamage(t *testing.T) {
	w := backedUpServer(t)
	for _, damaged := range []bool{false, true} {
		w.do(&ReplaceServer{Restore: restoreOf("b")})
		w.reportRestore(ReportBackupRestore{Error: "it cannot be read", Damaged: damaged})
		w.reportRestore(ReportBackupRestore{Discarded: true})
		if due := collect(w.s.View().BackupsToVerify("t")); (len(due) == 1) != damaged {
			t.Errorf("with damage %v, the backups to verify are %+v", damaged, due)
		}
	}
}

func TestImportBackup_KeepsKnownDamage(t *testing.T) {
	w := backedUpServer(t)
	again := *w.backup("b")
	again.ID = "again"
	target, _ := w.s.View().BackupTarget("t")
	w.do(&ReportBackupVerified{ID: "b", Node: target.Collector, Damage: "a chunk is missing"})
	w.do(&ImportBackup{Target: "t", Backup: again, Requested: true})
	w.wantBackup("again", BackupError, "a chunk is missing")
	w.do(&ReportBackupVerified{ID: "again", Node: target.Collector})
	w.wantBackup("again", BackupAvailable, "")
}
