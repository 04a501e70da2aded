package cluster

import (
	"fmt"
	"strings"
	"testing"
)

func (w *testCluster) wantBackupUsage(want BackupTotal) {
	w.t.Helper()
	if got := w.s.View().BackupUsage(home); got != want {
		w.t.Fatalf("the usage is %+v, want %+v", got, want)
	}
}

// withScheduledVolume returns a cluster with the volume v of 1 GiB and a member's schedule for it.
func withScheduledVolume(t *testing.T) *testCluster {
	w := withBackups(t)
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", first)
	w.do(someBackupSchedule(ScheduledSources{Project: true}))
	return w
}

// A schedule passes the default number of backups and is charged for its largest one. It keeps
// running over the quota, unless its source grows.
func TestBackupQuota_ChargesAScheduleOnceForEachSource(t *testing.T) {
	w := withScheduledVolume(t)
	run := func(suffix string) { w.do(w.startBackup(w.runSchedule(suffix).Backups[0].ID)) }
	for i := range 12 {
		run(fmt.Sprint(i))
	}
	w.wantBackupUsage(BackupTotal{0, 1})
	w.takeBackup(&CreateBackup{ID: "manual", Volume: "v"})
	w.limit(QuotaBackupGigabytes, 1)
	run("-over")
	w.wantBackupUsage(BackupTotal{1, 2})

	w.do(&ExtendVolume{ID: "v", SizeGiB: 3})
	w.made("v")
	if w.runSchedule("-refused"); !strings.Contains(w.backupSchedule().Run.Fault, "Requested 2G, quota is 1G") {
		t.Errorf("the run is %+v", w.backupSchedule().Run)
	}
	w.limit(QuotaBackupGigabytes, 4)
	run("-large")
	w.wantBackupUsage(BackupTotal{1, 4})
	for _, id := range []BackupID{"v-large", "v0", "manual"} {
		w.do(&DeleteBackup{ID: id})
		w.do(&ReportBackupDeleted{ID: id})
	}
	w.wantBackupUsage(BackupTotal{0, 1})
}

func TestBackupQuota_CoversGrowthWhileQueued(t *testing.T) {
	w := withScheduledVolume(t)
	w.limit(QuotaBackupGigabytes, 5)
	w.do(&CreateBackup{ID: "fits", Volume: "v"})
	w.do(&CreateBackup{ID: "manual", Volume: "v"})
	w.runSchedule("1")
	w.do(&ExtendVolume{ID: "v", SizeGiB: 3})
	w.made("v")
	w.do(w.startBackup("fits"))
	for _, id := range []BackupID{"manual", "v1"} {
		w.startBackup(id)
		w.wantBackup(id, BackupError, "Requested 2G, quota is 5G")
	}
	w.wantBackupUsage(BackupTotal{2, 5})
}

func TestBackupSchedule_OfAMemberNeedsABoundedRetention(t *testing.T) {
	w := withBackups(t)
	put := someBackupSchedule(ScheduledSources{Project: true})
	for _, keep := range []BackupRetention{{}, {Last: maxMemberBackupsKept, Monthly: 1}} {
		put.Schedule.Keep = keep
		w.refuse(put, Invalid, "needs a retention")
	}
	put.Schedule.Managed = true
	w.do(put)
}

func TestBackupSchedule_DropsTheFailuresOfAFormerSource(t *testing.T) {
	w := withScheduledVolume(t)
	w.runSchedule("1")
	w.do(&DeleteVolume{ID: "v"})
	w.wantScheduled("v1:error")
	w.runSchedule("2")
	w.wantScheduled("")
	w.wantBackupUsage(BackupTotal{})
}

func TestBackupSchedule_WaitsForABusyVolume(t *testing.T) {
	w := withScheduledVolume(t)
	w.do(&ExtendVolume{ID: "v", SizeGiB: 2})
	w.refuse(&CreateBackup{ID: "manual", Volume: "v"}, Invalid, "available or in-use")
	w.runSchedule("1")
	w.made("v")
	w.do(w.startBackup("v1"))
	w.wantScheduled("v1:available")
}

func TestBackupFault_OmitsTheTargetsLocation(t *testing.T) {
	w := withBackups(t)
	s3 := someBackupTarget("s3")
	s3.Target.Dir, s3.Target.S3 = "", &BackupS3{URL: "https://store.example:9000/bucket/prefix", AccessKey: "a", SecretKey: "b"}
	w.do(s3)
	for _, c := range []struct{ target, fault, want string }{
		{"t", "open /srv/t/chunks: disk full", "open <target>/chunks: disk full"},
		{"s3", `Get "https://store.example:9000/bucket?prefix=prefix": lookup store.example failed`, `Get "<target>": lookup <target> failed`},
	} {
		id := BackupID(c.target)
		w.do(&CreateBackup{ID: id, Volume: "v", Target: c.target})
		w.do(&ReportBackup{ID: id, Manifest: w.startBackup(id).Manifest, Error: c.fault})
		w.wantBackup(id, BackupError, c.want)
	}
	for e := range w.s.View().Events(home, 0) {
		if strings.Contains(e.Message, "/srv/t") || strings.Contains(e.Message, "store.example") {
			t.Errorf("an event says %q", e.Message)
		}
	}
}

func TestBackupQuota_LimitsWhatDeletedBackupsTake(t *testing.T) {
	w := withScheduledVolume(t)
	w.limit(QuotaBackupGigabytes, 1)
	for _, id := range []BackupID{"one", "two"} {
		w.takeBackup(&CreateBackup{ID: id, Volume: "v"})
		w.do(&DeleteBackup{ID: id, Keep: Day})
	}
	w.refuse(&CreateBackup{ID: "three", Volume: "v"}, OverQuota, "deleted backups")
	w.do(&RecoverBackup{ID: "two"})
}
