package cluster

import "testing"

// moveReport is what the node that a snapshot is moving to reports when it has the file.
func (w *testCluster) moveReport(id SnapshotID) *ReportVolumes {
	n, _ := w.s.View().Snapshot(id)
	return &ReportVolumes{Node: n.File.Next, Snapshots: []SnapshotReport{{ID: id, Generation: n.Generation, Came: true}}}
}

// A snapshot takes space on both nodes until the old file is removed. It does not leave while a
// volume is being created from it.
func TestMoveSnapshot_SwitchesWhenTheCopyIsComplete(t *testing.T) {
	w := places(t)
	w.takeSnapshot("s", "v")
	taken := func() [2]int64 {
		return [2]int64{w.s.View().Allocated(first).DiskGiB, w.s.View().Allocated("n2").DiskGiB}
	}
	before := taken()
	w.do(&MoveSnapshot{ID: "s", Node: "n2"})
	clone := someVolume("c")
	clone.Volume.Source = &VolumeSource{Snapshot: "s"}
	w.do(clone)
	w.do(w.moveReport("s"))
	w.wantOrphans(first)
	w.made("c")
	w.do(w.moveReport("s"))
	if n := w.snap("s", SnapshotAvailable); n.File.Node != "n2" || n.File.Next != "" || taken() != [2]int64{before[0] + 1, before[1] + 1} {
		t.Fatalf("the file is %+v, and %v GiB are taken after %v", n.File, taken(), before)
	}
	w.wantOrphans(first, "local:s")
	w.refuse(&MoveSnapshot{ID: "s", Node: first}, NoRoom, "earlier copy")
	w.clear(first)
	if taken() != [2]int64{before[0], before[1] + 1} {
		t.Errorf("%v GiB are taken after %v", taken(), before)
	}
}

// A move fails, its copy is deleted, and it begins again. The late report of the first copy must not
// permit the removal of the only file.
func TestMoveSnapshot_IgnoresTheReportOfAnEarlierMove(t *testing.T) {
	w := places(t)
	w.takeSnapshot("s", "v")
	w.do(&MoveSnapshot{ID: "s", Node: "n2"})
	late, failed := w.moveReport("s"), w.moveReport("s")
	failed.Snapshots[0].Error = "disk full"
	w.do(failed)
	w.wantOrphans("n2", "local:s")
	w.clear("n2")
	w.do(&MoveSnapshot{ID: "s", Node: "n2"})
	w.do(late)
	w.wantOrphans(first)
	w.do(&DeleteVolumeSnapshot{ID: "s"})
	w.wantOrphans("n2", "local:s")
}

// Either node of a move is removed by force.
func TestMoveSnapshot_EndsWithEitherNode(t *testing.T) {
	for removed, want := range map[NodeID]SnapshotStatus{first: SnapshotError, "n2": SnapshotAvailable} {
		w := places(t)
		w.takeSnapshot("s", "v")
		w.do(&MoveSnapshot{ID: "s", Node: "n2"})
		w.do(&RemoveNode{ID: removed, Force: true})
		if n := w.snap("s", want); n.File.Next != "" {
			t.Errorf("without %s the file is %+v", removed, n.File)
		}
	}
}

func TestReportLostCopy_MarksAVolumesSnapshot(t *testing.T) {
	w := places(t)
	w.takeSnapshot("s", "v")
	w.refuse(&ReportLostCopy{At: VolumePlace{Node: "n2"}, Snapshot: "s", Note: "its file is missing"}, Stale, "no longer in use")
	w.do(&ReportLostCopy{At: VolumePlace{Node: first}, Snapshot: "s", Note: "its file is missing"})
	if n := w.snap("s", SnapshotError); n.Fault == "" || n.File.Node != first {
		t.Errorf("the snapshot is %+v", n)
	}
}
