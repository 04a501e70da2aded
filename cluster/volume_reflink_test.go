package cluster

import "testing"

func (w *testCluster) setReflinks(id NodeID) {
	n, _ := w.s.View().Node(id)
	c := n.Clone()
	c.Host.Reflinks = true
	w.do(&UpdateNode{Node: *c})
}

// On a node with reflinks, a snapshot and a clone of a volume in use leave the replica current, and
// their records bind the node to a reflink. An upload is still a copy by the hypervisor.
func TestReflinks_KeepTheReplicaCurrent(t *testing.T) {
	w := shelves(t)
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
