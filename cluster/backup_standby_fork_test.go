package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// creating returns the one backup of a source that is being created.
func (w *testCluster) creating(source string) *Backup {
	w.t.Helper()
	all := collect(tablesOf(w.s.View()).creatingFrom(source))
	if len(all) != 1 {
		w.t.Fatalf("%d backups of %s are being created", len(all), source)
	}
	return all[0]
}

// activatedElsewhere imports the first backup of another cluster that has activated a server from one of its backups.
func (w *testCluster) activatedElsewhere(id, from BackupID) {
	w.t.Helper()
	b, saved, server := *w.backup(from), *w.backup(from).Saved, *w.backup(from).Saved.Server
	server.Timeline, server.Takeovers = slices.Concat(Timeline{{ID: "theirs-" + string(id), Time: w.now}}, server.Timeline), server.Takeovers+1
	saved.Cluster, saved.Server, saved.Volumes = "other", &server, slices.Clone(saved.Volumes)
	for i := range saved.Volumes {
		saved.Volumes[i].Takeovers++
	}
	b.ID, b.Stored.Manifest, b.Saved, b.Schedule = id, string(id), &saved, ""
	w.do(&ImportBackup{Target: "t", Backup: b})
}

func holdOwn(id string, b BackupID) *AddStandbyMember {
	return &AddStandbyMember{Standby: "sb", ID: id, Restore: RestoreRequest{ID: "unused", Backup: b}}
}

func (w *testCluster) isMember(id string) bool {
	_, ok := w.s.View().StandbyMember(id)
	return ok
}

// One server is switched. Another is later activated by mistake, and keeps its data until an operator gives
// that up. Even then it is backed up first.
func TestFork_ASwitchConsentsOnlyToWhatItHandedOver(t *testing.T) {
	w := backedUpServer(t)
	w.active("test")
	w.do(&HandOverServers{Servers: []InstanceID{"test"}})
	w.says("test", PowerShutdown)
	w.takeBackup(&CreateBackup{ID: "last", Server: "test"})
	w.do(&PutStandby{ID: "sb", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true, HandedOver: true})
	w.activatedElsewhere("of-test", "last")
	if w.do(holdOwn("test", "of-test")); !w.isMember("test") {
		t.Fatal("the server that was handed over has not become a member")
	}

	w.activatedElsewhere("mistake", "b")
	w.says("a", PowerShutdown)
	w.refuse(holdOwn("a", "mistake"), Conflict, "Both sites have written")
	w.refuse(holdOwn("v", "mistake"), Conflict, "Both sites have written")
	w.do(&PutStandby{ID: "sb", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true})
	kept := w.creating("a").ID
	w.refuse(holdOwn("a", "mistake"), Stale, "being backed up")
	w.do(&ReportBackup{ID: kept, Manifest: w.startBackup(kept).Manifest, Error: "The target is full."})
	w.refuse(holdOwn("a", "mistake"), Conflict, "target is full")
	w.now = w.now.Add(originalRetry)
	if w.do(holdOwn("a", "mistake")); w.isMember("a") {
		t.Fatal("the server may be overwritten without a backup")
	}
	w.do(w.startBackup(w.creating("a").ID))
	w.do(holdOwn("a", "mistake"))
	w.do(holdOwn("v", "mistake"))
	if sb, _ := w.s.View().Standby("sb"); !w.isMember("a") || !w.isMember("v") || len(sb.Consent) > 0 {
		t.Errorf("the standby is %+v", sb)
	}
}

// A server is handed over, but the other site starts from a copy that lacks its last writes.
func TestFork_AHandoverIsNoConsentToAnOlderCopy(t *testing.T) {
	w := backedUpServer(t)
	w.do(&HandOverServers{Servers: []InstanceID{"a"}})
	w.says("a", PowerShutdown)
	w.do(&PutStandby{ID: "sb", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true, HandedOver: true})
	w.activatedElsewhere("older", "b")
	w.refuse(holdOwn("a", "older"), Conflict, "Both sites have written")
}

// An operator's consent ends when the server is reclaimed, and the other site learns of that at once.
func TestFork_AReclaimEndsTheConsent(t *testing.T) {
	w := backedUpServer(t)
	w.activatedElsewhere("first", "b")
	w.says("a", PowerShutdown)
	w.do(w.startBackup(w.creating("a").ID))
	w.do(&PutStandby{ID: "sb", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true})
	w.do(&HandOverServers{Servers: []InstanceID{"a"}, Reclaim: true})
	w.says("a", PowerRunning)
	announced := w.creating("a").ID
	w.do(w.startBackup(announced))
	if got := w.backup(announced).Saved.Server.Takeovers; got <= w.backup("first").Saved.Server.Takeovers {
		t.Errorf("the reclaimed server has the count %d", got)
	}
	w.activatedElsewhere("second", announced)
	w.says("a", PowerShutdown)
	w.refuse(holdOwn("a", "second"), Conflict, "Both sites have written")
}

// A standby steps back to before an earlier switch, and the first site's later backups are gone. It still
// outranks that site, whose next backup stops nothing here.
func TestFork_AnActivationOutranksAllThatTheClusterHasSeen(t *testing.T) {
	w := standbyTown(t)
	follow := func(b BackupID) {
		w.do(&UpdateStandbyMember{ID: "far", Backup: b, Volumes: []VolumeID{"far-data"}})
		w.reportUpdate(ReportStandbyUpdate{Staged: true})
		w.reportUpdate(ReportStandbyUpdate{Written: true})
	}
	w.importForeign("infected", 1, 2)
	follow("infected")
	w.do(&DeleteBackup{ID: "infected"})
	w.do(&ReportBackupDeleted{ID: "infected"})
	follow("far-1")
	w.do(&ActivateStandby{ID: "sb"})
	w.do(w.releaseFar())
	w.says("far", PowerRunning)
	w.creating("far")
	w.importForeign("returned", 1, 2)
	if in := w.instance("far"); in.Wanted != WantOn || in.Takeovers != 3 || w.volume("far-data").Takeovers != 3 {
		t.Errorf("the server is %+v", in)
	}
}

// The problems of an activation outlast the standby's next pass.
func TestActivation_KeepsItsProblems(t *testing.T) {
	w := standbyTown(t)
	w.do(&ActivateStandby{ID: "sb", Activation: StandbyActivation{Servers: []InstanceID{"far"}}})
	w.do(&ReportStandby{ID: "sb", Activation: w.releaseFar().Activation, Ended: true, Problems: []StandbyProblem{{ID: "far", Reason: "It has no port."}}})
	w.do(&ReportStandby{ID: "sb"})
	if sb, _ := w.s.View().Standby("sb"); len(sb.Activation.Problems) != 1 {
		t.Errorf("the activation is %+v", sb.Activation)
	}
}

func TestHandOver_MovesTheServersOfAVolumeTogether(t *testing.T) {
	w := newTestCluster(t)
	shared := someVolume("v")
	shared.Volume.Traits.Multiattach = true
	w.do(shared)
	for _, id := range []string{"a", "b"} {
		w.active(id)
		w.do(attach("v", id))
		w.made("v")
		w.guestSays("v", id, func(r *AttachmentReport) { r.Attached = true })
	}
	w.refuse(&HandOverServers{Servers: []InstanceID{"a"}}, Conflict, "shares a volume")
	w.do(&HandOverServers{Servers: []InstanceID{"a", "b"}})
}

// The first site's backups show that it still runs a server which was activated here, until it has noticed.
func TestFork_TheSecondSiteSeesThatTheFirstStillRuns(t *testing.T) {
	w := standbyTown(t)
	w.do(&ActivateStandby{ID: "sb"})
	w.do(w.releaseFar())
	for _, keptOff := range []bool{false, true} {
		b, saved, server := *w.backup("far-1"), *w.backup("far-1").Saved, *w.backup("far-1").Saved.Server
		b.ID, b.Times.Created, b.Times.Data = BackupID(fmt.Sprint("later-", keptOff)), w.now.Add(time.Second), w.now.Add(time.Second)
		server.Timeline, server.KeptOff, saved.Server = Timeline{{ID: "other/far", Time: b.Times.Data}}, keptOff, &server
		b.Stored.Manifest, b.Saved = string(b.ID), &saved
		w.do(&ImportBackup{Target: "t", Backup: b})
		if _, runs := w.s.View().RunsElsewhereToo(w.instance("far")); runs == keptOff {
			t.Errorf("it is kept off there: %t, and counts as running: %t", keptOff, runs)
		}
	}
}

func TestFork_AServerIsNotReclaimedWithoutItsVolume(t *testing.T) {
	w := backedUpServer(t)
	w.activatedElsewhere("theirs", "b")
	w.says("a", PowerShutdown)
	w.do(w.startBackup(w.creating("a").ID))
	w.do(&PutStandby{ID: "sb", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true})
	if w.do(holdOwn("v", "theirs")); !w.isMember("v") {
		t.Fatal("the volume has not become a member")
	}
	w.refuse(&HandOverServers{Servers: []InstanceID{"a"}, Reclaim: true}, Conflict, "a standby has its volume")
}

// A notice stops a server and backs it up, although the project's quota is used up. The reclaim outranks the notice.
func TestFork_ANoticeStopsAndSavesAServer(t *testing.T) {
	w := backedUpServer(t)
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaBackups: 1}}})
	notice := TakeoverNotice{Server: "a", Project: home, Takeovers: 3}
	w.do(&NoticeTakeovers{Notices: []TakeoverNotice{notice}})
	w.says("a", PowerShutdown)
	w.do(w.startBackup(w.creating("a").ID))
	w.do(&HandOverServers{Servers: []InstanceID{"a"}, Reclaim: true, By: By{User: "u", Request: "req-1"}})
	if in, _ := w.s.View().Instance("a"); in.Takeovers != 4 || in.Wanted != WantOn || w.s.View().IsNews(notice) {
		t.Errorf("after the reclaim, the server has the count %d and is wanted %s", in.Takeovers, in.Wanted)
	}
}

// No other cluster can have a server that was never backed up. One whose backup has been deleted may still run there.
func TestFork_ANoticeStopsOnlyAServerThatHasHadABackup(t *testing.T) {
	w := backedUpServer(t)
	w.active("never-saved")
	for _, b := range collect(w.s.View().Backups(BackupQuery{Source: "a"})) {
		w.do(&DeleteBackup{ID: b.ID})
		w.do(&ReportBackupDeleted{ID: b.ID})
	}
	w.do(&NoticeTakeovers{Notices: []TakeoverNotice{{"a", home, 1}, {"never-saved", home, 1}}})
	if saved, other := w.instance("a"), w.instance("never-saved"); saved.Wanted != WantOff || other.Wanted != WantOn {
		t.Errorf("the saved server is wanted %s, and the other %s", saved.Wanted, other.Wanted)
	}
}

// One of the sites has moved the server to another project. It is still the same server.
func TestFork_ANoticeStopsAServerThatHasChangedItsProject(t *testing.T) {
	for commands, want := range map[uint32]Power{commandSet19: WantOn, CommandSet20: WantOff} {
		w := backedUpServer(t)
		w.setCommands(commands)
		w.do(&NoticeTakeovers{Notices: []TakeoverNotice{{"a", "former", 1}}})
		if got := w.instance("a").Wanted; got != want {
			t.Errorf("with command set %d, the server is wanted %s", commands, got)
		}
	}
}

// The volume of a server in the recycle bin leaves the project's description with it, so a standby keeps both at one backup.
func TestDescribeProject_LeavesOutTheVolumesOfTheRecycleBin(t *testing.T) {
	w := backedUpServer(t)
	if p := w.s.View().DescribeProject(home); len(p.Volumes) != 1 {
		t.Fatalf("the volumes are %v", p.Volumes)
	}
	w.do(&DeleteInstance{ID: "a", Reclaim: 1 << 62})
	if p := w.s.View().DescribeProject(home); len(p.Servers)+len(p.Volumes) != 0 {
		t.Errorf("the project has %v and %v", p.Servers, p.Volumes)
	}
}

// The replacement of a host plans no return for a standby's server, which nothing would begin.
func TestPlanReplacement_LeavesAStandbyToItself(t *testing.T) {
	w := backedUpServer(t)
	w.activatedElsewhere("theirs", "b")
	w.says("a", PowerShutdown)
	w.do(w.startBackup(w.creating("a").ID))
	w.do(&PutStandby{ID: "sb", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true})
	w.do(holdOwn("a", "theirs"))
	in, _ := w.s.View().Instance("a")
	n, _ := w.s.View().Node(in.Node)
	if plan := w.s.View().PlanReplacement(n); !in.IsStandby() || len(plan.Servers) != 0 {
		t.Errorf("the plan is %+v", plan)
	}
	w.do(holdOwn("v", "theirs"))
	w.do(&UpdateStandbyMember{ID: "a", Backup: "theirs", Volumes: []VolumeID{"v"}})
	m, _ := w.s.View().StandbyMember("a")
	w.do(&ReportStandbyUpdate{ID: "a", Number: m.Update.Number, Node: m.Node, Staged: true})
	if left := w.s.View().PlanReplacement(n).Remains; slices.ContainsFunc(left, func(c SoleCopy) bool { return c.ID == "a" || c.ID == "v" }) {
		t.Errorf("copies keep the node in the cluster: %v", left)
	}
}
