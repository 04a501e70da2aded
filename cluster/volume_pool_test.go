package cluster

import "testing"

func dirPool(name string, node NodeID, path string) *AddStoragePool {
	o := &AddStoragePool{Name: name, PoolKind: PoolDir, TypeID: "t-" + name, Directories: []PoolDirectory{{node, path, "d"}}}
	if node == "" {
		o.PoolKind = PoolSharedDir
	}
	return o
}

func TestAddStoragePool_RefusesBadNamesAndPaths(t *testing.T) {
	w := twins(t)
	checked := w.s.View().Index()
	w.do(dirPool("ssd", first, "/srv/ssd"))
	w.refuse(dirPool("Big", first, "/a"), Invalid, "lower-case")
	w.refuse(dirPool("shared", "", "/a"), Invalid, "built-in")
	w.refuse(dirPool("local-encrypted", first, "/a"), Conflict, "volume type")
	w.refuse(dirPool("hdd", first, "a"), Invalid, "absolute")
	w.refuse(dirPool("hdd", "n9", "/a"), NotFound, "n9")
	w.refuse(dirPool("hdd", first, "/srv/ssd/a"), Conflict, "overlaps")
	w.refuse(dirPool("nas", "", "/srv"), Conflict, "overlaps")
	w.refuse(dirPool("ssd", first, "/a"), Conflict, "already has")
	w.refuse(dirPool("ssd", "", "/a"), Conflict, "exists already")
	w.refuse(someCephPool("ssd"), Conflict, "exists already")
	late := dirPool("hdd", first, "/srv/ssd2")
	late.CheckedAt = checked
	w.refuse(late, Stale, "changed")
	w.do(dirPool("hdd", first, "/srv/ssd2"))
}

// A pool leaves only a node on which it is empty, and that node's late report does not bring it back.
func TestRemoveStoragePool_RefusesWhileItHoldsData(t *testing.T) {
	w := twins(t)
	ssd := w.sizedPool("ssd", 50, "", first, "n2", "n3")
	w.hasSized("v", "ssd", 1)
	w.mirrored("n2")
	w.refuse(&RemoveStoragePool{Name: "ssd"}, Conflict, "holds volume v")
	w.refuse(&RemoveStoragePool{Name: "ssd", Node: "n2"}, Conflict, "replica of server a")
	w.refuse(&RemoveStoragePool{Name: "local"}, Invalid, "built in")
	before, _ := w.s.View().Node("n3")
	for _, op := range []Op{&RemoveStoragePool{Name: "ssd", Node: "n3"}, &UpdateNode{Node: *before}} {
		w.do(op)
		if n, _ := w.s.View().Node("n3"); n.ReachesBackend(ssd) {
			t.Errorf("after %T the node still has the pool", op)
		}
	}
	w.refuse(emptyPool("ssd", "n3", 50, ""), Stale, "does not have")

	w.sizedPool("hdd", 50, "", "n3")
	w.do(&RemoveNode{ID: "n3", Force: true})
	if p, _ := w.s.View().StoragePool("hdd"); len(p.Directories) > 0 {
		t.Errorf("the removed node keeps %v", p.Directories)
	}
	w.do(&RemoveStoragePool{Name: "hdd"})
	w.refuse(sizedVolume("w", "hdd", 1), NotFound, "Volume type")
}

// No node has the built-in shared directory. A named one still protects the source of a clone, and
// passes its work to another owner.
func TestSharedPool_NeedsNoBuiltInDirectory(t *testing.T) {
	w := twins(t)
	w.do(dirPool("nas", "", "/nas"))
	nas, _ := w.s.View().Pool("nas")
	for old := range w.s.View().Nodes() {
		n := old.Clone()
		n.Host.Traits = []string{nas.Trait()}
		w.do(&UpdateNode{Node: *n})
	}
	w.hasSized("v", "nas", 1)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	clone := sizedVolume("clone", "nas", 1)
	clone.Volume.Source = &VolumeSource{Volume: "v"}
	w.do(clone)
	w.do(&ReassignVolumes{From: first, To: "n2", Volumes: []VolumeID{"clone"}})
	if owner := w.volume("clone").File.Node; owner != "n2" || !w.s.View().VolumeCopied("v") {
		t.Errorf("the clone belongs to %s, or its source counts as idle", owner)
	}
}

// Only a pool whose disks can have replicas takes the setting, and a new pool does not inherit it from a removed one.
func TestSetPool_LastsAsLongAsThePool(t *testing.T) {
	w := shelves(t)
	sync := func() ReplicaSync {
		b, _ := w.s.View().Pool("ssd")
		return w.s.View().ReplicaSync(b)
	}
	w.refuse(&SetPool{PoolSettings{"ssd", SyncAtFlush}}, NotFound, "ssd")
	w.do(dirPool("ssd", first, "/ssd"))
	w.refuse(&SetPool{PoolSettings{"ssd", "never"}}, Invalid, "replica_sync")
	w.refuse(&SetPool{PoolSettings{"shared", SyncAtFlush}}, Invalid, "no replicas")
	for _, want := range []ReplicaSync{SyncAtFlush, SyncAtWrite, SyncAtFlush} {
		if w.do(&SetPool{PoolSettings{"ssd", want}}); sync() != want || w.s.View().ReplicaSync(DefaultBackend()) != SyncAtWrite {
			t.Errorf("the pool syncs at each %s, want %s", sync(), want)
		}
	}
	w.do(&RemoveStoragePool{Name: "ssd"})
	if w.do(dirPool("ssd", first, "/ssd")); sync() != SyncAtWrite {
		t.Errorf("the new pool syncs at each %s", sync())
	}
}
