package cluster

import (
	"testing"
	"time"
)

// importForeign adds another cluster's backup of the server "far" and its volume "far-data" to the target t.
func (w *testCluster) importForeign(id BackupID, volumeGiB int64, takeovers uint64) {
	w.t.Helper()
	spec := create("far", "").Spec
	spec.Name = "far"
	volume := SavedVolume{ID: "far-data", SizeGiB: volumeGiB, Takeovers: takeovers, Attachment: &Attachment{ID: "far-attachment", Instance: "far"}}
	w.do(&ImportBackup{Target: "t", Backup: Backup{
		ID: id, Kind: BackupOfServer, Project: home, Source: BackupSource{ID: "far"}, Times: BackupTimes{Data: w.s.t.meta.Time},
		Stored: StoredBackup{Manifest: string(id), Project: home, Disks: []BackupDisk{{RootDiskID, gib}, {"far-data", volumeGiB * gib}}},
		Saved:  &BackupContents{Cluster: "other", Server: &SavedServer{ID: "far", Spec: spec, Power: WantOn, Takeovers: takeovers}, Volumes: []SavedVolume{volume}},
	}})
}

// standbyTown has a standby whose members have the backup "far-1".
func standbyTown(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.do(someBackupTarget("t"))
	w.importForeign("far-1", 1, 0)
	w.do(&PutStandby{ID: "sb", Project: home, Target: "t", MaxAge: time.Hour})
	w.do(&DescribeStandby{ID: "sb", Data: 1, Saved: &SavedProject{ID: home, Servers: []SavedReference{{ID: "far"}}, Volumes: []SavedReference{{ID: "far-data"}}}})
	w.fetchFar("fill", first)
	w.do(&ReportBackupRestore{ID: "fill", Node: first, Done: true})
	return w
}

func (w *testCluster) standbyMember(id string) *StandbyMember {
	w.t.Helper()
	m, ok := w.s.View().StandbyMember(id)
	if !ok {
		w.t.Fatalf("%s is no member", id)
	}
	return m
}

func (w *testCluster) reportUpdate(o ReportStandbyUpdate) {
	w.t.Helper()
	o.ID, o.Node, o.Number = "far", first, w.standbyMember("far").Update.Number
	w.do(&o)
}

// releaseFar returns the command that activates the server with the backup that it has.
func (w *testCluster) releaseFar() *ReleaseStandbyMember {
	sb, _ := w.s.View().Standby("sb")
	return &ReleaseStandbyMember{ID: "far", Activation: sb.Activation.Number, Backup: w.standbyMember("far").Backup, Attachments: []AttachmentID{"far-attachment"}}
}

// Nothing starts, attaches or deletes a member, not even after an administrator has reset its state.
func TestStandby_MembersCannotBeUsed(t *testing.T) {
	w := standbyTown(t)
	w.active("a")
	w.do(&UpdateVolume{ID: "far-data", Status: VolumeAvailable})
	w.refuse(attach("far-data", "a"), Invalid, "restoring-backup")
	w.refuse(&SetPower{ID: "far", Wanted: WantOn}, Conflict, "belongs to a standby")
	w.refuse(&SetPower{ID: "far", Wanted: WantOn, Reboot: RebootHard}, Conflict, "belongs to a standby")
	w.refuse(&DeleteInstance{ID: "far"}, Conflict, "belongs to a standby")
	w.refuse(&DeleteVolume{ID: "far-data", Force: true}, Conflict, "belongs to a standby")
	w.refuse(&DeleteBackupTarget{ID: "t", Force: true}, Conflict, "standby")
	in, _ := w.s.View().Instance("far")
	if wanted, hold := in.Desired(); wanted != WantOff || !hold {
		t.Errorf("its node is to have it %s, with hold %t", wanted, hold)
	}
	w.do(&DeleteStandby{ID: "sb"})
	if in, _ := w.s.View().Instance("far"); in.Wanted != WantDeleted || !w.volume("far-data").File.Remove {
		t.Errorf("after the standby's deletion the server is %s, and the volume is %s", in.Wanted, w.volume("far-data").Status)
	}
}

// An update that fails before its commit leaves the last copy. One that is committed keeps the server from starting
// until it is written, and leaves no copy if its staging file is lost.
func TestStandby_IsNeverActivatedHalfWritten(t *testing.T) {
	w := standbyTown(t)
	w.importForeign("far-2", 3, 0)
	update := &UpdateStandbyMember{ID: "far", Backup: "far-2", Volumes: []VolumeID{"far-data"}}
	w.do(update)
	w.reportUpdate(ReportStandbyUpdate{Error: "a chunk is missing"})
	if m := w.standbyMember("far"); m.Backup != "far-1" || m.Fault == "" || w.volume("far-data").SizeGiB != 1 {
		t.Fatalf("after a failure the member is %+v", m)
	}
	w.do(update)
	w.do(&ActivateStandby{ID: "sb"})
	w.reportUpdate(ReportStandbyUpdate{Staged: true})
	w.refuse(w.releaseFar(), Stale, "being written")
	w.reportUpdate(ReportStandbyUpdate{Error: "the disk is full"})
	w.refuse(w.releaseFar(), Stale, "being written")
	w.reportUpdate(ReportStandbyUpdate{Error: "the file is damaged", Lost: true})
	w.refuse(w.releaseFar(), Conflict, "no complete copy")

	w.do(update)
	w.reportUpdate(ReportStandbyUpdate{Staged: true})
	w.reportUpdate(ReportStandbyUpdate{Written: true})
	w.do(w.releaseFar())
	in, _ := w.s.View().Instance("far")
	if _, hold := in.Desired(); hold || in.Wanted != WantOn || in.Takeovers != 1 || w.status("far-data", VolumeInUse).SizeGiB != 3 {
		t.Errorf("the activated server is %+v", in)
	}
}

// A server stops when a backup shows that another cluster has activated it since, and not for an older one. Only then,
// and with the operator's consent, may a standby overwrite it.
func TestStandby_OverwritesOnlyWhatWasTakenOver(t *testing.T) {
	w := standbyTown(t)
	w.do(&ActivateStandby{ID: "sb"})
	release := w.releaseFar()
	w.do(release)
	w.do(&ReportStandby{ID: "sb", Activation: release.Activation, Ended: true})
	w.says("far", PowerRunning)
	hold := func(b BackupID) *AddStandbyMember {
		return &AddStandbyMember{Standby: "sb", ID: "far", Restore: RestoreRequest{ID: "unused", Backup: b}}
	}
	w.importForeign("late", 1, 0)
	w.refuse(hold("late"), Conflict, "ID is in use")
	if in, _ := w.s.View().Instance("far"); in.Wanted != WantOn {
		t.Fatal("a late backup of the former site has stopped the server")
	}
	w.importForeign("taken", 1, 2)
	w.says("far", PowerShutdown)
	w.refuse(&SetPower{ID: "far", Wanted: WantOn}, Conflict, "taken it over")
	w.refuse(hold("taken"), Conflict, "--overwrite")
	w.do(&PutStandby{ID: "new", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true})
	w.do(w.startBackup(w.creating("far").ID))
	w.do(hold("taken"))

	w.do(&DeleteStandby{ID: "sb"}) // It has not overwritten the server yet.
	w.do(&HandOverServers{Servers: []InstanceID{"far"}, Reclaim: true})
	if in, _ := w.s.View().Instance("far"); in.Wanted != WantOn || in.Mode.Restore != "" || in.Takeovers != 3 {
		t.Errorf("the reclaimed server is %+v", in)
	}
}
