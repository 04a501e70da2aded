package cluster

import (
	"slices"
	"testing"
)

// fillRestoreTables leaves a restore in progress.
func (w *testCluster) fillRestoreTables() {
	w.do(someVolume("saved"))
	w.takeBackup(&CreateBackup{ID: "of-saved", Volume: "saved"})
	w.do(&RestoreVolumeBackup{Restore: restoreOf("of-saved"), Volume: "saved"})
}

func restoreOf(backup BackupID) RestoreRequest {
	return RestoreRequest{ID: "r", Backup: backup, By: By{Request: "req-restore", User: root, Project: home}}
}

// reportRestore reports as the node of the restore r.
func (w *testCluster) reportRestore(o ReportBackupRestore) {
	w.t.Helper()
	r, ok := w.s.View().BackupRestore("r")
	if !ok {
		w.t.Fatal("there is no restore")
	}
	o.ID, o.Node = r.ID, r.Node
	w.do(&o)
}

// backedUpServer has the backup b of the running server a and its volume v.
func backedUpServer(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	o := create("a", first)
	o.Spec.Boot.Properties = map[string]string{"hw_firmware_type": "uefi"}
	w.do(o)
	w.says("a", PowerRunning)
	w.has("v")
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "b", Server: "a"})
	return w
}

func (w *testCluster) restoreAsNew() *RestoreServerBackup {
	v := someVolume("v2").Volume
	v.SizeGiB = 4
	server := create("new", "").Items[0]
	server.Volumes = []NewVolume{{New: &v, Attachment: Attachment{ID: "new-v2"}}}
	return &RestoreServerBackup{Restore: restoreOf("b"), Project: home, Spec: w.backup("b").Saved.Server.Spec, Server: server}
}

// A restore to a volume with a second copy first fails, and then succeeds. The old file stays until
// the new one is complete, and afterwards no copy of the old content can serve.
func TestRestoreVolume_SwitchesOnlyToCompleteData(t *testing.T) {
	w := vault(t)
	w.copies("n2")
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "b", Volume: "v"})
	before, allocated := w.volume("v").File, w.s.View().Allocated(first)

	w.do(&RestoreVolumeBackup{Restore: restoreOf("b"), Volume: "v"})
	w.refuse(&DeleteBackup{ID: "b", Force: true}, Invalid, "being restored")
	w.refuse(attach("v", "a"), Invalid, string(VolumeRestoring))
	w.reportRestore(ReportBackupRestore{Error: "a chunk is missing"})
	if v := w.status("v", VolumeErrorRestoring); v.File.At() != before.At() || !v.File.Copy.Serves() || !v.SurvivedRestore() {
		t.Fatalf("after the failure the volume is %+v", v)
	}
	if left := w.left(first); len(left) != 0 {
		t.Errorf("%v may be removed while the restore may still write", left)
	}
	w.refuse(&ReportBackupRestore{ID: "r", Node: first, Done: true}, Stale, "has ended")
	w.reportRestore(ReportBackupRestore{Discarded: true})
	w.clear(first)
	if b := w.backup("b"); b.Status != BackupAvailable || b.Fault == "" || w.s.View().Allocated(first) != allocated {
		t.Errorf("the backup is %+v, and the node has allocated %+v", b, w.s.View().Allocated(first))
	}

	w.do(&RestoreVolumeBackup{Restore: restoreOf("b"), Volume: "v"})
	w.reportRestore(ReportBackupRestore{Attempt: 2, Percent: 40})
	w.refuse(&ReportBackupRestore{ID: "r", Node: first, Attempt: 1, Done: true}, Stale, "has ended")
	if b := w.backup("b"); b.Status != BackupRestoring || b.Run.Progress.Percent != 40 || b.Fault != "" {
		t.Errorf("during the restore the backup is %+v", b)
	}
	w.reportRestore(ReportBackupRestore{Attempt: 2, Done: true})
	v := w.status("v", VolumeAvailable)
	if v.File.Place == before.Place || v.File.Copy.Node != "" || len(w.left(first)) != 1 || len(w.left("n2")) != 1 {
		t.Errorf("after the restore the volume is %+v", v.File)
	}
	w.do(&DeleteBackup{ID: "b"})
}

// A new volume whose restore fails never becomes an empty one. Other projects cannot use the backup.
func TestRestoreVolume_NewVolumeIsNeverEmpty(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someVolume("v"))
	w.do(&ExtendVolume{ID: "v", SizeGiB: 2})
	w.do(someBackupTarget("t"))
	w.do(&CreateBackup{ID: "b", Volume: "v"})
	w.do(w.startBackup("b"))
	w.do(&CreateBackup{ID: "later", Volume: "v"})
	w.refuse(&RestoreVolumeBackup{Restore: restoreOf("b"), Volume: "v"}, Invalid, "being backed up")

	o := &RestoreVolumeBackup{Restore: restoreOf("b"), New: &someVolume("new").Volume}
	w.refuse(o, Invalid, "too small")
	w.do(&PutProject{Project: Project{ID: "other", Name: "other"}})
	o.New.SizeGiB, o.New.Project = 2, "other"
	w.refuse(o, NotFound, "Backup b")
	o.New.Project = home
	w.do(o)
	w.refuse(&UpdateVolume{ID: "new", Status: VolumeAvailable}, Invalid, "has no data")
	w.reportRestore(ReportBackupRestore{Error: "the target is gone"})
	w.refuse(attach("new", "a"), Invalid, string(VolumeErrorRestoring))
	w.do(&DeleteVolume{ID: "new"})
}

// A server is restored as a new one after its image was deleted. Its node leaves it alone until the
// disks are there, and it is never built or evacuated without them.
func TestRestoreServer_AsNewWithoutItsImage(t *testing.T) {
	w := backedUpServer(t)
	w.do(&DeleteImage{ID: disk})
	w.do(w.restoreAsNew())
	w.do(w.place("new", "n2"))
	in := w.instance("new")
	if _, hold := in.Desired(); !hold || w.s.View().Withdrawable(in) || len(in.Images) != 0 || in.Spec.Image != disk {
		t.Fatalf("during the restore the server is %+v", in)
	}
	w.reportRestore(ReportBackupRestore{Done: true, Firmware: FirmwareState{Variables: []byte("saved"), TPM: []byte("keys")}})
	w.hasFirmware("new", "saved", "keys")
	w.fails("new")
	w.is("after a failed build", "new", "n2", VMError, TaskNone, "")
	w.says("new", PowerRunning)
	if v := w.volume("v2"); v.File.Node != "n2" || v.File.SizeGiB != 4 || len(w.left("n2")) != 0 {
		t.Errorf("its volume is %+v", v)
	}
	w.refuse(&BeginMove{ID: "new", Operation: "o", What: OpEvacuate}, Conflict, "Restore the backup again")
}

func TestRestoreServer_FailureLeavesNothingToStart(t *testing.T) {
	w := backedUpServer(t)
	w.do(w.restoreAsNew())
	w.do(w.place("new", "n2"))
	w.reportRestore(ReportBackupRestore{Error: "a chunk was altered"})
	w.is("after the failure", "new", "", VMError, TaskNone, "")
	w.status("v2", VolumeErrorRestoring)
	w.refuse(&SetPower{ID: "new", Wanted: WantOn, Reboot: RebootHard}, Conflict, "not ready")
	w.reportRestore(ReportBackupRestore{Discarded: true})
	w.gone("new", "n2")
	w.clear("n2")
	if got := w.s.View().Allocated("n2"); got != (Resources{}) {
		t.Errorf("the node still has allocated %+v", got)
	}
	w.do(&DeleteInstance{ID: "new"})
	w.do(&DeleteVolume{ID: "v2"})
}

// The guest keeps its disks and its epoch through a restore that fails. Only a complete one permits
// their removal.
func TestReplaceServer_KeepsTheOldDisksUntilTheEnd(t *testing.T) {
	w := backedUpServer(t)
	w.do(w.saveFirmware("a", "later", "later"))
	before := w.instance("a")
	w.do(&UpdateInstance{ID: "a", Locked: new("owner")})
	w.refuse(&ReplaceServer{Restore: restoreOf("b")}, Conflict, "locked")
	w.do(&UpdateInstance{ID: "a", Locked: new("")})

	w.do(&ReplaceServer{Restore: restoreOf("b")})
	w.says("a", PowerRunning)
	w.is("during the restore", "a", first, VMActive, TaskRebuilding, "")
	w.reportRestore(ReportBackupRestore{Error: "the target is gone"})
	w.reportRestore(ReportBackupRestore{Discarded: true})
	w.clear(first)
	w.status("v", VolumeInUse)
	_, buried := w.s.View().Tombstone(first, "a")
	if in := w.instance("a"); buried || in.Epoch != before.Epoch || in.Status.Task != TaskNone || w.ended("a") != resultError {
		t.Fatalf("after the failure the server is %+v", in)
	}

	w.do(&ReplaceServer{Restore: restoreOf("b")})
	r, _ := w.s.View().BackupRestore("r")
	w.reportRestore(ReportBackupRestore{Done: true, Firmware: FirmwareState{Variables: []byte("saved")}})
	in := w.instance("a")
	grave, _ := w.s.View().Tombstone(first, "a")
	if in.DiskEpoch() != r.Server.Epoch || grave.Keep != r.Server.Epoch || !slices.Equal(in.Ports, before.Ports) || len(w.left(first)) != 1 {
		t.Fatalf("the server is %+v, with the tombstone %+v", in, grave)
	}
	w.hasFirmware("a", "saved", "")
	w.says("a", PowerRunning)
	w.is("afterwards", "a", first, VMActive, TaskNone, "")
}

// A volume that has left the server since the backup is not overwritten. The server gets a new one.
func TestReplaceServer_LeavesADetachedVolumeAlone(t *testing.T) {
	w := backedUpServer(t)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	file := w.volume("v").File
	o := &ReplaceServer{Restore: restoreOf("b")}
	w.refuse(o, Stale, "were changed")
	o.Volumes = map[VolumeID]NewVolume{"v": w.restoreAsNew().Server.Volumes[0]}
	w.do(o)
	w.reportRestore(ReportBackupRestore{Done: true})
	if _, attached := w.volume("v2").AttachmentTo("a"); !attached || w.volume("v").File != file {
		t.Errorf("the volumes are %+v and %+v", w.volume("v"), w.volume("v2"))
	}
}

// Whatever else happens to the server abandons its restore, and frees the backup.
func TestReplaceServer_YieldsToOtherCommands(t *testing.T) {
	for name, op := range map[string]Op{
		"delete":      &DeleteInstance{ID: "a"},
		"soft delete": &DeleteInstance{ID: "a", Reclaim: 1 << 62},
		"reset":       &ResetInstance{ID: "a", State: VMActive},
		"detach":      &DetachVolume{Volume: "v", Instance: "a"},
		"evacuate":    &BeginMove{ID: "a", Operation: "o", What: OpEvacuate},
		"remove node": &RemoveNode{ID: first, Force: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := backedUpServer(t)
			w.do(&ReplaceServer{Restore: restoreOf("b")})
			w.do(op)
			if w.instance("a").Mode.Restore != "" || w.volume("v").Restore != "" {
				t.Errorf("the restore goes on: %+v", w.instance("a").Mode)
			}
			w.do(&DeleteBackup{ID: "b"})
		})
	}
}

// After the cluster's state was restored, the server has no node and its volume no file. It comes
// back under its own ID on a new node.
func TestReplaceServer_AfterTheLossOfItsNode(t *testing.T) {
	w := backedUpServer(t)
	w.restored()
	w.refuse(&ReplaceServer{Restore: restoreOf("b")}, Conflict, "confirmed")
	w.do(&ConfirmRestore{})
	w.do(&ReplaceServer{Restore: restoreOf("b")})
	w.do(w.place("a", "new"))
	w.reportRestore(ReportBackupRestore{Done: true})
	w.says("a", PowerRunning)
	w.is("afterwards", "a", "new", VMActive, TaskNone, "")
	if v := w.status("v", VolumeInUse); v.File.Node != "new" || v.File.SizeGiB != 4 {
		t.Errorf("its volume is %+v", v.File)
	}
	w.do(&ForgetBackup{ID: "b"})
}

// A shelved server stays shelved if its restore fails, and runs if it succeeds.
func TestReplaceServer_ThatIsShelved(t *testing.T) {
	w := backedUpServer(t)
	w.do(&BeginCapture{ID: "a", Operation: "o", What: OpShelve, Image: Image{ID: "shelf", Visibility: Private}})
	w.says("a", PowerShutdown)
	w.complete("a")
	w.gone("a", first)
	for _, report := range []ReportBackupRestore{{Error: "the target is gone"}, {Done: true}} {
		w.do(&ReplaceServer{Restore: restoreOf("b")})
		w.do(w.place("a", first))
		if w.reportRestore(report); !report.Done {
			w.is("after the failure", "a", "", VMOffloaded, TaskNone, "")
			w.status("v", VolumeInUse)
			w.reportRestore(ReportBackupRestore{Discarded: true})
			w.gone("a", first)
		}
	}
	w.says("a", PowerRunning)
	if in := w.is("afterwards", "a", first, VMActive, TaskNone, ""); in.Mode.Shelved != "" || len(in.Images) != 0 {
		t.Errorf("the server is %+v", in)
	}
}

// An imported record shares its data with the original, so only the last deletion removes the
// manifest. A scan cannot bring back what is being deleted.
func TestImportBackup_SharesTheManifest(t *testing.T) {
	w := backedUpServer(t)
	again := *w.backup("b")
	w.refuse(&ImportBackup{Target: "t", Backup: again, Requested: true}, Conflict, "exists already")
	again.ID = "again"
	w.refuse(&ImportBackup{Target: "t", Backup: again}, Conflict, "has this data")
	w.do(&ImportBackup{Target: "t", Backup: again, Requested: true})
	w.refuse(&ForgetBackup{ID: "b"}, Conflict, "this cluster")
	w.do(&DeleteBackup{ID: "b"})
	if doomed := collect(w.s.View().BackupsToDelete("t")); len(doomed) != 0 {
		t.Fatalf("the manifest of %s is to be removed", doomed[0].ID)
	}
	w.do(&DeleteBackup{ID: "again"})
	again.ID = "third"
	w.refuse(&ImportBackup{Target: "t", Backup: again, Requested: true}, Conflict, "being deleted")
}

// A restored server whose image is gone can be evacuated only to its replica.
func TestEvacuate_RestoredServerWithoutImageNeedsItsReplica(t *testing.T) {
	w := twins(t)
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "b", Server: "a"})
	w.do(&ReplaceServer{Restore: restoreOf("b")})
	w.reportRestore(ReportBackupRestore{Done: true})
	w.gone("a", first)
	w.says("a", PowerRunning)
	w.do(&DeleteImage{ID: disk})
	w.mirrored("n2")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpEvacuate, Host: "n3"})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n3"})
	if in := w.is("without the replica", "a", first, VMError, TaskNone, ""); in.Status.Fault.Message != evacuationNeedsReplica {
		t.Errorf("the fault is %+v", in.Status.Fault)
	}
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o2", What: OpEvacuate})
	w.do(&PlaceMove{ID: "a", Operation: "o2", Node: "n2"})
	if in := w.instance("a"); in.Node != "n2" {
		t.Errorf("with the replica the server is %+v", in)
	}
}

func TestReplaceServer_RecreatesAReadOnlyVolume(t *testing.T) {
	w := backedUpServer(t)
	w.do(someVolume("ro"))
	w.do(&UpdateVolume{ID: "ro", ReadOnly: new(true)})
	w.do(attach("ro", "a"))
	w.made("ro")
	w.guestSays("ro", "a", func(r *AttachmentReport) { r.Attached = true })
	w.takeBackup(&CreateBackup{ID: "with-ro", Server: "a"})
	w.do(&DetachVolume{Volume: "ro", Instance: "a"})
	w.guestSays("ro", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(&ReplaceServer{Restore: restoreOf("with-ro"), Volumes: map[VolumeID]NewVolume{"ro": w.restoreAsNew().Server.Volumes[0]}})
	w.reportRestore(ReportBackupRestore{Done: true})
	if got := w.volume("v2").Traits; !got.ReadOnly || !got.ModeSaid {
		t.Errorf("the new volume has %+v", got)
	}
}
