package cluster

import "testing"

// importTwin imports a later backup of the server a from a read-only target, which claims to be from a cluster.
func (w *testCluster) importTwin(id, of BackupID, claimed string, change func(*Backup)) {
	w.t.Helper()
	if _, ok := w.s.View().BackupTarget("theirs"); !ok {
		target := someBackupTarget("theirs")
		target.Target.ReadOnly = true
		w.do(target)
	}
	b := *w.backup(of)
	saved, server := *b.Saved, *b.Saved.Server
	saved.Cluster, saved.Server, server.Timeline = claimed, &server, Timeline{{ID: server.Timeline[0].ID, Time: w.now}}
	b.ID, b.Stored.Manifest, b.Saved, b.Times.Created, b.Times.Data = id, string(id), &saved, w.now, w.now
	change(&b)
	w.do(&ImportBackup{Target: "theirs", Backup: b})
}

// Another site's backups have the IDs of a server that never left this cluster. None is chosen for it, whatever
// cluster or timeline it claims. An operator can still name one.
func TestForeignBackup_NeverStandsInForAnOwnOne(t *testing.T) {
	w := backedUpServer(t)
	w.importTwin("same-timeline", "b", "other", func(*Backup) {})
	w.importTwin("same-cluster", "b", "c1", func(*Backup) {})
	w.importTwin("no-timeline", "b", "other", func(b *Backup) { b.Saved.Server.Timeline = nil })
	w.wantNewest("a", "b")
	if plan := w.planFor(first).Servers[0]; plan.Backup != "b" {
		t.Errorf("the plan is %+v", plan)
	}
	w.restoreA("b")
	w.wantNewest("a", "b")
	w.importTwin("at-the-fork", "b", "other", func(b *Backup) { b.Saved.Server.Timeline = w.instance("a").Timeline[1:] })
	w.wantNewest("a", "b")
	w.restoreA("no-timeline")
	w.wantNewest("a", "no-timeline")
}

// A cluster that never had a server, or that was restored from the one that did, has only that one's backups.
func TestForeignBackup_CountsForALostCluster(t *testing.T) {
	w := backedUpServer(t)
	w.importForeign("far-1", 1, 0)
	view := w.s.View()
	if all := view.BackupsOfServer(view.AsLastSeen("far", home)); len(all) != 1 {
		t.Errorf("an unknown server has %d backups", len(all))
	}
	w.do(&RestoreCluster{
		From: "c1", Authority: Authority{ClusterID: "c2"}, Node: someNode("n9", "192.0.2.9"),
		Project: Project{ID: home, Name: "admin"}, Admin: User{ID: root, Name: "admin"},
	})
	w.wantNewest("a", "b")
}

// Another site's backup names a schedule and backups of this cluster. It must not push those out, or hold them.
func TestForeignBackup_HasNoPartInAnOwnSchedule(t *testing.T) {
	w := backedUpServer(t)
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	w.runSchedule("1")
	w.do(w.startBackup("a1"))
	w.importTwin("twin", "a1", "other", func(b *Backup) { b.Cinder.Parent, b.Source.Original = "b", "b" })
	w.do(&PruneScheduledBackups{ID: "s", Revision: w.backupSchedule().Revision, Backups: []BackupID{"a1"}})
	w.wantBackup("a1", BackupAvailable, "")
	if w.s.View().HasDependentBackups("b") || w.backup("twin").IsCopy() {
		t.Errorf("the imported backup is %+v", w.backup("twin"))
	}
}

// An administrator grants a CPU feature, takes a backup, and withdraws it. Only an administrator's restore brings it back.
func TestReplaceServer_GivesAMemberNoWithdrawnGrant(t *testing.T) {
	w := backedUpServer(t)
	n, _ := w.s.View().Node(first)
	host := *n
	host.Host.Platform = HostPlatform{Accelerator: "kvm", ModelFeatures: "sse2", CPU: CPUDescription{Features: NewNameList("aes", "avx", "hle", "sse2")}}
	w.do(&UpdateNode{Node: host})
	setFlags := func(flags string) {
		w.stopA()
		w.do(&ChangeDeviceModels{ID: "a", Settings: HardwareSettings{CPUFlags: flags}, Admin: true})
	}
	setFlags("+aes,+avx,+sse2,-hle")
	w.backUpA("granted")
	w.do(&SetPower{ID: "a", Wanted: WantOn})
	w.says("a", PowerRunning)
	setFlags("+avx")
	w.do(&SetPower{ID: "a", Wanted: WantOn})
	w.says("a", PowerRunning)
	saved := w.backup("granted").Saved.Server.Spec.Hardware().CPU
	for _, c := range []struct {
		commands uint32
		admin    bool
		want     CPUFlags
	}{
		{commandSet18, false, CPUFlags{Required: NewNameList("avx", "sse2"), Granted: "avx", Hidden: "hle"}},
		{commandSet18 - 1, false, saved}, // as 0.5.0 applies it
		{commandSet18, true, saved},
	} {
		w.setCommands(c.commands)
		host.Commands = c.commands
		w.do(&UpdateNode{Node: host})
		request := restoreOf("granted")
		request.AnyProject = c.admin
		w.do(&ReplaceServer{Restore: request})
		w.reportRestore(ReportBackupRestore{Done: true})
		w.gone("a", first)
		w.says("a", PowerRunning)
		if got := w.instance("a").Spec.Hardware().CPU; got != c.want {
			t.Errorf("the server has %+v, want %+v", got, c.want)
		}
	}
}
