package cluster

import "testing"

// waitingVolume has the instance a with as many current copies as asked for, and its volume x, which
// has data and waits for its second copy before the guest gets it.
func waitingVolume(t *testing.T, copies string) *testCluster {
	w := shelves(t)
	w.enrol("n4", "192.0.2.4")
	w.enrol("n5", "192.0.2.5")
	w.has("x")
	w.do(&DetachVolume{Volume: "x", Instance: "a"})
	w.guestSays("x", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyHA: "true", KeyReplicas: copies}})
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.replicaIs(ReplicaCurrent)
	w.guardA()
	w.do(attach("x", "a"))
	if copies == threeReplicas {
		w.do(w.placeThird("n3"))
		w.do(w.thirdIs(ReplicaCurrent))
	}
	if v := w.volume("x"); !v.AwaitsCopy() {
		t.Fatalf("the volume does not wait: %+v", v)
	}
	return w
}

// An administrator resets the state of a waiting volume. It still cannot become one that has no copy.
func TestJoin_RefusesAMultiattachType(t *testing.T) {
	w := waitingVolume(t, twoReplicas)
	w.do(&UpdateVolume{ID: "x", Status: VolumeAvailable})
	w.refuse(&UpdateVolume{ID: "x", Type: "local-multiattach"}, Invalid, "multiattach setting")
}

// The server's own disk is damaged while a volume waits. The attachment fails, and the replica takes over.
func TestJoin_DoesNotHoldUpARecovery(t *testing.T) {
	w := waitingVolume(t, twoReplicas)
	w.refuse(&RecoverInstance{ID: "a", Replica: true}, Conflict, "is being attached")
	w.do(w.damage(ReportDiskDamage{Changed: true, Stopped: true}))
	w.status("x", VolumeAvailable)
	w.do(&RecoverInstance{ID: "a", Replica: true})
	w.gone("a", first)
	if in := w.instance("a"); in.Node != "n2" {
		t.Errorf("the instance is %+v", in)
	}
}

// The hosts of the replica and of the server die while a volume waits, and the third copy takes over.
func TestJoin_KeepsTheThirdCopyCurrentWhenTwoHostsDie(t *testing.T) {
	w := waitingVolume(t, threeReplicas)
	third := w.instance("a").Third
	w.do(&LoseNode{Node: "n2", Term: "t1"})
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(w.promote())
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n3"})
	if in := w.instance("a"); in.DiskEpoch() != third.Epoch {
		t.Errorf("it has the disks of epoch %d, want those of %+v", in.DiskEpoch(), third)
	}
}
