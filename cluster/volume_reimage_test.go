package cluster

import (
	"testing"
	"time"
)

// A server that boots from a volume is rebuilt from an image. The volume begins anew as that, under its own ID and in the same guest, and the other
// volume is as it was. What a node says late of the file before counts no more.
func TestRebuildInstance_MakesTheBootVolumeAnew(t *testing.T) {
	w := newTestCluster(t)
	w.bootedFrom("a")
	before, other, in := w.volume("root"), w.volume("data"), w.instance("a")
	if _, ok := before.AttachmentTo("a"); !ok || before.File.SizeGiB == 0 {
		t.Fatalf("the volume is %+v", before)
	}
	o := &RebuildInstance{ID: "a", By: operator, Boot: BootSource{Volume: true}, Reimage: disk}
	w.do(o)
	after := w.volume("root")
	if after.File.SizeGiB != 0 || after.File.Edition != 1 || after.File.Node != before.File.Node || after.Source == nil || after.Source.Image != disk ||
		after.Attachments[0] != before.Attachments[0] || after.ImageMetadata["image_id"] != string(disk) || after.Status != VolumeInUse {
		t.Errorf("the volume is %+v", after)
	}
	if now := w.volume("data"); now != other {
		t.Errorf("the other volume is %+v", now)
	}
	if now := w.instance("a"); now.Epoch <= in.Epoch || now.Status.Task != TaskRebuilding || !now.Spec.Boot.Volume || now.Spec.Image != "" {
		t.Errorf("the server is %+v", now)
	}
	said := VolumeReport{ID: "root", Generation: before.Generation, SizeGiB: 1}
	w.do(&ReportVolumes{Node: before.File.Node, Volumes: []VolumeReport{said}})
	if now := w.volume("root"); now.File.SizeGiB != 0 {
		t.Error("a report of the former file is taken for one of the new one")
	}
	said.Generation, said.Edition = after.Generation, 1
	w.do(&ReportVolumes{Node: before.File.Node, Volumes: []VolumeReport{said}})
	if now := w.volume("root"); now.File.SizeGiB != 1 || now.Status != VolumeInUse {
		t.Errorf("the new file is made, and the volume is %+v", now)
	}
}

// Without another image the volumes stay; while a volume is being copied it is not made anew.
func TestRebuildInstance_LeavesVolumesThatAreNeeded(t *testing.T) {
	w := newTestCluster(t)
	w.bootedFrom("a")
	before := w.volume("root")
	w.do(&RebuildInstance{ID: "a", By: operator, Boot: BootSource{Volume: true}})
	if now := w.volume("root"); now.File != before.File {
		t.Errorf("the volume is %+v", now)
	}
	w.reports("a", func(r *InstanceReport) { r.Power = PowerRunning })
	w.do(&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: "s", Project: home, User: root, Volume: "root"}})
	w.refuse(&RebuildInstance{ID: "a", By: operator, Boot: BootSource{Volume: true}, Reimage: disk}, Invalid, "being copied")
	w.refuse(&RebuildInstance{ID: "a", By: operator, Boot: BootSource{Volume: true}, Reimage: "none"}, Invalid, "being copied")
	w.copied("s", "")
	w.refuse(&RebuildInstance{ID: "a", By: operator, Boot: BootSource{Volume: true}, Reimage: "none"}, NotFound, "Image none")
	w.refuse(&ReimageVolume{ID: "root", Image: disk, Reserved: true}, Invalid, "must be available")
	w.do(someVolume("free"))
	w.do(&ReimageVolume{ID: "free", Image: disk})
	if now := w.volume("free"); now.File.Edition != 1 || now.Source.Image != disk || now.Status != VolumeAvailable {
		t.Errorf("the volume is %+v", now)
	}
}

// A restore or a quorum recovery loses the last reimage. No later name of the volume's image is one
// that was used before, also if the same state is restored a second time.
func TestReimageVolume_NamesDoNotRepeatAfterARewind(t *testing.T) {
	editions, places := map[uint64]bool{}, map[uint64]bool{}
	for i, rewind := range []func(*testCluster){
		func(*testCluster) {},
		func(w *testCluster) { w.do(&RecoverCluster{ID: "r", Leader: first}) },
		func(w *testCluster) { w.restored() },
		func(w *testCluster) { w.now = w.now.Add(time.Minute); w.restored() },
	} {
		w := newTestCluster(t)
		w.cephPool("fast", first)
		w.do(poolVolume("v", "fast"))
		w.made("v")
		rewind(w)
		place := w.volume("v").Clone().newPlace()
		w.do(&ReimageVolume{ID: "v", Image: disk})
		edition := w.volume("v").File.Edition
		if editions[edition] || places[place] {
			t.Fatalf("history %d repeats the place %d or the edition %d", i, place, edition)
		}
		editions[edition], places[place] = true, true
	}
}
