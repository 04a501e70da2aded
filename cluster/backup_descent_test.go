package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// wantNewest checks the backups that count as the server a's, and that all others are marked as abandoned.
func (w *testCluster) wantNewest(server, want string) {
	w.t.Helper()
	view, in := w.s.View(), w.instance(server)
	var got []string
	for _, b := range view.BackupsOfServer(in) {
		got = append(got, string(b.ID))
	}
	if strings.Join(got, " ") != want {
		w.t.Fatalf("the server descends from %q, want %q", got, want)
	}
	for _, b := range tablesOf(view).restorableHistory(in) {
		if chosen := strings.Contains(" "+want+" ", " "+string(b.ID)+" "); view.BackupAbandoned(b) == chosen {
			w.t.Errorf("backup %s is marked as abandoned: %t", b.ID, chosen)
		}
	}
}

func (w *testCluster) backUpA(id BackupID) { w.takeBackup(&CreateBackup{ID: id, Server: "a"}) }

// restoreA restores a backup in place, and lets the server run again.
func (w *testCluster) restoreA(id BackupID) {
	w.t.Helper()
	w.do(&ReplaceServer{Restore: restoreOf(id)})
	w.reportRestore(ReportBackupRestore{Done: true})
	w.gone("a", w.instance("a").Node)
	w.says("a", PowerRunning)
}

// A server is restored from one backup after another while the cluster's time does not advance, as happens
// after a leader's clock was ahead.
func TestDescent_FollowsRestoresWhateverTheClockSays(t *testing.T) {
	w := backedUpServer(t)
	w.apply(Command{Op: &UpdateInstance{ID: "a"}, Time: w.now.Add(Day)})
	w.backUpA("c")
	w.backUpA("d")
	w.wantNewest("a", "d c b")
	w.restoreA("c")
	w.wantNewest("a", "c b")
	w.backUpA("a2")
	w.wantNewest("a", "a2 c b")
	w.restoreA("d")
	w.wantNewest("a", "d c b")
	if plan := w.planFor(first).Servers[0]; plan.Backup != "d" || w.s.View().ChosenByClock(w.instance("a"), w.backup("d")) {
		t.Errorf("the plan is %+v", plan)
	}
}

// Each way in which a disk's content stops following from what it had abandons the backups in between.
func TestDescent_EveryForkAbandonsWhatCameAfterItsPoint(t *testing.T) {
	for name, c := range map[string]struct {
		point, fork func(w *testCluster)
		want        string
	}{
		"rollback": {
			func(w *testCluster) { w.takeServerSnapshot("a", "s") },
			func(w *testCluster) {
				w.do(&RollBackServer{ID: "r", Snapshot: "s"})
				w.reportRestore(ReportBackupRestore{Done: true})
			}, "b"},
		"rebuild": {func(*testCluster) {}, func(w *testCluster) { w.do(&RebuildInstance{ID: "a", By: operator, Image: disk}) }, ""},
		"accepted loss": {func(*testCluster) {}, func(w *testCluster) {
			report := lostCopy(w.volume("v").File.At())
			report.Since = w.backup("b").Times.Finished
			w.do(report)
			w.wantNewest("a", "later b")
			w.do(&UpdateVolume{ID: "v", Status: VolumeInUse})
		}, "b"},
		"recovery": {
			func(w *testCluster) {
				w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}})
				w.mirrored("n2")
				w.replicaIs(ReplicaStale)
			},
			func(w *testCluster) {
				w.stopA()
				w.do(&RecoverInstance{ID: "a", Copy: 1})
				w.staged("")
			}, "b"},
		"reverted migration": {
			func(w *testCluster) {
				w.stopA()
				w.do(&BeginMove{ID: "a", By: operator, Operation: "o", What: OpMigrate})
				w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n2"})
				w.advance("a", AdvanceOperation{Done: true})
				w.says("a", PowerShutdown)
			},
			func(w *testCluster) { w.do(&EndMove{ID: "a", By: operator, Revert: true}) }, "b"},
		"cancelled instant restore": {func(*testCluster) {}, func(w *testCluster) {
			instant := restoreOf("b")
			instant.Instant = true
			w.do(&ReplaceServer{Restore: instant})
			w.reportRestore(ReportBackupRestore{Started: true})
			w.wantNewest("a", "b")
			w.do(&CancelRestore{Server: "a"})
		}, "later b"},
	} {
		t.Run(name, func(t *testing.T) {
			w := backedUpServer(t)
			c.point(w)
			w.backUpA("later")
			c.fork(w)
			w.wantNewest("a", c.want)
		})
	}
}

// No volume's timeline shows the rollback of a server that has only its own disk.
func TestDescent_ARollbackOfOneDiskAbandonsLaterBackups(t *testing.T) {
	w := newTestCluster(t)
	w.do(create("a", first))
	w.says("a", PowerRunning)
	w.do(someBackupTarget("t"))
	w.backUpA("b")
	w.takeServerSnapshot("a", "s")
	w.backUpA("later")
	w.do(&RollBackServer{ID: "r", Snapshot: "s"})
	w.reportRestore(ReportBackupRestore{Done: true})
	w.wantNewest("a", "b")
}

// A replicated server is restored in place, and its host dies before the new replica is current. The
// replica's former state has the later time, and abandoned data.
func TestDescent_AKeptCopyFromBeforeARestoreIsNotChosen(t *testing.T) {
	w := backedUpServer(t)
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.mirrored("n2")
	w.restoreA("b")
	w.keeps("n2")
	if plan := w.planFor(first).Servers[0]; plan.Way != ReturnFromBackup || plan.Backup != "b" {
		t.Errorf("the plan is %+v", plan)
	}
	if all := w.s.View().Copies(w.instance("a")); !all[len(all)-1].Abandoned {
		t.Errorf("the copies are %+v", all)
	}
}

// A restored server takes the place of a stopped one. Schedules leave that one and its volume alone, and
// a backup of it by hand does not count as its successor's newest.
func TestDescent_AReplacedServersBackupsAreAbandoned(t *testing.T) {
	w := backedUpServer(t)
	w.stopA()
	o := &TakeServerPlace{New: *w.restoreAsNew(), Lost: "a"}
	o.New.Server.Ports = []NewPort{{Existing: w.instance("a").Ports[0]}}
	w.do(o)
	w.restoredOn("new", "n2", "")
	w.do(someBackupSchedule(ScheduledSources{Project: true}))
	w.runSchedule("1")
	w.wantScheduled("new1:creating")
	w.do(w.startBackup("new1"))
	w.says("a", PowerShutdown)
	w.backUpA("stale")
	w.wantNewest("new", "new1 b")
}

// The first site returns after an activation, and its last backups arrive with later times.
func TestDescent_TheFirstSitesLaterBackupsAreAbandoned(t *testing.T) {
	w := standbyTown(t)
	arrives := func(id BackupID, index uint64) *Backup {
		b, saved, server := *w.backup("far-1"), *w.backup("far-1").Saved, *w.backup("far-1").Saved.Server
		server.Timeline = Timeline{{ID: saved.Cluster + "/far", Time: b.DataTime(), Index: index}}
		saved.Server = &server
		b.ID, b.Stored.Manifest, b.Saved, b.Times.Created, b.Times.Data = id, string(id), &saved, w.now.Add(Day), w.now.Add(Day)
		w.do(&ImportBackup{Target: "t", Backup: b})
		return w.backup(id)
	}
	w.do(&ActivateStandby{ID: "sb"})
	w.do(w.releaseFar())
	w.says("far", PowerRunning)
	own := w.takeBackup(&CreateBackup{ID: "own", Server: "far"})
	late := arrives("late", 1)
	w.wantNewest("far", "own far-1")
	if got := LatestOf([]*Backup{late, own, w.backup("far-1")}).Server("far"); got != own {
		t.Errorf("a third cluster would restore %s", got.ID)
	}
}

// A schedule leaves a server alone that was handed over, except for the run that a switch requests.
func TestBackupSchedule_PassesOverAServerThatWasTakenOver(t *testing.T) {
	w := backedUpServer(t)
	schedule := someBackupSchedule(ScheduledSources{Server: "a"})
	w.do(schedule)
	w.do(&HandOverServers{Servers: []InstanceID{"a"}})
	w.says("a", PowerShutdown)
	w.runSchedule("1")
	if w.wantScheduled(""); w.backupSchedule().Run.Failures != 0 {
		t.Errorf("the run has failed: %s", w.backupSchedule().Run.Fault)
	}
	disabled := *w.backupSchedule()
	disabled.Disabled, disabled.NextRun = true, 0
	w.do(&PutBackupSchedule{Schedule: disabled})
	w.runSchedule("2")
	w.wantScheduled("a2:creating")
}

// Backups of 0.5.0 are ordered by the clock, after those that are known to be ancestors.
func TestDescent_BackupsWithoutATimelineGoByTheClock(t *testing.T) {
	w := backedUpServer(t)
	w.do(&DeleteBackup{ID: "b"})
	w.setCommands(commandSet18 - 1)
	w.backUpA("old1")
	w.backUpA("old2")
	w.setCommands(commandSet18)
	w.backUpA("new")
	w.wantNewest("a", "new old2 old1")
	if view, in := w.s.View(), w.instance("a"); !view.ChosenByClock(in, w.backup("old2")) || view.ChosenByClock(in, w.backup("new")) {
		t.Error("only the backups without a timeline must be chosen by the clock")
	}
	w.restoreA("old1")
	w.wantNewest("a", "old1")
}

// A retention that would keep one backup keeps the only ancestor, and the last backup before the fork for a week.
func TestRetention_KeepsTheLatestAncestorAndTheLastBackupBeforeAFork(t *testing.T) {
	w := backedUpServer(t)
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	run := func(suffix string) {
		w.runSchedule(suffix)
		w.do(w.startBackup(BackupID("a" + suffix)))
	}
	prune := func(want string) {
		t.Helper()
		w.do(&PruneScheduledBackups{ID: "s", Revision: w.backupSchedule().Revision, Backups: []BackupID{"a1", "a2", "a3", "a4", "a5"}})
		if got := collect(w.s.View().Backups(BackupQuery{Schedule: "s", Status: BackupAvailable})); len(got) != len(strings.Fields(want)) {
			t.Fatalf("%d backups are left, want %s", len(got), want)
		}
		for _, id := range strings.Fields(want) {
			w.wantBackup(BackupID(id), BackupAvailable, "")
		}
	}
	run("1")
	run("2")
	run("3")
	w.restoreA("a1")
	prune("a1 a3")
	run("4")
	run("5")
	prune("a3 a5")
	w.now = w.now.Add(forkRetention - time.Hour)
	prune("a3 a5")
	w.now = w.now.Add(time.Hour)
	prune("a5")
}

// A timeline stays short however often its disk forks, and an imported one is bounded too.
func TestTimeline_IsBounded(t *testing.T) {
	w := backedUpServer(t)
	for range maxTimeline + 2 {
		w.do(&RebuildInstance{ID: "a", By: operator, Image: disk})
		w.gone("a", first)
		w.says("a", PowerRunning)
	}
	if n := len(w.instance("a").Timeline); n != maxTimeline {
		t.Errorf("the timeline has %d entries", n)
	}
	b, saved, server := *w.backup("b"), *w.backup("b").Saved, *w.backup("b").Saved.Server
	b.ID, b.Saved, saved.Server, server.Timeline = "long", &saved, &server, make(Timeline, maxTimeline+1)
	w.refuse(&ImportBackup{Target: "t", Backup: b}, Invalid, "timelines")
}

func TestDescent_AReclaimAbandonsTheOtherSitesData(t *testing.T) {
	w := backedUpServer(t)
	w.do(&HandOverServers{Servers: []InstanceID{"a"}})
	w.says("a", PowerShutdown)
	b, saved, server := *w.backup("b"), *w.backup("b").Saved, *w.backup("b").Saved.Server
	server.Timeline = append(Timeline{{ID: "there", Began: w.now, Time: w.now, Index: 5}}, server.Timeline...)
	server.Takeovers, saved.Cluster, saved.Server = 1, "other", &server
	b.ID, b.Stored.Manifest, b.Saved, b.Times.Created, b.Times.Data = "theirs", "theirs", &saved, w.now, w.now
	w.do(&ImportBackup{Target: "t", Backup: b})
	w.do(&HandOverServers{Servers: []InstanceID{"a"}, Reclaim: true})
	w.says("a", PowerRunning)
	ours := collect(w.s.View().Backups(BackupQuery{Source: "a", Status: BackupCreating}))
	if len(ours) != 1 {
		t.Fatalf("the reclaim has begun the backups %+v", ours)
	}
	w.do(w.startBackup(ours[0].ID))
	if got := LatestOf([]*Backup{w.backup(ours[0].ID), w.backup("theirs"), w.backup("b")}).Server("a"); got.ID != ours[0].ID || !w.s.View().BackupAbandoned(w.backup("theirs")) {
		t.Errorf("the latest backup is %s, or the other site's is not abandoned", got.ID)
	}
}

// A restore of the cluster's state takes the record of a server back to before its last fork.
func TestDescent_ABackupThatIsAheadOfTheRecordCounts(t *testing.T) {
	w := backedUpServer(t)
	w.restoreA("b")
	w.backUpA("c")
	w.backUpA("bad")
	server, volume := w.instance("a").Timeline, w.volume("v").Timeline
	w.restoreA("c")
	w.now = w.now.Add(Day)
	w.backUpA("true")
	in, v := w.instance("a").Clone(), w.volume("v").Clone()
	in.Timeline, v.Timeline = server, volume
	w.s.instance().putInstance(in)
	w.s.volume().putVolume(v)
	w.do(&UpdateInstance{ID: "a", Description: new("stores the change")})
	if got := w.s.View().BackupsOfServer(w.instance("a"))[0].ID; got != "true" {
		t.Errorf("the newest backup is %s", got)
	}
	w.now = w.now.Add(time.Hour)
	w.backUpA("later")
	if got := w.s.View().BackupsOfServer(w.instance("a"))[0].ID; got != "later" {
		t.Errorf("the newest backup is %s", got)
	}
}

// The replica goes stale after a move has begun, and before its guest has left the source.
func TestDescent_ARevertKeepsTheFormerReplicaAnAncestor(t *testing.T) {
	w := backedUpServer(t)
	w.enrol("n3", "192.0.2.3")
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.mirrored("n2")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o", What: OpMigrate})
	w.now = w.now.Add(time.Second)
	w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n3"})
	w.says("a", PowerShutdown)
	w.steps(AdvanceOperation{Done: true})
	w.now = w.now.Add(time.Minute)
	w.says("a", PowerRunning)
	w.do(&EndMove{ID: "a", By: operator, Revert: true})
	all := w.s.View().Copies(w.instance("a"))
	if i := slices.IndexFunc(all, func(c DiskCopy) bool { return c.Role == CopyKept && c.Node == "n2" }); i < 0 || all[i].Abandoned {
		t.Errorf("the copies are %+v", all)
	}
}

// A server is evacuated without its disks, and is then backed up for weeks. Its former disks and their last backup stay.
func TestEvacuate_KeepsTheFormerDisksAndTheirLastBackup(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(someBackupTarget("t"))
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	run := func(suffix string) {
		w.runSchedule(suffix)
		w.do(w.startBackup(BackupID("a" + suffix)))
	}
	run("1")
	run("2")
	if err := w.s.View().CheckEvacuationKeepsDisks(w.instance("a"), ""); err == nil || !strings.Contains(err.Error(), "node replace") {
		t.Errorf("the check says %v", err)
	}
	former := w.instance("a").DiskEpoch()
	w.giveUp("a")
	w.do(&PlaceMove{ID: "a", Operation: "o9", Node: "n2"})
	w.says("a", PowerRunning)
	w.gone("a", first)
	run("3")
	w.now = w.now.Add(3 * forkRetention)
	w.do(&PruneScheduledBackups{ID: "s", Revision: w.backupSchedule().Revision, Backups: []BackupID{"a1", "a2"}})
	var left []BackupID
	for b := range w.s.View().Backups(BackupQuery{Schedule: "s", Status: BackupAvailable}) {
		left = append(left, b.ID)
	}
	if !slices.Equal(left, []BackupID{"a3", "a2"}) {
		t.Errorf("the backups %v are left, want a3 and a2", left)
	}
	kept := w.instance("a").Copies.Kept
	if len(kept) != 1 || !kept[0].Pinned || kept[0].Node != first || kept[0].Epoch != former {
		t.Fatalf("the kept copies are %+v, want the former disks, pinned", kept)
	}
	w.do(&DiscardCopy{ID: "a", Copy: kept[0].Number})
	w.do(&DeleteBackup{ID: "a2"})
}
