package cluster

import (
	"slices"
	"testing"
)

func (w *testCluster) handover() *Handover {
	h, _ := w.s.View().Handover(home)
	return h
}

// handOverUntil reports that the handover's state was announced, and takes the steps that are due.
func (w *testCluster) handOverUntil(want HandoverState) {
	w.t.Helper()
	if h := w.handover(); h.Announced != h.State {
		w.do(&AdvanceHandover{Project: home, Code: h.Asked.Code, Announced: h.State})
	}
	for h := w.handover(); w.s.View().HandoverDue(h); h = w.handover() {
		w.do(&AdvanceHandover{Project: home, Code: h.Asked.Code})
	}
	if h := w.handover(); h.State != want {
		w.t.Fatalf("the handover is %s (%s), want %s", h.State, h.Fault, want)
	}
}

func beginHandover(code string) *BeginHandover {
	return &BeginHandover{HandoverRequest{Code: code, Project: home, Target: "t", Reverse: "t", By: By{User: "u", Request: "req-1"}}}
}

// savingHandover returns a cluster whose server is off, and is about to get its last backup.
func savingHandover(t *testing.T) *testCluster {
	w := backedUpServer(t)
	w.do(beginHandover("code"))
	w.handOverUntil(HandoverStopping)
	w.says("a", PowerShutdown)
	w.handOverUntil(HandoverSaving)
	return w
}

func (w *testCluster) wantSite(want SiteState) {
	w.t.Helper()
	if got := w.s.View().SiteOf(home).State; got != want {
		w.t.Fatalf("the project is %s, want %s", got, want)
	}
}

// A project is handed over. Until the other site has it, this one neither grows it nor becomes its standby.
func TestHandover_ReversesOnlyOnceTheOtherSiteRunsTheProject(t *testing.T) {
	w := savingHandover(t)
	w.wantSite(HandingOver)
	last := w.handover().Backups[0]
	w.do(w.startBackup(last))
	w.handOverUntil(HandoverComplete)
	w.wantSite(HandedOver)
	if w.do(beginHandover("again")); w.handover().Asked.Code != "code" {
		t.Error("a repeated request has replaced the handover")
	}
	for _, op := range []Op{
		&ReimageVolume{ID: "v"},
		create("new", first), someVolume("new"), w.restoreAsNew(), &TransferInstance{Project: home}, &PutStandby{Project: home, Overwrite: true},
	} {
		if CodeOf(w.s.View().CheckSite(op)) != Conflict {
			t.Errorf("%s is not refused", op.Kind())
		}
	}
	w.activatedElsewhere("theirs", last)
	w.handOverUntil(HandoverTaken)
	w.wantSite(RunsElsewhere)
	if sb, ok := w.s.View().Standby(string(home)); !ok || !sb.Overwrite {
		t.Errorf("the standby is %+v", sb)
	}
}

func TestHandover_StopsNothingUntilItsTargetIsWritten(t *testing.T) {
	w := backedUpServer(t)
	w.do(beginHandover("code"))
	w.refuse(&AdvanceHandover{Project: home, Code: "code"}, Stale, "No step")
	w.do(&AdvanceHandover{Project: home, Code: "code", Announced: HandoverChecking, Fault: "it is away"})
	w.handOverUntil(HandoverFailed)
	if in := w.instance("a"); in.Wanted != WantOn || !in.RunsHere() {
		t.Errorf("the server is %+v", in.Mode)
	}
}

func TestHandover_ThatFailsStartsTheServersAgain(t *testing.T) {
	w := savingHandover(t)
	last := w.handover().Backups[0]
	w.do(&ReportBackup{ID: last, Manifest: w.startBackup(last).Manifest, Error: "the target is full"})
	w.handOverUntil(HandoverFailed)
	w.wantSite(RunsHere)
	if err := w.s.View().CheckSite(create("new", first)); err != nil || w.instance("a").Wanted != WantOn {
		t.Errorf("the server is wanted %s, and a new one meets %v", w.instance("a").Wanted, err)
	}
}

// An operator may have activated the servers that a cut-off site has stopped. A client that repeats its request
// learns of the failure, and does not stop them again.
func TestHandover_ThatFailsReadsTheOtherSiteFirstAndIsNotRepeated(t *testing.T) {
	w := savingHandover(t)
	theirs := someBackupTarget("theirs")
	theirs.Target.ReadOnly = true
	w.do(theirs)
	last := w.handover().Backups[0]
	w.do(&ReportBackup{ID: last, Manifest: w.startBackup(last).Manifest, Error: "the target is full"})
	w.handOverUntil(HandoverFailed)
	if !w.s.View().AwaitsTakeoverCheck(w.instance("a")) {
		t.Error("the server starts before the other site's target is read")
	}
	w.says("a", PowerRunning)
	w.refuse(beginHandover("again"), Conflict, "the target is full")
	w.now = w.now.Add(handoverPause)
	w.do(beginHandover("again"))
}

// The other site was activated by mistake, and has saved a volume that no server has. After a reclaim, the next
// handover saves that volume too, and only then may the standby overwrite it.
func TestHandover_AfterAReclaimSavesTheLooseVolumes(t *testing.T) {
	w := backedUpServer(t)
	w.free("loose")
	theirs := *w.takeBackup(&CreateBackup{ID: "ours", Volume: "loose"})
	theirs.ID, theirs.Stored.Manifest = "of-loose", "of-loose"
	theirs.Saved = &BackupContents{Cluster: "other", Volumes: []SavedVolume{{ID: "loose", SizeGiB: 1, Takeovers: 1}}}
	w.do(&ImportBackup{Target: "t", Backup: theirs})
	w.activatedElsewhere("of-a", "b")
	w.says("a", PowerShutdown)
	w.do(&HandOverServers{Servers: []InstanceID{"a"}, Reclaim: true, By: By{User: "u", Request: "req-2"}})
	w.says("a", PowerRunning)
	w.do(beginHandover("code"))
	w.handOverUntil(HandoverStopping)
	w.says("a", PowerShutdown)
	w.handOverUntil(HandoverSaving)
	if !slices.ContainsFunc(w.handover().Backups, func(id BackupID) bool { return w.backup(id).Source.ID == "loose" }) {
		t.Error("the handover leaves the volume out")
	}
	if ids, _ := w.s.t.consentOf(&PutStandby{Project: home, Overwrite: true, HandedOver: true}); len(ids) > 0 {
		t.Errorf("%v may be overwritten before they are saved", ids)
	}
}

// A code alone activates only the servers of its handover, so the standby keeps following the others.
func TestHandover_OfSomeServersLimitsItsActivation(t *testing.T) {
	w := standbyTown(t)
	w.do(&ActivateStandby{ID: "sb", Activation: StandbyActivation{Handover: "code"}})
	w.do(&NoticeHandover{ID: "sb", Notice: HandoverNotice{Project: home, Code: "code", State: HandoverSaving, Servers: []InstanceID{"far"}}})
	if sb, _ := w.s.View().Standby("sb"); !slices.Equal(sb.Activation.Servers, []InstanceID{"far"}) {
		t.Errorf("the activation takes %v", sb.Activation.Servers)
	}
}

func TestHandover_AReclaimEndsItsCode(t *testing.T) {
	w := savingHandover(t)
	w.do(w.startBackup(w.handover().Backups[0]))
	w.handOverUntil(HandoverComplete)
	w.do(&HandOverServers{Servers: []InstanceID{"a"}, Reclaim: true, By: By{User: "u", Request: "req-2"}})
	if h := w.handover(); !h.Offered || h.Notice().State != HandoverWithdrawn || h.Notice().Backups != nil {
		t.Fatalf("before the target is written, the handover is %+v", h)
	}
	if w.handOverUntil(HandoverWithdrawn); w.handover().Offered {
		t.Error("the code is still offered")
	}
}

// The target still lists a handover as complete, but has a backup from after its reclaim.
func TestLastBackups_AreRefusedOnceTheServerHasRunAgain(t *testing.T) {
	w := savingHandover(t)
	w.do(w.startBackup(w.handover().Backups[0]))
	w.handOverUntil(HandoverComplete)
	sb := &Standby{Project: home, Target: "t", Handover: w.handover().Notice()}
	sb.Activation = &StandbyActivation{Handover: "code", Scanned: true, Saved: &SavedProject{}}
	if all, err := w.s.View().LastBackups(sb); err != nil || len(all) != 1 || all[0].ID != w.handover().Backups[0] {
		t.Fatalf("the last backups are %v: %v", all, err)
	}
	w.do(&HandOverServers{Servers: []InstanceID{"a"}, Reclaim: true, By: By{User: "u", Request: "req-2"}})
	w.says("a", PowerRunning)
	w.backUpA("later")
	if _, err := w.s.View().LastBackups(sb); CodeOf(err) != Conflict {
		t.Errorf("the last backups meet %v", err)
	}
}

func TestOriginOf_IsTheBackupThatWasRestored(t *testing.T) {
	w := backedUpServer(t)
	w.backUpA("c")
	w.backUpA("d")
	all := []*Backup{w.backup("d"), w.backup("c"), w.backup("b")}
	if b, saved := w.s.View().OriginOf(w.instance("a"), all); b != nil || saved != 0 {
		t.Errorf("a server that was never restored comes from %v", b)
	}
	w.restoreA("c")
	if b, _ := w.s.View().OriginOf(w.instance("a"), all); b == nil || b.ID != "c" {
		t.Errorf("the server comes from %v", b)
	}
}
