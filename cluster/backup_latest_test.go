package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// A clock is corrected after it has run ahead. Backups keep the order of the log, although their IDs have another.
func TestLatest_ACorrectedClockKeepsTheOrder(t *testing.T) {
	w := backedUpServer(t)
	w.apply(Command{Op: &UpdateInstance{ID: "a"}, Time: w.now.Add(Day)})
	for _, id := range []BackupID{"z", "y", "x"} {
		w.backUpA(id)
	}
	var got []BackupID
	for b := range w.s.View().Backups(BackupQuery{Source: "a"}) {
		got = append(got, b.ID)
	}
	w.do(&HandOverServers{Servers: []InstanceID{"a"}})
	if !slices.Equal(got, []BackupID{"x", "y", "z", "b"}) || w.backup("x").DataTime() >= w.instance("a").Mode.Takeover.Since {
		t.Errorf("the backups have the order %v, or the last one passes for a backup since the handover", got)
	}
}

// Clusters with any clocks take a server over from each other. The backup that was taken last is the latest, in
// whatever order the backups are listed, also if a cluster's time has stood still.
func TestLatest_IsTheBackupThatWasTakenLast(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		clocks := map[string]Time{"a": Time(1 + random.IntN(1000)), "b": Time(1 + random.IntN(1000))}
		site, takeovers := "a", uint64(0)
		var all []*Backup
		for index := range uint64(1 + random.IntN(12)) {
			if random.IntN(4) == 0 {
				site, takeovers = map[string]string{"a": "b", "b": "a"}[site], takeovers+1
			}
			clocks[site] += Time(random.IntN(2))
			timeline := Timeline{{ID: site, Time: clocks[site], Index: index}}
			all = append(all, &Backup{Times: BackupTimes{Data: clocks[site]}, Saved: &BackupContents{
				Cluster: site, Server: &SavedServer{ID: "s", Takeovers: takeovers, Timeline: timeline},
				Volumes: []SavedVolume{{ID: "v", Takeovers: takeovers, Timeline: timeline}},
			}})
		}
		want := all[len(all)-1]
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		if got := LatestOf(all); got.Server("s") != want || got.Volume("v") != want || got.Last() != want || got.Server("v") != nil {
			t.Fatalf("seed %d: the latest is %+v, want %+v", seed, got.Server("s").Saved.Server, want.Saved.Server)
		}
	}
}

// A volume is lost and detached, and its server's schedule runs on. The last backup that has the volume stays
// until the volume is deleted.
func TestLatest_ARetentionKeepsTheLastBackupOfEachDisk(t *testing.T) {
	w := backedUpServer(t)
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	run := func(suffix string) {
		w.runSchedule(suffix)
		w.do(w.startBackup(BackupID("a" + suffix)))
		w.do(&PruneScheduledBackups{ID: "s", Revision: w.backupSchedule().Revision, Backups: []BackupID{"a1", "a2", "a3"}})
	}
	run("1")
	run("2")
	w.do(lostCopy(w.volume("v").File.At()))
	w.s.volume().unbindVolume(w.volume("v"), "a")
	w.s.quota().settleMeters()
	run("3")
	run("4")
	w.wantScheduled("a4:available a3:deleting a2:available a1:deleting")
	if b := w.s.View().LatestBackupOf(w.volume("v")); b == nil || b.ID != "a2" {
		t.Errorf("the volume's latest backup is %+v", b)
	}
	w.do(&DeleteVolume{ID: "v", Force: true})
	run("5")
	w.wantBackup("a2", BackupDeleting, "")
}

// One volume goes back behind a server's last backup, so the server would return from the one before. The plan
// names the last one for the root disk, and a volume's own backup for that volume.
func TestLatest_AReturnNamesTheBackupsThatItPassesOver(t *testing.T) {
	w := backedUpServer(t)
	want := func(ids ...string) {
		t.Helper()
		plan := w.planFor(first).Servers[0]
		var got []string
		for _, later := range w.s.View().LaterBackups(w.instance("a"), &plan) {
			got = append(got, string(later.Backup.ID))
		}
		if plan.Backup != "b" || !slices.Equal(got, ids) {
			t.Fatalf("the plan has backup %s and names %v, want %v", plan.Backup, got, ids)
		}
	}
	want()
	w.backUpA("june")
	report := lostCopy(w.volume("v").File.At())
	report.Since = w.backup("b").Times.Finished
	w.do(report)
	w.do(&UpdateVolume{ID: "v", Status: VolumeInUse})
	want("june")
	w.takeBackup(&CreateBackup{ID: "alone", Volume: "v", Force: true})
	want("june", "alone")
}

// The first site's clock is an hour ahead. The age of the copies counts from their arrival.
func TestStandby_ABackupFromTheFutureIsAFault(t *testing.T) {
	w := standbyTown(t)
	b := *w.backup("far-1")
	arrived := w.now
	b.ID, b.Stored.Manifest, b.Times = "far-2", "far-2", BackupTimes{Data: arrived.Add(time.Hour), Lead: time.Hour}
	w.do(&ImportBackup{Target: "t", Backup: b})
	w.do(&UpdateStandbyMember{ID: "far", Backup: "far-2", Volumes: []VolumeID{"far-data"}})
	w.reportUpdate(ReportStandbyUpdate{Staged: true})
	sb, _ := w.s.View().Standby("sb")
	h := w.s.View().StandbyHealth(sb, arrived.Add(61*time.Minute))
	if h.Age != 61*time.Minute || !h.TooOld || !strings.Contains(h.Fault, "1h0m0s ahead") {
		t.Errorf("the standby's health is %+v", h)
	}
}

// A manifest claims many takeovers and an early date, so that it would pass any cut-off and outrank all others.
func TestLatest_AStepBackTrustsNoCountOfTakeovers(t *testing.T) {
	w := standbyTown(t)
	forged, saved, server := *w.backup("far-1"), *w.backup("far-1").Saved, *w.backup("far-1").Saved.Server
	forged.Times.Data, forged.Saved, saved.Server = 1, &saved, &server
	server.Timeline = Timeline{{ID: "forged", Time: w.now.Add(Day)}}
	for _, from := range []string{saved.Cluster, "third"} {
		saved := saved
		forged.ID, forged.Stored.Manifest, forged.Saved, saved.Cluster, server.Takeovers = BackupID(from), from, &saved, from, 99
		w.do(&ImportBackup{Target: "t", Backup: forged})
		sb, _ := w.s.View().Standby("sb")
		if got := LatestOf(w.s.View().StandbyBackups(sb, w.now)).Server("far"); got.ID != "far-1" {
			t.Errorf("a step back takes the backup %s", got.ID)
		}
	}
}

// A cluster whose clock was ahead is restored, and so is its server. The new cluster's backup is the latest.
func TestLatest_DescentBeatsTheClockOfAnotherCluster(t *testing.T) {
	of := func(cluster string, timeline ...TimelinePoint) *Backup {
		return &Backup{Times: BackupTimes{Data: timeline[0].Time}, Saved: &BackupContents{Cluster: cluster, Server: &SavedServer{ID: "s", Timeline: timeline}}}
	}
	ahead := TimelinePoint{ID: "first", Time: 900}
	old, restored := of("old", ahead), of("new", TimelinePoint{ID: "second", Time: 100}, ahead)
	if LatestOf([]*Backup{old, restored}).Server("s") != restored || LatestOf([]*Backup{restored, old}).Server("s") != restored {
		t.Error("the clock has decided")
	}
}

// Nothing is written after the last backups of a handover, so their copies do not become too old.
func TestStandby_ThatHasAHandoversLastBackupsIsNotTooOld(t *testing.T) {
	w := standbyTown(t)
	for last, want := range map[BackupID]bool{"far-1": false, "far-2": true} {
		w.do(&NoticeHandover{ID: "sb", Notice: HandoverNotice{Code: "code", State: HandoverComplete, Backups: []BackupID{last}}})
		sb, _ := w.s.View().Standby("sb")
		if h := w.s.View().StandbyHealth(sb, w.now.Add(1000*time.Hour)); h.TooOld != want {
			t.Errorf("with the last backup %s, the standby's health is %+v", last, h)
		}
	}
}
