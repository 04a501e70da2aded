package cluster

import (
	"slices"
	"testing"
)

// damage returns a report about the instance a from its node.
func (w *testCluster) damage(o ReportDiskDamage) *ReportDiskDamage {
	in := w.instance("a")
	o.Node, o.ID, o.Epoch, o.Generation, o.Note = in.Node, in.ID, in.Epoch, in.Generation, "the root disk is damaged"
	return &o
}

// keeps checks the nodes of the kept copies of the instance a. A pinned one ends in "!".
func (w *testCluster) keeps(want ...NodeID) {
	w.t.Helper()
	var got []NodeID
	for _, c := range w.instance("a").Copies.Kept {
		got = append(got, c.Node+map[bool]NodeID{true: "!"}[c.Pinned])
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("it keeps copies on %v, want %v", got, want)
	}
}

// staged is the report of the node that has put the chosen copy in place.
func (w *testCluster) staged(failure string) *Instance {
	w.t.Helper()
	r := w.instance("a").Replica
	w.gone("a", r.Node)
	w.do(&FinishRecovery{Node: r.Node, ID: "a", Replica: r.Epoch, Error: failure})
	return w.instance("a")
}

// An HA instance with a damaged disk fails over, but starts only when its living node has stopped the
// guest. The damaged disks stay until there is a new replica.
func TestDiskDamage_AnHAInstanceFailsOverToItsCurrentReplica(t *testing.T) {
	w := shelves(t)
	r := w.mirrored("n2")
	w.do(w.damage(ReportDiskDamage{}))
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
	if in := w.instance("a"); in.Node != "n2" || in.DiskEpoch() != r.Epoch || in.Mode.Await != first || in.Copies.Damage != nil {
		t.Fatalf("it is %+v", in)
	}
	w.refuse(&StopAwaiting{Node: first}, Conflict, "No operator has confirmed")
	w.gone("a", first)
	w.says("a", PowerRunning)
	w.placed("n3")
	w.keeps(first)
	w.replicaIs(ReplicaCurrent)
	w.keeps()
}

// In any doubt nothing fails over, nothing is copied from the primary, and no copy goes.
func TestDiskDamage_InDoubtBothCopiesStay(t *testing.T) {
	for name, report := range map[string]ReportDiskDamage{
		"changed": {Changed: true, Stopped: true}, "mirror ended": {Unmirrored: true}, "catching up": {}, "no HA": {Stopped: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := shelves(t)
			w.mirrored("n2")
			switch name {
			case "catching up":
				w.replicaIs(ReplicaBuilding)
			case "no HA":
				w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}})
			}
			w.do(w.damage(report))
			in := w.instance("a")
			if _, held := in.Desired(); in.Op != nil || !in.AwaitsRecovery() || in.Replica.State == ReplicaBuilding ||
				w.s.View().MayPlaceReplica(in) || held != report.Stopped || (in.Status.VM == VMError) != report.Stopped {
				t.Fatalf("it is %+v, with %+v", in, in.Replica)
			}
			if report.Stopped {
				w.refuse(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard}, Conflict, "server recover")
			} else {
				w.refuse(&BeginMove{ID: "a", Operation: "o", What: OpLive}, Conflict, "server recover")
				w.refuse(&DiscardCopy{ID: "a", Copy: 1, Node: first}, Stale, "still needed")
			}
			w.do(&RecoverInstance{ID: "a"})
			w.says("a", PowerRunning)
			w.mirrored("n3")
			w.keeps("n2!")
			w.refuse(&RemoveNode{ID: "n2"}, Conflict, "would lose copy 1")
			before := w.s.View().Allocated("n2").DiskGiB
			w.do(&DiscardCopy{ID: "a", Copy: 1})
			if freed := before - w.s.View().Allocated("n2").DiskGiB; freed != 10 {
				t.Errorf("discarding the copy freed %d GiB", freed)
			}
		})
	}
}

// The operator chooses the replica over a disk that was changed. The changed disk is pinned.
func TestRecover_FromTheCurrentReplica(t *testing.T) {
	w := shelves(t)
	r := w.mirrored("n2")
	w.refuse(&RecoverInstance{ID: "a", Replica: true}, Conflict, "Stop the server first")
	w.do(w.damage(ReportDiskDamage{Changed: true, Stopped: true}))
	w.do(&RecoverInstance{ID: "a", Replica: true})
	w.gone("a", first)
	w.says("a", PowerRunning)
	if in := w.instance("a"); in.Node != "n2" || in.DiskEpoch() != r.Epoch || in.Status.VM != VMActive {
		t.Fatalf("it is %+v", in)
	}
	w.keeps(first + "!")
}

// The replica falls behind, and the primary is then lost. Whatever became of the replica, its last
// consistent state survives, an evacuation names it, and the instance can start from it.
func TestRecover_FromACopyThatFellBehind(t *testing.T) {
	for _, then := range []string{"catching up", "replaced", "volume attached", "node removed"} {
		t.Run(then, func(t *testing.T) {
			w := shelves(t)
			w.mirrored("n2")
			behind := w.replicaIs(ReplicaBuilding)
			switch then {
			case "replaced":
				w.replicaIs(ReplicaStale)
				w.placed("n3")
			case "volume attached":
				w.has("x")
			}
			w.do(&LoseNode{Node: first, Term: "t1"})
			if c, _ := w.instance("a").KeptCopy(1); !behind.Behind || c.Time != behind.Since || c.Epoch != behind.Epoch || len(c.Volumes) != 2 {
				t.Fatalf("the replica %+v is kept as %+v", behind, c)
			}
			w.refuse(&BeginMove{ID: "a", Operation: "o", What: OpEvacuate}, Conflict, "copy 1 on n2")
			w.refuse(&DeleteInstance{ID: "a"}, Conflict, "last good data")
			w.refuse(&DetachVolume{Volume: "v", Instance: "a"}, Conflict, "last good data")
			w.do(&LoseNode{Node: first, By: operator})
			left := []NodeID{first + "!"}
			if then == "node removed" {
				w.do(&RemoveNode{ID: first, Force: true, Copies: true})
				left = nil
			}
			w.do(&RecoverInstance{ID: "a", Copy: 1})
			if in := w.staged("its file is missing"); in.Node == "n2" || in.CurrentReplica() != nil {
				t.Fatalf("after a failed recovery it is %+v", in)
			}
			w.do(&RecoverInstance{ID: "a", Copy: 1})
			r := w.instance("a").Replica
			w.staged("")
			w.says("a", PowerRunning)
			if in := w.instance("a"); in.Node != "n2" || in.DiskEpoch() != r.Epoch || in.Status.VM != VMActive || len(r.Volumes) != 2 {
				t.Fatalf("it is %+v, with %+v", in, in.Replica)
			}
			for _, c := range r.Volumes {
				if v := w.volume(string(c.ID)); v.File.At() != (VolumePlace{"n2", c.Place}) || v.Status != VolumeInUse {
					t.Errorf("volume %s is %s, %+v", c.ID, v.Status, v.File)
				}
			}
			w.keeps(left...)
		})
	}
}

// The copy was made by a resize that has been reverted, so its root disk is larger than the flavor's.
func TestRecover_KeepsALargerRootDisk(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	w.replicaIs(ReplicaBuilding)
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&LoseNode{Node: first, By: operator})
	w.do(&RecoverInstance{ID: "a", Copy: 1})
	was := w.instance("a")
	w.gone("a", "n2")
	w.do(&FinishRecovery{Node: "n2", ID: "a", Replica: was.Replica.Epoch, RootGiB: was.Spec.Flavor.DiskGiB + 2})
	w.says("a", PowerRunning)
	if in := w.instance("a"); in.Node != "n2" || in.Resources().DiskGiB != was.Resources().DiskGiB+2 || in.Spec.Flavor.BaseID() != was.Spec.Flavor.ID {
		t.Errorf("it is on %s with the flavor %+v", in.Node, in.Spec.Flavor)
	}
}

// An evacuation to another host than the replica's starts from the image. The former disks and the replica are pinned.
func TestEvacuate_PinsTheReplicaThatItDoesNotUse(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.do(&BeginMove{ID: "a", Operation: "o", What: OpEvacuate, Host: "n3"})
	w.do(&PlaceMove{ID: "a", Operation: "o", Node: "n3"})
	w.says("a", PowerRunning)
	w.mirrored("n2")
	w.keeps("n1!", "n2!")
	w.do(&DeleteInstance{ID: "a"})
	w.keeps()
}

// While a node of an earlier release takes part, nothing new is stored.
func TestKeptCopies_WaitForTheLastNode(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.knows("n3", commandSet16-1)
	if w.replicaIs(ReplicaBuilding).Behind {
		t.Error("the replica has a field that an older node does not store")
	}
	w.keeps()
	w.refuse(w.damage(ReportDiskDamage{}), Conflict, "upgraded")
}
