package cluster

import (
	"strings"
	"testing"
)

// runningFromBackup has the server a run on overlays, after an instant restore of its backup in place.
func runningFromBackup(t *testing.T) (w *testCluster, before *Instance, file VolumeFile) {
	w = backedUpServer(t)
	w.do(w.saveFirmware("a", "later", "later"))
	before, file = w.instance("a"), w.volume("v").File
	o := &ReplaceServer{Restore: restoreOf("b")}
	o.Restore.Instant = true
	w.do(o)
	w.reportRestore(ReportBackupRestore{Started: true, Firmware: FirmwareState{Variables: []byte("saved")}})
	w.says("a", PowerRunning)
	w.is("after the start", "a", first, VMActive, TaskNone, "")
	return w, before, file
}

// A server runs from its backup. No failure and no command takes its writes, and its former disks stay
// until the new ones are complete.
func TestInstantRestore_OutlastsFailuresAndKeepsTheFormerDisks(t *testing.T) {
	w, before, file := runningFromBackup(t)
	w.hasFirmware("a", "saved", "")
	w.reportRestore(ReportBackupRestore{Percent: 30, Error: "the backup is damaged", Damaged: true})
	w.do(&UpdateVolume{ID: "v", Status: VolumeError})
	w.do(&ResetInstance{ID: "a", State: VMActive})
	w.refuse(&DeleteBackup{ID: "b", Force: true}, Invalid, "being restored")
	w.refuse(&DetachVolume{Volume: "v", Instance: "a"}, Conflict, "until its restore is complete")
	for _, kind := range []OperationKind{OpEvacuate, OpLive, OpMigrate} {
		w.refuse(&BeginMove{ID: "a", Operation: "o", What: kind}, Conflict, "runs from a backup")
	}
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard})
	view := w.s.View()
	r, _ := view.BackupRestore("r")
	if _, buried := view.Tombstone(first, "a"); buried || r.Abandoned || !strings.Contains(r.Overlay.Fault, "damaged") ||
		w.status("v", VolumeRestoring).File.At() != file.At() || view.Stays(w.instance("a")) == "" || !w.backup("b").Stored.VerifyRequested {
		t.Fatalf("the restore is %+v, and the server %+v", r, w.instance("a"))
	}

	w.reportRestore(ReportBackupRestore{Done: true})
	grave, _ := w.s.View().Tombstone(first, "a")
	if in := w.instance("a"); in.RunsFromBackup() || grave.Keep != in.DiskEpoch() || grave.Epoch < before.Epoch || grave.Epoch >= in.Epoch ||
		w.status("v", VolumeInUse).File.Place != r.Volumes[0].Place {
		t.Fatalf("the server is %+v, with the tombstone %+v", in, grave)
	}
	w.do(&DeleteBackup{ID: "b"})
}

func TestInstantRestore_CancelReturnsToTheFormerDisks(t *testing.T) {
	w, before, file := runningFromBackup(t)
	w.refuse(&CancelRestore{Server: "a", KeepWrites: true}, Conflict, "--discard-writes")
	w.do(&CancelRestore{Server: "a"})
	w.hasFirmware("a", "later", "later")
	grave, _ := w.s.View().Tombstone(first, "a")
	if in := w.instance("a"); in.DiskEpoch() != before.DiskEpoch() || grave.Keep != before.DiskEpoch() || len(in.Images) != len(before.Images) ||
		w.status("v", VolumeInUse).File.At() != file.At() {
		t.Fatalf("the server is %+v, with the tombstone %+v", in, grave)
	}
	w.refuse(&CancelRestore{Server: "a"}, Conflict, "not being restored")
}

// The guest of a new server may still run after its restore is cancelled, so nothing may start it elsewhere.
func TestInstantRestore_CancelledNewServerAwaitsItsNode(t *testing.T) {
	w := backedUpServer(t)
	o := w.restoreAsNew()
	o.Restore.Instant = true
	w.do(o)
	w.do(w.place("new", "n2"))
	w.reportRestore(ReportBackupRestore{Started: true})
	w.says("new", PowerRunning)
	w.do(&CancelRestore{Server: "new"})
	w.status("v2", VolumeErrorRestoring)
	if in := w.instance("new"); in.Node != "" || in.Status.VM != VMError || in.Mode.Await != "n2" {
		t.Errorf("the server is %+v", in)
	}
}

func TestInstantRestore_SaysWhyItIsInFull(t *testing.T) {
	w := backedUpServer(t)
	o := w.restoreAsNew()
	o.Restore.Instant, o.Server.Volumes[0].Attachment.CDROM = true, true
	w.do(o)
	if r, _ := w.s.View().BackupRestore("r"); r.Instant || !strings.Contains(r.InFull, "read-only") {
		t.Errorf("the restore is %+v", r)
	}
}

// A server that runs from its backup is deleted in every way. A volume that would outlive it has writes
// only in the overlays, so each deletion waits for the restore.
func TestInstantRestore_NoDeletionTurnsAKeptVolumeBack(t *testing.T) {
	for name, prepare := range map[string]func(*testCluster) *DeleteInstance{
		"at once": func(*testCluster) *DeleteInstance { return &DeleteInstance{ID: "a"} },
		"erased from the recycle bin": func(w *testCluster) *DeleteInstance {
			w.recycleA()
			return &DeleteInstance{ID: "a"}
		},
		"due in the recycle bin": func(w *testCluster) *DeleteInstance {
			w.do(&DeleteInstance{ID: "a", Reclaim: 1})
			return &DeleteInstance{ID: "a", Due: true}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, _, file := runningFromBackup(t)
			deletion := prepare(w)
			w.refuse(deletion, Conflict, "its volume v would lose what it has written")
			w.reportRestore(ReportBackupRestore{Done: true})
			w.do(deletion)
			if v := w.volume("v"); v.File.At() == file.At() || v.Lost() {
				t.Errorf("the volume is %+v", v)
			}
		})
	}
}

// A volume that goes with its server does not hold the deletion up. It is lost for as long as it still exists.
func TestInstantRestore_AVolumeThatGoesWithItsServerIsNoObstacle(t *testing.T) {
	w, _, _ := runningFromBackup(t)
	w.do(&UpdateAttachment{Volume: "v", Instance: "a", DeleteOnTermination: true})
	w.do(&DeleteInstance{ID: "a"})
	if v := w.volume("v"); !v.Lost() {
		t.Errorf("the volume is %+v", v)
	}
}

// The host of a server that runs from its backup is removed. Its shared root volume has only the data from
// before the restore, and is not used until an operator accepts that.
func TestInstantRestore_TheRemovalOfItsHostLosesSharedVolumes(t *testing.T) {
	w := haven(t).withoutHA()
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "b", Server: "a"})
	o := &ReplaceServer{Restore: restoreOf("b")}
	o.Restore.Instant = true
	w.do(o)
	w.reportRestore(ReportBackupRestore{Started: true})
	w.says("a", PowerRunning)
	w.removeFirst()
	if v := w.volume("boot"); !v.Lost() || !strings.Contains(v.Fault, "before an instant restore") {
		t.Fatalf("the volume is %+v", v)
	}
	evacuation := &BeginMove{ID: "a", Operation: "o", What: OpEvacuate}
	w.refuse(evacuation, Conflict, "kilonova volume recover boot")
	w.do(&UpdateVolume{ID: "boot", Status: VolumeInUse})
	w.do(evacuation)
}
