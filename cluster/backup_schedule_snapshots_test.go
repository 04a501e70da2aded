package cluster

import (
	"strings"
	"testing"
	"time"
)

func someSnapshotSchedule(of ScheduledSources) *PutBackupSchedule {
	o := someBackupSchedule(of)
	o.Schedule.Target, o.Schedule.Snapshots = "", true
	return o
}

// runSnapshotSchedule does one run an hour later. Its snapshot, if any, has the given name and ID.
func (w *testCluster) runSnapshotSchedule(name string) {
	w.t.Helper()
	w.now = w.now.Add(time.Hour)
	w.do(&BeginScheduledRun{ID: "s"})
	w.advanceSnapshotSchedule(name)
}

func (w *testCluster) advanceSnapshotSchedule(name string) {
	w.t.Helper()
	s := w.backupSchedule()
	sources := w.s.View().PendingSources(s)
	if len(sources) != 1 {
		w.t.Fatalf("the sources are %+v", sources)
	}
	sources[0].ID = BackupID(name)
	w.do(&AdvanceScheduledRun{ID: "s", Revision: s.Revision, Number: s.Run.Number, Name: name, Backups: sources, Done: true})
}

func (w *testCluster) completeServerSnapshot(id string) {
	w.t.Helper()
	n := w.serverSnapshot(id)
	w.do(&ReportServerSnapshot{ID: id, At: n.Files.At, Done: true, Bytes: make([]int64, len(n.Disks))})
}

func (w *testCluster) wantServerSnapshots(want string) {
	w.t.Helper()
	var got []string
	for n := range w.s.View().ServerSnapshots("a") {
		got = append(got, n.Name+":"+string(n.Status))
	}
	if strings.Join(got, " ") != want {
		w.t.Fatalf("the snapshots are %q, want %q", got, want)
	}
}

// A project's schedule takes snapshots of its servers, and not of its volumes. A failed snapshot is
// reported, and the retry replaces it.
func TestSnapshotSchedule_RetriesAFailure(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.free("x")
	w.do(someSnapshotSchedule(ScheduledSources{Project: true}))
	w.runSnapshotSchedule("one")
	w.runSnapshotSchedule("early")
	w.wantServerSnapshots("one:creating")
	w.do(&ReportServerSnapshot{ID: "one", At: w.serverSnapshot("one").Files.At, Error: "the disk is full"})
	run := w.backupSchedule().Run
	if !strings.Contains(run.Fault, "the disk is full") {
		t.Fatalf("the run is %+v", run)
	}
	w.do(&RetryScheduledRun{ID: "s", Number: run.Number, Due: run.RetryAt})
	w.advanceSnapshotSchedule("again")
	w.completeServerSnapshot("again")
	w.wantServerSnapshots("again:available")

	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaSnapshots: 1}}})
	w.runSnapshotSchedule("over")
	if fault := w.backupSchedule().Run.Fault; !strings.Contains(fault, "was refused") {
		t.Errorf("over the quota, the fault is %q", fault)
	}
}

// The leader asks for the deletion of every snapshot. The manual one and the newest one stay, and so
// do all while an administrator has locked the server.
func TestSnapshotSchedule_PrunesOnlyItsOwnOlderSnapshots(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.takeServerSnapshot("a", "manual")
	w.do(someSnapshotSchedule(ScheduledSources{Server: "a"}))
	for _, name := range []string{"one", "two"} {
		w.runSnapshotSchedule(name)
		w.completeServerSnapshot(name)
	}
	prune := &PruneScheduledBackups{ID: "s", Revision: w.backupSchedule().Revision, Backups: []BackupID{"manual", "two", "one"}}
	w.do(&UpdateInstance{ID: "a", Locked: new("admin")})
	w.do(prune)
	w.wantServerSnapshots("manual:available one:available two:available")
	w.do(&UpdateInstance{ID: "a", Locked: new("")})
	w.do(prune)
	w.wantServerSnapshots("manual:available two:available")
}

func TestSnapshotSchedule_RefusesWhatOnlyBackupsHave(t *testing.T) {
	w := newTestCluster(t)
	w.do(someBackupTarget("t"))
	for words, change := range map[string]func(*BackupSchedule){
		"has no target":     func(b *BackupSchedule) { b.Target = "t" },
		"needs a server":    func(b *BackupSchedule) { b.Of = ScheduledSources{Cluster: true} },
		"needs a retention": func(b *BackupSchedule) { b.Keep.Hourly = maxSnapshotsKept },
	} {
		o := someSnapshotSchedule(ScheduledSources{Project: true})
		change(&o.Schedule)
		w.refuse(o, Invalid, words)
	}
	w.do(someBackupSchedule(ScheduledSources{Project: true}))
	o := someSnapshotSchedule(ScheduledSources{Project: true})
	o.Schedule.Revision = w.backupSchedule().Revision
	w.refuse(o, Invalid, "cannot change between")
}
