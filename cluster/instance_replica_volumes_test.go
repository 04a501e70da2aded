package cluster

import (
	"slices"
	"strings"
	"testing"
)

// shelves is a town of three nodes with the running instance a on the first, which asks for high availability and for two copies of its disks, and has the
// volumes v, 4 GiB, and w, 1 GiB.
func shelves(t testing.TB) *testCluster {
	w := twins(t)
	for _, id := range []string{"v", "w"} {
		w.has(id)
	}
	return w
}

// has gives the instance a new volume.
func (w *testCluster) has(id string) {
	w.t.Helper()
	o := someVolume(id)
	o.Volume.SizeGiB = map[string]int64{"v": 3}[id] + 1
	w.do(o)
	w.do(attach(id, "a"))
	w.made(id)
	w.guestSays(id, "a", func(r *AttachmentReport) { r.Attached = true })
}

// stale checks that a current replica became stale, and why, and that none can be placed while that lasts.
func (w *testCluster) stale(what, why string) {
	w.t.Helper()
	in := w.instance("a")
	if in.Replica.State != ReplicaStale || !strings.Contains(in.Replica.Note, why) {
		w.t.Fatalf("%s: its replica is %+v", what, in.Replica)
	}
}

// An instance has a current replica of its own disks and of its volumes. Its node dies: it goes to the replica's node, where its volumes are the copies there. What it
// left is removed when its node comes back, and nothing else is.
func TestLoseNode_VolumesGoOnFromTheReplica(t *testing.T) {
	w := shelves(t)
	r := w.mirrored("n2")
	if len(r.Volumes) != 2 || r.DiskGiB != 5 || r.RoomGiB() != 10 || w.s.View().Allocated("n2").DiskGiB != 10 {
		t.Fatalf("its replica is %+v, and %+v is allocated", r, w.s.View().Allocated("n2"))
	}
	if why := w.s.View().Stays(w.instance("a")); why != "" {
		t.Fatalf("with a current replica it is tied: %s", why)
	}
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t1"})
	op := w.instance("a").Op.ID
	w.refuse(&PlaceMove{ID: "a", Operation: op, Node: "n3"}, Invalid, "node that holds its replica")
	w.do(&PlaceMove{ID: "a", Operation: op, Node: "n2"})
	for _, c := range r.Volumes {
		if v := w.volume(string(c.ID)); v.File.At() != (VolumePlace{"n2", c.Place}) || v.File.SizeGiB != c.SizeGiB || v.Status != VolumeInUse {
			t.Errorf("volume %s is %s, %+v", c.ID, v.Status, v.File)
		}
	}
	if got := w.s.View().Allocated("n2").DiskGiB; got != 10 {
		t.Errorf("%d GiB are allocated there", got)
	}
	if left := w.left(first); !slices.Equal(left, []string{"v", "w"}) || len(w.left("n2")) > 0 {
		t.Errorf("to be removed there is %v, and %v on the new node", left, w.left("n2"))
	}
	w.says("a", PowerRunning)
	w.gone("a", first)
	w.clear(first)
	w.placed("n3") // The disks on the first node are no longer needed for the next replica.
	w.gone("a", first)
	if got := w.s.View().Allocated(first); got != (Resources{}) {
		t.Errorf("%+v is allocated to nothing", got)
	}
}

// What changes the volumes of an instance, or reads one in an older cluster, goes by its replica: that is stale in the entry in which it begins, and the next is made when it is over.
func TestReplica_IsStaleWhenAVolumeChanges(t *testing.T) {
	for what, do := range map[string]struct {
		begin, end func(*testCluster)
		why        string
	}{
		"another one is attached": {func(w *testCluster) { w.do(someVolume("x")); w.do(attach("x", "a")) },
			func(w *testCluster) {
				w.made("x")
				w.guestSays("x", "a", func(r *AttachmentReport) { r.Attached = true })
			}, "does not include volume x"},
		"one is taken off": {func(w *testCluster) { w.do(&DetachVolume{Volume: "v", Instance: "a"}) },
			func(w *testCluster) { w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true }) }, "volume v"},
		"one grows": {func(w *testCluster) { w.do(&ExtendVolume{ID: "v", SizeGiB: 9, InUse: true}) }, func(w *testCluster) { w.made("v") }, "volume v"},
		"one is saved": {func(w *testCluster) {
			w.beforeMirroredSnapshots()
			w.do(&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}})
		}, func(w *testCluster) {
			w.do(&ReportVolumes{Node: first, Snapshots: []SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
		}, "volume v"},
		"one becomes an image": {func(w *testCluster) {
			w.beforeMirroredSnapshots()
			w.do(&UploadVolume{ID: "v", Force: true, Image: Image{ID: "i", Owner: home, Name: "i", Status: ImageQueued, Visibility: Private, Format: ImageFormat{Disk: "raw", Container: "bare"}}})
		}, func(w *testCluster) {
			w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, Uploaded: true}}})
		}, "volume v"},
	} {
		w := shelves(t)
		old := w.mirrored("n2")
		do.begin(w)
		w.stale(what, do.why)
		in := w.instance("a")
		w.refuse(&PlaceReplica{ID: "a", Epoch: in.Epoch, Was: old.Epoch, Node: "n3"}, Stale, "is not waiting")
		do.end(w)
		w.placed("n3")
		if r := w.instance("a").Replica; r.State != ReplicaBuilding {
			t.Errorf("%s: the next one is %+v", what, r)
		}
		if left := w.left("n2"); len(left) != 2 {
			t.Errorf("%s: of the old one there is to be removed %v", what, left)
		}
		w.clear("n2")
		w.gone("a", "n2")
		if got := w.s.View().Allocated("n2"); got != (Resources{}) {
			t.Errorf("%s: %+v is allocated to nothing", what, got)
		}
	}
}

// The node of an instance is removed by force. Its volumes are the copies in its current replica from then on, also when the instance is deleted before it was
// started from that. Without a current replica they are lost.
func TestRemoveNode_VolumesOutliveItInACurrentReplica(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		w := shelves(t)
		r := w.mirrored("n2")
		w.guardA()
		if !w.s.View().VolumeOutlives(w.volume("v")) {
			t.Error("it is said to be lost")
		}
		w.do(&RemoveNode{ID: first, Force: true, Copies: true})
		in := w.instance("a")
		if v := w.volume("v"); !in.Orphaned() || v.File.At() != (VolumePlace{"n2", r.Volumes[0].Place}) || v.Status != VolumeInUse {
			t.Fatalf("it is %+v, and the volume %s, %+v", in.Op, v.Status, v.File)
		}
		if deleted {
			w.do(&DeleteInstance{ID: "a"})
			w.gone("a", "n2")
			w.status("v", VolumeAvailable)
		} else {
			w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: "n2"})
			w.says("a", PowerRunning)
			w.status("v", VolumeInUse)
		}
		if left := w.left("n2"); len(left) > 0 {
			t.Errorf("%v may be removed", left)
		}
	}
	w := shelves(t)
	w.mirrored("n2")
	w.replicaIs(ReplicaStale)
	w.do(&LoseNode{Node: first, By: operator})
	w.do(&RemoveNode{ID: first, Force: true, Copies: true})
	w.status("v", VolumeError)
}

// A node is lost, and its instance deleted before it was started from its replica. Its volumes are the copies there: the node never comes back.
func TestDeleteInstance_VolumesOutliveItsLostNode(t *testing.T) {
	w := shelves(t)
	r := w.mirrored("n2")
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&DeleteInstance{ID: "a"})
	if v := w.status("v", VolumeInUse); v.File.At() != (VolumePlace{"n2", r.Volumes[0].Place}) || len(w.left("n2")) > 0 {
		t.Errorf("the volume is %+v, and %v may be removed there", v.File, w.left("n2"))
	}
	w.gone("a", "n2")
	w.status("v", VolumeInUse) // a guest may have it yet, as far as anybody knows
	w.do(&LoseNode{Node: first, By: operator})
	w.do(&RemoveNode{ID: first, Force: true, Copies: true})
	w.status("v", VolumeAvailable)
	w.at("v", "n2", "")
}

// An operator gives a node up, and names another than the replica's. The volumes stay on the dead node, so the instance does, too.
func TestEvacuate_VolumesOfAReplicaStayInIt(t *testing.T) {
	w := shelves(t)
	r := w.mirrored("n2")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpEvacuate, Host: "n3"})
	w.refuse(&PlaceMove{ID: "a", Operation: "o1", Node: "n3"}, Conflict, "local volume")
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	if v := w.volume("v"); v.File.Place != r.Volumes[0].Place {
		t.Errorf("the volume is %+v", v.File)
	}
}

// A volume asks for a copy, and its instance does not: the instance has a replica as long as it has the volume. One that several instances may have
// keeps its instance from having one. The word of the volume is not heard before all nodes know of it.
func TestReplica_OfWhomAVolumeAsks(t *testing.T) {
	w := shelves(t)
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{}})
	asks := func() bool { return w.s.View().AsksReplica(w.instance("a")) }
	if asks() {
		t.Error("nobody asks, and it does")
	}
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
	if !asks() {
		t.Error("its volume asks, and it does not")
	}
	w.mirrored("n2")
	shared := someVolume("m")
	shared.Volume.Type = "local-multiattach"
	w.do(shared)
	w.do(attach("m", "a"))
	w.made("m")
	w.guestSays("m", "a", func(r *AttachmentReport) { r.Attached = true })
	w.stale("it has a volume for several", "does not include volume m")
	v, in := w.s.View(), w.instance("a")
	if why := v.Uncopied(in); !strings.Contains(why, "multiattach") || v.MayPlaceReplica(in) || !v.SpareReplica(in) {
		t.Errorf("its next replica waits for %q", why)
	}
}

// A server is off, and a volume is taken off it, one that has a copy of its own afterwards or one that asks for none. The server keeps its replica, without the volume, and goes on from it when its node dies.
func TestDetachVolume_LeavesAStoppedServerItsReplica(t *testing.T) {
	for _, id := range []VolumeID{"v", "w"} {
		w := shelves(t)
		w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
		w.mirrored("n2")
		w.do(&SetPower{ID: "a", Wanted: WantOff})
		w.says("a", PowerShutdown)
		w.do(&DetachVolume{Volume: id, Instance: "a"})
		w.guestSays(string(id), "a", func(r *AttachmentReport) { r.Detached = true })
		if r := w.instance("a").CurrentReplica(); r == nil || len(r.Volumes) != 1 {
			t.Errorf("without %s its replica is %+v", id, w.instance("a").Replica)
			continue
		}
		if left := len(w.left("n2")); (left == 1) != (id == "w") {
			t.Errorf("without %s there are %d copies to be removed", id, left)
		}
		w.guardA()
		w.do(&LoseNode{Node: first, Term: "t1"})
		w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
		w.says("a", PowerShutdown)
		w.is("without "+string(id), "a", "n2", VMStopped, TaskNone, "")
	}
}
