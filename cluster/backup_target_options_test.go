package cluster

import (
	"strings"
	"testing"
)

// A cluster reads another's target. Nothing that would write to it is accepted until it is adopted.
func TestBackupTarget_ReadOnlyIsNeverWrittenTo(t *testing.T) {
	w := newTestCluster(t)
	w.do(someBackupTarget("t"))
	saved := *w.takeBackup(&CreateBackup{ID: "b", Cluster: true})
	w.do(&DeleteBackupTarget{ID: "t", Force: true})
	reader := someBackupTarget("r")
	reader.Target.ReadOnly = true
	w.do(reader)
	w.do(&ImportBackup{Target: "r", Backup: saved})

	w.refuse(&CreateBackup{ID: "c", Cluster: true}, Conflict, "no backup target")
	w.refuse(&CreateBackup{ID: "c", Cluster: true, Target: "r"}, Conflict, "read-only")
	w.refuse(&DeleteBackup{ID: "b", Force: true}, Conflict, "read-only")
	w.refuse(&MaintainBackupTarget{ID: "r", Collect: true}, Conflict, "read-only")
	w.refuse(&UpdateBackupTarget{ID: "r", Default: true}, Invalid, "read-only")
	w.do(&ForgetBackup{ID: "b"})

	w.do(someBackupTarget("own"))
	if target, ok := w.s.View().BackupTarget(""); !ok || target.ID != "own" {
		t.Errorf("the default target is %v", target)
	}
	w.do(&DeleteBackupTarget{ID: "own"})
	w.refuse(&CreateBackup{ID: "c", Cluster: true}, Conflict, "no backup target")
	w.do(&UpdateBackupTarget{ID: "r", Writable: true})
	w.takeBackup(&CreateBackup{ID: "c", Cluster: true})
}

// A verification cannot read two backups. The target has the fault until neither is unreadable.
func TestBackupTarget_HasAFaultWhileABackupIsUnreadable(t *testing.T) {
	w := newTestCluster(t)
	w.do(someBackupTarget("t"))
	fault := func() string {
		target, _ := w.s.View().BackupTarget("t")
		return w.s.View().VerifyFault(target)
	}
	for _, id := range []BackupID{"a", "b"} {
		w.takeBackup(&CreateBackup{ID: id, Cluster: true})
		w.do(&VerifyBackup{ID: id})
		w.do(&ReportBackupVerified{ID: id, Node: first, Unreadable: "it is archived"})
		if b := w.backup(id); b.Status != BackupAvailable || b.Stored.VerifyRequested || b.Times.Verified != 0 {
			t.Errorf("the backup is %+v", b)
		}
	}
	w.do(&ReportBackupVerified{ID: "a", Node: first})
	if !strings.Contains(fault(), "it is archived") {
		t.Errorf("with one unreadable backup the fault is %q", fault())
	}
	w.do(&DeleteBackup{ID: "b"})
	w.do(&ReportBackupDeleted{ID: "b"})
	if fault() != "" {
		t.Errorf("without an unreadable backup the fault is %q", fault())
	}
}

func TestBackupTarget_OptionsWaitForTheUpgradeOfEveryNode(t *testing.T) {
	w := newTestCluster(t)
	old := someNode(first, "192.0.2.1")
	old.Commands = commandSet15 - 1
	w.do(&UpdateNode{Node: old})
	w.do(someBackupTarget("t"))
	w.refuse(&UpdateBackupTarget{ID: "t", VerifyDays: VerifyNever}, Conflict, "upgraded")
	w.refuse(&UpdateBackupTarget{ID: "t", S3: &BackupS3{URL: "u", Proxy: "p"}}, Conflict, "upgraded")
	w.refuse(&UpdateBackupTarget{ID: "t", S3: &BackupS3{URL: "u", CACert: strings.Repeat("x", maxLongText+1)}}, Invalid, "65536")
	w.refuse(&MaintainBackupTarget{ID: "t", Collect: true, Now: true}, Conflict, "upgraded")
}
