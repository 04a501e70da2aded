package cluster

import "testing"

// threeCopies has an instance with two volumes on the first of five nodes, a current replica on n2 and
// a current third copy on n3.
func threeCopies(t testing.TB) *testCluster {
	w := shelves(t)
	w.enrol("n4", "192.0.2.4")
	w.enrol("n5", "192.0.2.5")
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyHA: "true", KeyReplicas: "3"}})
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.refuse(w.placeThird("n3"), Stale, "not waiting")
	w.replicaIs(ReplicaCurrent)
	w.refuse(w.placeThird("n2"), Invalid, "already")
	w.do(w.placeThird("n3"))
	w.do(w.thirdIs(ReplicaCurrent))
	w.guardA()
	return w
}

func (w *testCluster) placeThird(node NodeID) *PlaceThird {
	in := w.instance("a")
	o := &PlaceThird{ID: "a", Replica: in.Replica.Epoch, Node: node}
	if in.Third != nil {
		o.Was = in.Third.Epoch
	}
	return o
}

func (w *testCluster) thirdIs(s ReplicaState) *ReportThird {
	in := w.instance("a")
	return &ReportThird{Node: in.Replica.Node, ID: "a", Replica: in.Replica.Epoch, Third: in.Third.Epoch, Round: in.Third.Round, State: s}
}

func (w *testCluster) promote() *PromoteThird {
	in := w.instance("a")
	return &PromoteThird{ID: "a", Replica: in.Replica.Epoch, Third: in.Third.Epoch, Note: "why"}
}

// Neither a delayed report nor one from before the replica fell behind makes a third copy current.
func TestThird_IsCurrentOnlyInItsRound(t *testing.T) {
	w := threeCopies(t)
	if got, want := w.s.View().Allocated("n3"), w.s.View().Allocated("n2"); got != want || got.DiskGiB == 0 {
		t.Errorf("the third copy reserves %+v, and the replica %+v", got, want)
	}
	late := w.thirdIs(ReplicaCurrent)
	w.do(w.thirdIs(ReplicaBuilding))
	w.refuse(late, Stale, "another round")
	w.refuse(w.promote(), Stale, "cannot take the place")
	w.keeps()

	late = w.thirdIs(ReplicaCurrent)
	w.do(late)
	w.replicaIs(ReplicaBuilding)
	w.keeps("n2", "n3")
	w.refuse(w.thirdIs(ReplicaCurrent), Stale, "another round")
	w.replicaIs(ReplicaCurrent)
	w.refuse(late, Stale, "another round")
	if in := w.instance("a"); in.CurrentThird() != nil {
		t.Fatalf("the third copy is %+v", in.Third)
	}
	w.keeps()
}

// After a promotion, the former replica's node cannot release a write, and the sockets and records stay valid.
func TestThird_PromotionShutsTheFormerReplicaOut(t *testing.T) {
	w := threeCopies(t)
	old, release := w.instance("a"), w.thirdIs(ReplicaBuilding)
	w.do(w.promote())
	w.refuse(release, Stale, "replaced")
	in := w.instance("a")
	r := in.CurrentReplica()
	if r == nil || r.Node != "n3" || r.Epoch != old.Third.Epoch || r.Lineage() != old.Replica.Epoch || r.Volumes[1] != old.Third.Volumes[1] {
		t.Fatalf("the replica is %+v", in.Replica)
	}
	if in.UsableThird() != nil || !w.s.View().KeepsOldCopy("a", "n2") {
		t.Fatalf("the third copy is %+v", in.Third)
	}
	reserved := w.s.View().Allocated("n2")
	w.compares()
	w.do(w.placeThird("n2"))
	if got := w.s.View().Allocated("n2"); got != reserved || !w.s.View().KeepsOldCopy("a", "n2") {
		t.Errorf("a third copy that is built from the old one reserves %+v instead of %+v", got, reserved)
	}
}

func TestThird_BecomesTheReplicaInAFailover(t *testing.T) {
	w := threeCopies(t)
	third := w.instance("a").Third
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
	in := w.instance("a")
	if r := in.Replica; !w.s.View().Mirrors(in) || r.Epoch != third.Epoch || !r.Repair.WasThird || !r.Repair.Pending || in.Third.Node != first {
		t.Fatalf("the replica is %+v, and the third copy %+v", r, in.Third)
	}
	w.keeps("n3", first)
	w.do(w.repair(RepairBegun))
	w.do(w.repair(RepairDone))
	w.replicaIs(ReplicaCurrent)
	w.keeps()
}

func TestThird_IsFailedOverToAfterTheLossOfTwoHosts(t *testing.T) {
	w := threeCopies(t)
	third := w.instance("a").Third
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&LoseNode{Node: "n2", Term: "t1"})
	w.do(w.promote())
	w.keeps("n2")
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n3"})
	v, _ := w.s.View().Volume("v")
	if in := w.instance("a"); in.DiskEpoch() != third.Epoch || v.File.At() != (VolumePlace{"n3", third.Volumes[0].Place}) {
		t.Errorf("it has the disks of epoch %d and the volume %+v, want those of %+v", in.DiskEpoch(), v.File, third)
	}
}

func TestThird_OutlivesTheRemovalOfTheReplicasNode(t *testing.T) {
	w := threeCopies(t)
	w.refuse(&RemoveNode{ID: "n3", Copies: true}, Conflict, "drain it first")
	w.do(&RemoveNode{ID: "n2", Force: true, Copies: true})
	if in := w.instance("a"); in.CurrentReplica() == nil || in.Replica.Node != "n3" || in.Third != nil {
		t.Errorf("the replica is %+v, and the third copy %+v", in.Replica, in.Third)
	}
}

func TestThird_IsRemovedWithItsRequest(t *testing.T) {
	for name, op := range map[string]Op{
		"two copies": &UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}},
		"deletion":   &DeleteInstance{ID: "a"},
	} {
		w := threeCopies(t)
		third := w.instance("a").Third
		w.do(op)
		files := collect(w.s.View().OrphanedFiles("n3"))
		if grave, ok := w.s.View().Tombstone("n3", "a"); !ok || grave.Epoch < third.Epoch || len(files) != 2 || w.instance("a").Third != nil {
			t.Errorf("%s: the third copy's node has the tombstone %+v and %d files to delete", name, grave, len(files))
		}
	}
}

// A flavor of an earlier release may have the value 3, which asks for nothing there.
func TestThird_WaitsForTheUpgrade(t *testing.T) {
	w := twins(t)
	w.knows("n3", commandSet16-1)
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "3"}})
	w.refuse(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2"}, Stale, "")
	w.knows("n3", commandSet16)
	w.placed("n2")
}

// The hosts of the server and of its replica are down when the server is deleted. Its volumes stay on the third.
func TestThird_KeepsTheVolumesOfADeletedServer(t *testing.T) {
	w := threeCopies(t)
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "3"}})
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&LoseNode{Node: "n2", Term: "t1"})
	w.do(&DeleteInstance{ID: "a"})
	if v, _ := w.s.View().Volume("v"); v.File.Node != "n3" {
		t.Errorf("the volume is %+v", v.File)
	}
}

func TestThird_ReplacesADamagedReplica(t *testing.T) {
	w := threeCopies(t)
	in := w.instance("a")
	w.do(&ReportDiskDamage{Node: "n2", ID: "a", Epoch: in.Epoch, Generation: in.Generation, Replica: in.Replica.Epoch, Note: "a bad sector"})
	if in := w.instance("a"); in.CurrentReplica() == nil || in.Replica.Node != "n3" || in.UsableThird() != nil {
		t.Errorf("the replica is %+v, and the third copy %+v", in.Replica, in.Third)
	}
}
