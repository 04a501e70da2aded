package cluster

import (
	"strings"
	"testing"
	"time"
)

func someBackupSchedule(of ScheduledSources) *PutBackupSchedule {
	return &PutBackupSchedule{Schedule: BackupSchedule{
		ID: "s", Name: "nightly", Project: home, Target: "t", Of: of, Calendar: "daily", NextRun: Time(time.Hour),
		Keep: BackupRetention{Daily: 7},
	}}
}

func (w *testCluster) backupSchedule() *BackupSchedule {
	w.t.Helper()
	s, ok := w.s.View().BackupSchedule("s")
	if !ok {
		w.t.Fatal("the schedule is missing")
	}
	return s
}

// runSchedule does one run. A backup's ID is that of its source followed by suffix.
func (w *testCluster) runSchedule(suffix string) *AdvanceScheduledRun {
	w.t.Helper()
	w.do(&BeginScheduledRun{ID: "s"})
	s := w.backupSchedule()
	step := &AdvanceScheduledRun{ID: "s", Revision: s.Revision, Number: s.Run.Number, Backups: w.s.View().PendingSources(s), Done: true}
	for i := range step.Backups {
		step.Backups[i].ID = BackupID(step.Backups[i].Source + suffix)
	}
	w.do(step)
	return step
}

func (w *testCluster) wantScheduled(want string) {
	w.t.Helper()
	var got []string
	for b := range w.s.View().Backups(BackupQuery{Schedule: "s"}) {
		got = append(got, string(b.ID)+":"+string(b.Status))
	}
	if strings.Join(got, " ") != want {
		w.t.Fatalf("the schedule's backups are %q, want %q", got, want)
	}
}

// Two leaders propose the same due time and the same step of its run. Each takes effect once.
func TestBackupSchedule_EachDueTimeRunsOnce(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someBackupTarget("t"))
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	s := w.backupSchedule()
	begin := &BeginScheduledRun{ID: "s", Revision: s.Revision, Due: s.NextRun, Next: s.NextRun.Add(Day)}
	w.do(begin)
	w.refuse(begin, Stale, "changed")
	w.refuse(&BeginScheduledRun{ID: "s"}, Conflict, "running already")
	step := &AdvanceScheduledRun{ID: "s", Revision: s.Revision, Number: 1, Backups: []ScheduledBackup{{"a1", BackupOfServer, "a"}}}
	w.do(step)
	w.refuse(step, Stale, "changed")
	w.do(&AdvanceScheduledRun{ID: "s", Revision: s.Revision, Number: 1, After: "a", Done: true})
	w.do(&PutBackupSchedule{Schedule: *s}) // an edit that was read before the run
	if got := w.backupSchedule().NextRun; got != begin.Next {
		t.Errorf("the next run is at %d, want %d", got, begin.Next)
	}
	w.refuse(begin, Stale, "changed")
	w.wantScheduled("a1:creating")
}

// A project's schedule saves its servers and its detached volumes, and skips a source whose last
// backup is under way. A failed backup is reported, and replaced by the next one.
func TestBackupSchedule_OfAProject(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.has("v")
	w.free("x")
	w.do(someBackupTarget("t"))
	w.do(someBackupSchedule(ScheduledSources{Project: true}))
	w.runSchedule("1")
	w.wantScheduled("x1:creating a1:creating")
	w.do(&ReportBackup{ID: "x1", Manifest: w.startBackup("x1").Manifest, Error: "The target is full."})
	if fault := w.backupSchedule().RunSummary(); !strings.Contains(fault, "target is full") {
		t.Errorf("the fault is %q", fault)
	}
	w.runSchedule("2")
	w.wantScheduled("x2:creating a1:creating")
	if fault := w.backupSchedule().RunSummary(); fault != "" {
		t.Errorf("the fault is still %q", fault)
	}
}

func TestRunSummary_CallsSnapshotsByTheirName(t *testing.T) {
	s := BackupSchedule{Snapshots: true}
	s.Run.Failures, s.Run.Fault = 2, "The pool is full."
	if got, want := s.RunSummary(), "2 snapshots failed. The pool is full."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBackupSchedule_CountsTowardsQuotasUnlessManaged(t *testing.T) {
	for _, managed := range []bool{false, true} {
		w := newTestCluster(t)
		w.active("a")
		w.do(someBackupTarget("t"))
		w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaBackupGigabytes: 0}}})
		put := someBackupSchedule(ScheduledSources{Server: "a"})
		put.Schedule.Managed = managed
		w.do(put)
		w.runSchedule("1")
		if managed {
			w.wantScheduled("a1:creating")
			continue
		}
		w.wantScheduled("")
		for e := range w.s.View().Events(home, w.s.View().LastEventID()-1) {
			if e.Action != "backup_schedule.failed" || !strings.Contains(e.Message, "Backup gigabytes quota") {
				t.Errorf("the last event is %+v", e)
			}
		}
		if w.backupSchedule().Run.Failures != 1 {
			t.Errorf("the run is %+v", w.backupSchedule().Run)
		}
	}
}

// A leader asks to delete everything. The newest good backup and a manual one stay.
func TestPruneScheduledBackups_SparesTheNewestAndManualOnes(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "manual", Server: "a"})
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	for _, suffix := range []string{"1", "2"} {
		w.do(w.startBackup(w.runSchedule(suffix).Backups[0].ID))
	}
	w.runSchedule("3")
	s := w.backupSchedule()
	w.do(&PruneScheduledBackups{ID: "s", Revision: s.Revision, Backups: []BackupID{"a3", "a2", "a1", "manual"}, Unpruned: s.Unpruned})
	w.wantScheduled("a3:creating a2:available a1:deleting")
	if w.backup("manual").Status != BackupAvailable || w.backupSchedule().Due() != s.NextRun {
		t.Errorf("the manual backup is %s, and the schedule %+v", w.backup("manual").Status, w.backupSchedule())
	}
}

// A member shortens the retention and runs the schedule. The earlier backups can be recovered, and those
// that are taken afterwards expire as usual.
func TestPruneScheduledBackups_KeepsWhatAShorterRetentionDeletes(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someBackupTarget("t"))
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	w.do(w.startBackup(w.runSchedule("1").Backups[0].ID))
	shorter := *w.backupSchedule()
	shorter.Keep = BackupRetention{Last: 1}
	w.do(&PutBackupSchedule{Schedule: shorter})
	for _, suffix := range []string{"2", "3"} {
		w.do(w.startBackup(w.runSchedule(suffix).Backups[0].ID))
	}
	w.do(&PruneScheduledBackups{ID: "s", Revision: w.backupSchedule().Revision, Backups: []BackupID{"a2", "a1"}})
	w.wantScheduled("a3:available a2:deleting")
	w.do(&RecoverBackup{ID: "a1"})
	w.wantScheduled("a3:available a2:deleting a1:available")
}

func TestBackupSchedule_FollowsItsProjectAndTarget(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someBackupTarget("t"))
	w.do(&PutProject{Project: Project{ID: "p2", Name: "two"}})
	put := someBackupSchedule(ScheduledSources{Server: "a"})
	put.Schedule.Project = "p2"
	w.refuse(put, NotFound, "could not be found")
	put.Schedule.Of = ScheduledSources{Tag: "prod"}
	w.do(put)
	if w.runSchedule("1"); !strings.Contains(w.backupSchedule().Run.Fault, "has the tag") {
		t.Errorf("a run without sources is %+v", w.backupSchedule().Run)
	}
	w.refuse(&DeleteBackupTarget{ID: "t"}, Conflict, "nightly")
	w.do(&DeleteProject{ID: "p2"})
	w.do(&DeleteBackupTarget{ID: "t"})
}

// One schedule saves the servers of every project, also of one that is newer than the schedule. Each
// backup belongs to the project of its source.
func TestBackupSchedule_OfAllProjects(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.has("v")
	w.free("x")
	w.do(someBackupTarget("t"))
	put := someBackupSchedule(ScheduledSources{AllProjects: true})
	w.refuse(put, Invalid, "to no project")
	put.Schedule.Project, put.Schedule.Managed = "", true
	w.knows(first, commandSet15-1)
	w.refuse(put, Conflict, "upgraded")
	w.knows(first, CommandVersion)
	w.do(put)

	w.do(&PutProject{Project: Project{ID: "later", Name: "later"}})
	server := create("b", first)
	server.Project, server.Items[0].Ports = "later", nil
	w.do(server)
	w.reports("b", power(PowerRunning))
	w.do(&PutProject{Project: Project{ID: "drill", Name: "drill", Tags: []string{DrillTag}}})
	server = create("c", first) // A drill is left out.
	server.Project, server.Items[0].Ports = "drill", nil
	w.do(server)
	w.reports("c", power(PowerRunning))
	w.runSchedule("1")
	w.wantScheduled("x1:creating b1:creating a1:creating")
	if b, _ := w.s.View().Backup("b1"); b.Project != "later" || b.Charged {
		t.Errorf("the backup is %+v", b)
	}
}
