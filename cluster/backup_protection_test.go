package cluster

import (
	"slices"
	"testing"
	"time"
)

// passBackupTime advances the backups' clock as a leader does.
func (w *testCluster) passBackupTime(d time.Duration) {
	w.t.Helper()
	for ; d > 0; d -= BackupClockStep {
		clock, _, _ := w.s.View().BackupClock()
		w.do(&AdvanceBackupClock{Number: clock.Number, By: min(d, BackupClockStep)})
	}
}

// No command deletes a protected backup or shortens its protection, until its time has passed.
func TestProtectedBackup_StaysUntilItsTime(t *testing.T) {
	w := withBackups(t)
	w.takeBackup(&CreateBackup{ID: "b", Volume: "v", Protect: time.Hour})
	w.do(&UpdateBackup{ID: "b", Status: BackupError})
	w.refuse(&DeleteBackup{ID: "b", Force: true, Purge: true}, Conflict, "is protected until")
	w.refuse(&DeleteBackupTarget{ID: "t", Force: true}, Conflict, "has protected backups")
	w.refuse(&ForgetBackup{ID: "b"}, Conflict, "taken by this cluster")
	w.refuse(&ProtectBackup{ID: "b", For: time.Minute}, Conflict, "cannot be shortened")
	w.do(&ProtectBackup{ID: "b", For: 2 * time.Hour})
	w.passBackupTime(119 * time.Minute)
	w.refuse(&DeleteBackup{ID: "b"}, Conflict, "is protected until")
	w.passBackupTime(4 * time.Minute)
	w.do(&DeleteBackup{ID: "b"})
	w.wantBackup("b", BackupDeleting, "")

	w.takeBackup(&CreateBackup{ID: "damaged", Volume: "v"})
	w.do(&ReportBackupVerified{ID: "damaged", Node: first, Damage: "Its manifest is gone."})
	w.refuse(&ProtectBackup{ID: "damaged", For: time.Hour}, Conflict, "is damaged")

	w.knows("n2", commandSet15-1)
	w.refuse(&CreateBackup{ID: "c", Volume: "v", Protect: time.Hour}, Conflict, "upgraded")
}

// A node whose clock is a year ahead takes the cluster's time with it, and a faulty leader reports that
// a year has passed. Neither ends a protection or the time to recover a backup.
func TestProtectedBackup_OutlastsAClockThatJumpsAhead(t *testing.T) {
	w := withBackups(t)
	w.do(&UpdateBackupTarget{ID: "t", Policy: &BackupTargetPolicy{KeepDeleted: Day}})
	w.takeBackup(&CreateBackup{ID: "b", Volume: "v", Protect: Day})
	w.takeBackup(&CreateBackup{ID: "deleted", Volume: "v"})
	w.do(&DeleteBackup{ID: "deleted"})
	before := w.s.View().Time()

	w.now = w.now.Add(366 * Day)
	clock, _, _ := w.s.View().BackupClock()
	w.do(&AdvanceBackupClock{Number: clock.Number, By: 366 * Day})
	if w.s.View().Time() < before.Add(366*Day) {
		t.Fatal("the cluster's time did not jump")
	}
	w.refuse(&AdvanceBackupClock{Number: clock.Number, By: time.Minute}, Stale, "changed")
	w.refuse(&DeleteBackup{ID: "b"}, Conflict, "is protected until")
	w.do(&RecoverBackup{ID: "deleted"})
}

// A deleted backup leaves the lists and the quota, can be recovered, and goes to the collector when its
// time is up. Its data cannot be imported meanwhile.
func TestDeletedBackup_CanBeRecoveredForAWhile(t *testing.T) {
	w := withBackups(t)
	w.do(&UpdateBackupTarget{ID: "t", Policy: &BackupTargetPolicy{KeepDeleted: time.Hour}})
	record := *w.takeBackup(&CreateBackup{ID: "b", Volume: "v"})
	w.do(&DeleteBackup{ID: "b"})
	view := w.s.View()
	if _, listed := view.Backup("b"); listed || view.BackupUsage(home) != (BackupTotal{}) || len(slices.Collect(view.BackupsToDelete("t"))) != 0 {
		t.Fatal("the deleted backup is listed, charged or handed to the collector")
	}
	record.ID = "other"
	w.refuse(&ImportBackup{Target: "t", Backup: record, Requested: true}, Conflict, "deleted backup")
	w.refuse(&DeleteBackupTarget{ID: "t"}, Conflict, "can still be recovered")
	w.do(&RecoverBackup{ID: "b"})
	w.wantBackup("b", BackupAvailable, "")

	w.do(&DeleteBackup{ID: "b"})
	w.passBackupTime(63 * time.Minute)
	w.wantBackup("b", BackupDeleting, "")
	w.refuse(&RecoverBackup{ID: "b"}, NotFound, "")
}

// A member who recovers what an administrator's retention has deleted does not get it for good.
func TestDeletedBackup_OfAManagedScheduleStaysUnderItsRetention(t *testing.T) {
	w := withBackups(t)
	w.do(&UpdateBackupTarget{ID: "t", Policy: &BackupTargetPolicy{KeepDeleted: time.Hour}})
	w.takeBackup(&CreateBackup{ID: "b", Volume: "v", Schedule: "managed"})
	for _, admin := range []bool{false, true} {
		w.do(&DeleteBackup{ID: "b"})
		if w.do(&RecoverBackup{ID: "b", OverQuota: admin}); w.backup("b").Protection.Recovered != admin {
			t.Errorf("recovered by an administrator: %t; exempt from the retention: %t", admin, !admin)
		}
	}
}

// The retention passes over a protected backup, and is applied again when the protection ends.
func TestBackupSchedule_RetentionWaitsForTheProtection(t *testing.T) {
	w := withBackups(t)
	put := someBackupSchedule(ScheduledSources{Server: "a"})
	put.Schedule.Options = &ScheduleOptions{Protect: time.Hour}
	w.do(put)
	for _, run := range []string{"1", "2"} {
		w.runSchedule(run)
		w.do(w.startBackup(BackupID("a" + run)))
	}
	prune := func() {
		s := w.backupSchedule()
		w.do(&PruneScheduledBackups{ID: "s", Revision: s.Revision, Backups: []BackupID{"a1"}, Unpruned: s.Unpruned})
	}
	prune()
	w.wantScheduled("a2:available a1:available")
	if w.passBackupTime(63 * time.Minute); w.backupSchedule().Unpruned == 0 {
		t.Fatal("the end of the protection does not call for the retention")
	}
	prune()
	w.wantScheduled("a2:available a1:deleting")
}

// An extended protection needs a new lock, and a failure to lock it is the target's fault until it succeeds.
func TestProtectedBackup_IsLockedAgainWhenExtended(t *testing.T) {
	w := withBackups(t)
	w.refuse(&UpdateBackupTarget{ID: "t", Policy: &BackupTargetPolicy{ObjectLock: true}}, Invalid, "S3")
	w.do(&UpdateBackupTarget{ID: "t", S3: &BackupS3{URL: "https://s3.example/b"}, Policy: &BackupTargetPolicy{ObjectLock: true}})
	w.do(&CreateBackup{ID: "b", Volume: "v", Protect: time.Hour})
	done := w.startBackup("b")
	done.LockedUntil = 1
	w.do(done)
	want := func(unlocked int, faulty bool) {
		t.Helper()
		view := w.s.View()
		target, _ := view.BackupTarget("t")
		if got := len(slices.Collect(view.BackupsToLock("t"))); got != unlocked || (view.LockFault(target) != "") != faulty {
			t.Fatalf("%d backups are to be locked, and the fault is %q", got, view.LockFault(target))
		}
	}
	want(0, false)
	old := w.backup("b").Protection.Ends
	w.do(&ProtectBackup{ID: "b", For: Day})
	w.refuse(&ReportBackupLocked{ID: "b", Node: first, Ends: old, Until: 2}, Stale, "changed")
	ends := w.backup("b").Protection.Ends
	w.do(&ReportBackupLocked{ID: "b", Node: first, Ends: ends, Error: "access denied"})
	want(1, true)
	w.do(&ReportBackupLocked{ID: "b", Node: first, Ends: ends, Until: w.now.Add(2 * Day)})
	w.now = w.now.Add(Day / 2) // The lock outlasts this outage, but not the next.
	w.passBackupTime(time.Minute)
	want(0, false)
	w.now = w.now.Add(Day)
	w.passBackupTime(time.Minute)
	want(1, false)
	w.do(&ReportBackupLocked{ID: "b", Node: first, Ends: ends, Until: w.now.Add(2 * Day)})
	w.do(&UpdateBackupTarget{ID: "t", S3: &BackupS3{URL: "https://s3.example/moved"}})
	want(1, false)
}

// A copy needs a target with the same key. It reads no disk, is made once, and never comes back.
func TestBackupSchedule_CopiesEachBackupOnce(t *testing.T) {
	w := withBackups(t)
	original := w.takeBackup(&CreateBackup{ID: "b", Server: "a", Name: "first"})
	w.do(someBackupTarget("stranger"))
	second := someBackupTarget("u")
	second.Target.RecoveryKey = "secret-t"
	w.do(second)
	put := someBackupSchedule(ScheduledSources{Target: "t"})
	put.Schedule.Project, put.Schedule.Managed, put.Schedule.Target = "", true, "stranger"
	w.refuse(put, Invalid, "another recovery key")
	put.Schedule.Target = "u"
	w.do(put)

	w.runSchedule("-copy")
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", first)
	done := w.startBackup("b-copy")
	if len(done.Disks) != 0 {
		t.Errorf("the copy reads the disks %v", done.Disks)
	}
	w.do(done)
	if c := w.wantBackup("b-copy", BackupAvailable, ""); c.Times.Data != original.Times.Data || c.Saved.Server.ID != "a" || c.Source.Original != "b" {
		t.Errorf("the copy is %+v", c)
	}
	w.runSchedule("-again")
	w.wantScheduled("b-copy:available")
	back := &BackupSchedule{Target: "t", Of: ScheduledSources{Target: "u"}}
	if pending := w.s.View().PendingSources(back); len(pending) != 0 {
		t.Errorf("a schedule in the other direction would copy %v", pending)
	}
}

// An excluded volume is neither read nor described.
func TestBackup_LeavesOutExcludedVolumes(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.has("v")
	w.do(someBackupTarget("t"))
	b := w.takeBackup(&CreateBackup{ID: "b", Server: "a", Exclude: []string{"v", "elsewhere"}})
	if _, read := b.Disk("v"); read || len(b.Stored.Disks) != 1 || len(b.Saved.Volumes) != 0 || !slices.Equal(b.Excluded, []string{"v"}) {
		t.Errorf("the backup is %+v", b)
	}
}

// Only the first run of an interval has restore tests. A failed one is the schedule's fault.
func TestBackupSchedule_TestsItsBackupsOncePerInterval(t *testing.T) {
	w := withBackups(t)
	put := someBackupSchedule(ScheduledSources{Server: "a"})
	put.Schedule.Options = &ScheduleOptions{TestEvery: 7 * Day}
	w.do(put)
	for _, run := range []string{"1", "2"} {
		w.runSchedule(run)
		w.do(w.startBackup(BackupID("a" + run)))
	}
	if tests := slices.Collect(w.s.View().RestoreTests()); len(tests) != 1 || tests[0].Backup != "a1" {
		t.Fatalf("the tests are %+v", tests)
	}
	step := func(s RestoreTestStep) Op {
		return &AdvanceRestoreTest{Backup: "a1", Server: "x", Step: s, Message: "It is silent."}
	}
	w.refuse(step(RestoreTestPass), Stale, "changed")
	w.do(step(RestoreTestStart))
	w.do(step(RestoreTestFail))
	w.refuse(step(RestoreTestPass), Stale, "changed")
	w.do(step(RestoreTestEnd))
	if result := w.backup("a1").Stored.Test; result.At == 0 || result.Passed || w.backupSchedule().Run.Failures != 1 {
		t.Errorf("the result is %+v, and the run %+v", result, w.backupSchedule().Run)
	}
}

func FuzzDecodeSavedProject(f *testing.F) {
	f.Add([]byte(`{"project":{"id":"p","networks":[{"id":"n"}],"routers":[{"router":{"id":"r"}}]}}`))
	f.Add([]byte(`{"project":{"networks":[null],"routers":[{}]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := DecodeSavedProject(data)
		if err != nil && CodeOf(err) != Invalid || p != nil && slices.Contains(p.Networks, nil) {
			t.Errorf("got %+v, %v", p, err)
		}
	})
}

// A target keeps no deleted backups. A managed one that a member deletes stays for a week all the same,
// once all nodes know that, and does not prevent the target's removal.
func TestDeletedBackup_OfAManagedScheduleIsKeptByDefault(t *testing.T) {
	for _, tc := range []struct {
		schedule       string
		commands       uint32
		byMember, kept bool
	}{
		{"managed", CommandVersion, true, true}, {"managed", CommandVersion, false, false},
		{"", CommandVersion, true, false}, {"managed", commandSet16 - 1, true, false},
	} {
		w := withBackups(t)
		w.takeBackup(&CreateBackup{ID: "b", Volume: "v", Schedule: tc.schedule})
		w.knows(first, tc.commands)
		w.do(&DeleteBackup{ID: "b", ByMember: tc.byMember})
		if b, kept := w.s.View().DeletedBackup("b"); kept != tc.kept || kept && w.s.View().ProtectionLeft(b) != 7*Day {
			t.Errorf("%+v leaves %+v", tc, b)
		} else if kept {
			w.do(&DeleteBackupTarget{ID: "t"})
		}
	}
}
