package cluster

import "testing"

func (w *testCluster) snap(id SnapshotID, want SnapshotStatus) *VolumeSnapshot {
	w.t.Helper()
	n, ok := w.s.View().Snapshot(id)
	if !ok || n.Status != want {
		w.t.Fatalf("snapshot %s is %+v, want it %s", id, n, want)
	}
	return n
}

// takeSnapshot creates a snapshot of a volume that has a file, and reports it as its node.
func (w *testCluster) takeSnapshot(id SnapshotID, volume VolumeID) {
	w.t.Helper()
	w.do(&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: id, Volume: volume, Project: home, User: root}})
	n := w.snap(id, SnapshotCreating)
	w.do(&ReportVolumes{Node: n.File.Node, Snapshots: []SnapshotReport{{ID: id, Generation: n.Generation, Format: "raw"}}})
}

// revertReport is what the snapshot's node reports when it has made the copy.
func (w *testCluster) revertReport(id SnapshotID) *ReportVolumes {
	n := w.snap(id, SnapshotRestoring)
	return &ReportVolumes{Node: n.File.Node, Snapshots: []SnapshotReport{{ID: id, Generation: n.Generation, Reverted: n.File.RevertPlace}}}
}

// A volume with a second copy has moved away from its snapshot. It keeps both files until the
// snapshot's node reports the copy. Then that is the only file that can serve.
func TestRevertVolume_SwitchesWhenTheCopyIsComplete(t *testing.T) {
	w := vault(t)
	w.takeSnapshot("s", "v")
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.came("v")
	w.clear(first)
	w.copies("n3")
	before := w.s.View().Allocated(first).DiskGiB

	w.do(&RevertVolume{ID: "v", Snapshot: "s"})
	if v := w.status("v", VolumeReverting); v.File.Node != "n2" || !v.File.Copy.Serves() || w.s.View().Allocated(first).DiskGiB != before+1 {
		t.Fatalf("during the revert the file is %+v, and %+v is allocated", v.File, w.s.View().Allocated(first))
	}
	w.refuse(attach("v", "a"), Invalid, "reverting")
	w.refuse(&DeleteVolumeSnapshot{ID: "s"}, Invalid, "restoring")
	report := w.revertReport("s")
	w.do(report)
	w.do(report)
	w.snap("s", SnapshotAvailable)
	if v := w.status("v", VolumeAvailable); v.File.At() != (VolumePlace{first, 3}) || v.File.Copy != (VolumeCopy{}) || w.s.View().Allocated(first).DiskGiB != before+1 {
		t.Fatalf("after the revert the file is %+v, and %+v is allocated", v.File, w.s.View().Allocated(first))
	}
	w.wantOrphans("n2", "local:v-1")
	w.wantOrphans("n3", "local:v-2")
	w.copies("n3")
}

// Whatever interrupts a revert leaves the volume with its file, and the late report changes nothing.
func TestRevertVolume_InterruptedKeepsTheOldFile(t *testing.T) {
	for name, c := range map[string]struct {
		op   Op
		want VolumeStatus
	}{
		"the copy fails":          {&ReportVolumes{Node: first, Snapshots: []SnapshotReport{{ID: "s", Generation: 2, Error: "disk full"}}}, VolumeError},
		"the volume is reset":     {&UpdateVolume{ID: "v", Status: VolumeAvailable}, VolumeAvailable},
		"the snapshot is reset":   {&UpdateVolumeSnapshot{ID: "s", Status: SnapshotAvailable}, VolumeError},
		"the snapshot is deleted": {&DeleteVolumeSnapshot{ID: "s", Force: true}, VolumeError},
	} {
		t.Run(name, func(t *testing.T) {
			w := places(t)
			w.takeSnapshot("s", "v")
			w.do(&RevertVolume{ID: "v", Snapshot: "s"})
			late := w.revertReport("s")
			w.do(c.op)
			w.do(late)
			if v := w.status("v", c.want); v.File.At() != (VolumePlace{first, 0}) || (v.Fault != "") != (c.want == VolumeError) {
				t.Errorf("the volume is %+v", v)
			}
			w.wantOrphans(first, "local:v-1")
		})
	}
}

func TestRevertVolume_FollowsCindersRules(t *testing.T) {
	w := places(t)
	w.refuse(&RevertVolume{ID: "v", Snapshot: "s1"}, Invalid, "no snapshots")
	w.takeSnapshot("s1", "v")
	w.takeSnapshot("s2", "v")
	w.refuse(&RevertVolume{ID: "v", Snapshot: "s1"}, Invalid, "latest snapshot, which is s2")
	w.do(attach("v", "a"))
	w.refuse(&RevertVolume{ID: "v", Snapshot: "s2"}, Conflict, "must be available")
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(&UpdateVolumeSnapshot{ID: "s2", Status: SnapshotError})
	w.refuse(&RevertVolume{ID: "v", Snapshot: "s2"}, Conflict, "Snapshot s2 status must be available")
	w.do(&ExtendVolume{ID: "v", SizeGiB: 2})
	w.refuse(&RevertVolume{ID: "v", Snapshot: "s2"}, Invalid, "has 2 GiB")
}

// A snapshot was taken before the volume had a file. The revert removes the file that it got later.
func TestRevertVolume_ToASnapshotWithoutAFile(t *testing.T) {
	w := places(t)
	w.do(someVolume("e"))
	w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "e", Project: home, User: root}})
	w.do(attach("e", "a"))
	w.made("e")
	w.do(&DetachVolume{Volume: "e", Instance: "a"})
	w.guestSays("e", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(&RevertVolume{ID: "e", Snapshot: "s"})
	if v := w.status("e", VolumeAvailable); v.File != (VolumeFile{Place: 1, Given: 1}) {
		t.Errorf("the file is %+v", v.File)
	}
	w.wantOrphans(first, "local:e")
}

// The owner of a shared snapshot goes silent during a revert. Another node finishes it.
func TestRevertVolume_SharedIsTakenOver(t *testing.T) {
	w := sharing(t)
	w.active("a")
	w.shared("v", "a")
	w.takeSnapshot("s", "v")
	w.do(&RevertVolume{ID: "v", Snapshot: "s"})
	late := w.revertReport("s")
	for _, o := range w.s.View().Stranded(first, []NodeID{"n2"}) {
		w.do(o)
	}
	w.do(late)
	w.status("v", VolumeReverting)
	w.do(w.revertReport("s"))
	w.status("v", VolumeAvailable)
	w.wantOrphans("n2", "shared:v")
}
