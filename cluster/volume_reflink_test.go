package cluster

import "testing"

func (w *testCluster) setReflinks(id NodeID) {
	n, _ := w.s.View().Node(id)
	c := n.Clone()
	c.Host.Reflinks = true
	w.do(&UpdateNode{Node: *c})
}

// beforeMirroredSnapshots gives the cluster a node whose copies of volumes end their mirrors.
func (w *testCluster) beforeMirroredSnapshots() {
	n, _ := w.s.View().Node("n3")
	old := n.Clone()
	old.Commands = commandSet16 - 1
	w.do(&UpdateNode{Node: *old})
}

// A node without reflinks dies during a snapshot, a clone and an upload. The server fails over. Its
// next replica waits for the upload, which starts again on the new node.
func TestReplica_FailsOverWhileVolumesAreCopied(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	w.guardA()
	w.do(&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: "s", Volume: "w", Project: home, User: root}})
	clone := someVolume("c")
	clone.Volume.Source = &VolumeSource{Volume: "w"}
	w.do(clone)
	w.do(&UploadVolume{ID: "v", Force: true, Image: Image{ID: "up", Owner: home, Name: "up", Status: ImageSaving, Visibility: Private,
		Format: ImageFormat{Disk: "raw", Container: "bare"}}})
	if in := w.instance("a"); in.CurrentReplica() == nil || w.s.View().Stays(in) != "" {
		t.Fatalf("the replica is %+v", in.Replica)
	}
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
	w.says("a", PowerRunning)
	if v := w.volume("v"); v.File.Node != "n2" || v.Upload == nil || w.volume("w").File.Node != "n2" || w.s.View().MayPlaceReplica(w.instance("a")) {
		t.Fatalf("after the failover, the volumes are %+v and %+v", v, w.volume("w"))
	}
	w.do(&ReportVolumes{Node: "n2", Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, Uploaded: true}}})
	w.status("v", VolumeInUse)
	w.placed("n3")
}

// On an older node with reflinks, a snapshot and a clone of a volume in use leave the replica current, and
// their records bind the node to a reflink. An upload is still a copy by the hypervisor.
func TestReflinks_KeepTheReplicaCurrent(t *testing.T) {
	w := shelves(t)
	w.beforeMirroredSnapshots()
	w.setReflinks(first)
	w.mirrored("n2")
	w.do(&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: "s", Volume: "w", Project: home, User: root}})
	clone := someVolume("c")
	clone.Volume.Source = &VolumeSource{Volume: "w"}
	w.do(clone)
	if n, in := w.snap("s", SnapshotCreating), w.instance("a"); !n.File.Reflink || !w.volume("c").Source.Reflink || in.CurrentReplica() == nil {
		t.Fatalf("the snapshot is %+v, the clone %+v, and the replica %+v", n.File, w.volume("c").Source, in.Replica)
	}
	w.do(&UploadVolume{ID: "v", Force: true, Image: Image{ID: "up", Owner: home, Name: "up", Status: ImageSaving, Visibility: Private,
		Format: ImageFormat{Disk: "raw", Container: "bare"}}})
	w.stale("an upload", "copied")
}

// A local volume is copied at one moment with a shared one. The hypervisor has to copy both.
func TestReflinks_AreNotUsedBesideACopy(t *testing.T) {
	w := sharing(t)
	w.setReflinks(first)
	w.active("a")
	w.has("local")
	w.shared("shared", "a")
	w.do(attach("shared", "a"))
	w.guestSays("shared", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&PutVolumeGroupType{Type: VolumeGroupType{ID: "any", Name: "any"}})
	group := newGroup("g", "any")
	group.Group.VolumeTypes = append(group.Group.VolumeTypes, "shared")
	w.do(group)
	w.do(&UpdateVolumeGroup{ID: "g", Add: []VolumeID{"local", "shared"}})
	w.do(groupSnapshot("gs", "g", 2))
	if n := w.snap("gs-0", SnapshotCreating); n.Volume != "local" || n.File.Reflink {
		t.Errorf("the snapshot is %+v", n)
	}
}
