package cluster

import (
	"strings"
	"testing"
)

// A node is drained that has the replica of an instance elsewhere. The replica is given up, and the next is placed on a node that is not drained; what
// cannot be copied anew now keeps the replica that it has.
func TestRetireReplica_LetsADrainedNodeBeRidOfIt(t *testing.T) {
	w := twins(t)
	old := w.mirrored("n2")
	w.refuse(w.retire(), Stale, "not drained")
	w.draining("n2", true)
	in := w.instance("a")
	if !w.s.View().CopyLeaves(in, "n2") || w.s.View().CopyStays(in) != "" {
		t.Errorf("its copy does not leave: %q", w.s.View().CopyStays(in))
	}
	w.refuse(&RetireReplica{ID: "a", Epoch: in.Epoch + 1, Replica: old.Epoch}, Stale, "changed")
	w.refuse(&RetireReplica{ID: "a", Epoch: in.Epoch, Replica: old.Epoch + 1}, Stale, "changed")
	w.refuse(&RetireReplica{ID: "b", Epoch: 1, Replica: 1}, NotFound, "b")
	o := w.retire()
	w.do(o)
	w.do(o) // said twice
	if r := w.instance("a").Replica; r.State != ReplicaStale || !strings.Contains(r.Note, "drained") || !w.s.View().CopyLeaves(w.instance("a"), "n2") {
		t.Fatalf("its replica is %+v", r)
	}
	w.refuse(&PlaceReplica{ID: "a", Epoch: in.Epoch, Was: old.Epoch, Node: "n2"}, NoRoom, "does not accept new")
	w.placed("n3")
	w.replicaIs(ReplicaCurrent)
	w.gone("a", "n2")
	if in := w.instance("a"); w.s.View().CopyLeaves(in, "n2") || w.s.View().Allocated("n2") != (Resources{}) {
		t.Errorf("something is left: %+v", in.Replica)
	}

	w = twins(t)
	w.mirrored("n2")
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.draining("n2", true)
	if why := w.s.View().CopyStays(w.instance("a")); !strings.Contains(why, "is not running") {
		t.Errorf("the copy of a server that is stopping stays because of %q", why)
	}
	w.refuse(w.retire(), Stale, "cannot be started now")
	w.says("a", PowerShutdown)
	w.do(w.retire())
	w.placed("n3")
}

// A node that keeps a current copy is not removed without force. Commands of former builds, which did not ask for that, are applied as they were.
func TestRemoveNode_HeedsTheCopiesThatItKeeps(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.refuse(&RemoveNode{ID: "n2", Copies: true}, Conflict, "current replicas of 1")
	w.do(&RemoveNode{ID: "n2", Copies: true, Force: true})
	if r := w.instance("a").Replica; r != nil {
		t.Errorf("on a removed node there is %+v", r)
	}
	w.mirrored("n3")
	w.replicaIs(ReplicaStale)
	w.do(&RemoveNode{ID: "n3", Copies: true})
	w = twins(t)
	w.mirrored("n2")
	w.do(&RemoveNode{ID: "n2"})
}

// The node of an instance is removed by force. With a current copy elsewhere, the instance is started from that and from nothing else, as if its node had
// been taken for dead.
func TestRemoveNode_ItsInstancesGoOnFromTheirCopies(t *testing.T) {
	for name, before := range map[string]func(*testCluster){
		"guarded":                 func(w *testCluster) { w.guardA() },
		"confirmed dead":          func(w *testCluster) { w.do(&LoseNode{Node: first, By: operator}) },
		"being started elsewhere": func(w *testCluster) { w.guardA(); w.do(&LoseNode{Node: first, Term: "t1"}) },
		"off": func(w *testCluster) {
			w.do(&SetPower{ID: "a", Wanted: WantOff})
			w.says("a", PowerShutdown)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := twins(t)
			r := w.mirrored("n2")
			before(w)
			if goesOn, why := w.s.View().Outlives(w.instance("a")); !goesOn || why != "" {
				t.Errorf("it is said to be lost: %q", why)
			}
			w.do(&RemoveNode{ID: first, Force: true, Copies: true})
			in := w.instance("a")
			if !in.Orphaned() || !in.Op.Move.Auto || in.Status.Task != TaskRebuilding || in.CurrentReplica() == nil {
				t.Fatalf("it is %+v, %+v, %+v", in.Status, in.Op, in.Replica)
			}
			w.refuse(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: "n3"}, Invalid, "node that holds its replica")
			w.refuse(&ResetInstance{ID: "a", By: operator, State: VMError}, Conflict, "being started elsewhere") // it would stay in error for ever
			w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: "n2"})
			if in = w.instance("a"); in.Node != "n2" || in.DiskEpoch() != r.Epoch || in.Replica != nil {
				t.Fatalf("it is on %s with the disks of epoch %d, and %+v", in.Node, in.DiskEpoch(), in.Replica)
			}
			if got := w.s.View().Allocated("n2"); got != in.Resources() {
				t.Errorf("%+v is allocated on its node, it takes %+v", got, in.Resources())
			}
			power := PowerRunning
			if in.Wanted == WantOff {
				power = PowerShutdown
			}
			w.says("a", power)
			if in = w.instance("a"); in.Op != nil || in.Status.Task != TaskNone {
				t.Errorf("in the end it is %+v, %+v", in.Status, in.Op)
			}
		})
	}
}

// Nobody has said that the node is down, and its instance, which has a current copy, may run there: the node is not removed, not even by force.
func TestRemoveNode_WaitsForAWordWhenTheInstanceMayRun(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	if goesOn, why := w.s.View().Outlives(w.instance("a")); !goesOn || !strings.Contains(why, "down first") {
		t.Errorf("it goes on: %v, %q", goesOn, why)
	}
	w.refuse(&RemoveNode{ID: first, Force: true, Copies: true}, Conflict, "confirm-dead")
	w.do(&LoseNode{Node: first, By: operator})
	w.do(&RemoveNode{ID: first, Force: true, Copies: true})
	if !w.instance("a").Orphaned() {
		t.Error("it is not started elsewhere")
	}
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", "n2")
	if got := w.s.View().Allocated("n2"); got != (Resources{}) {
		t.Errorf("%+v is allocated to nothing", got)
	}
}

// Nobody has said that a node is down, and its guest writes to a volume in the directory that nodes share. If the node were removed, the volume could be given to another guest: once
// the user deletes the instance, which has no tombstone any more. So the node stays until somebody says that it is down, or nothing of that kind can run there.
func TestRemoveNode_StaysWhileItMayWriteToASharedVolume(t *testing.T) {
	remove := &RemoveNode{ID: first, Force: true, Copies: true, Writers: true}
	plain := func(w *testCluster) {
		w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch, Off: true}}})
		w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{}})
	}
	for name, c := range map[string]struct {
		before, then func(w *testCluster)
	}{
		"it runs":                   {plain, func(w *testCluster) { w.do(&LoseNode{Node: first, By: operator}) }},
		"it runs, and is stopped":   {plain, func(w *testCluster) { w.do(&SetPower{ID: "a", Wanted: WantOff}); w.says("a", PowerShutdown) }},
		"its lease may not be over": {func(*testCluster) {}, func(w *testCluster) { w.do(&LoseNode{Node: first, Term: "t1"}) }},
		"it was deleted": {func(w *testCluster) { plain(w); w.do(&DeleteInstance{ID: "a"}) }, func(w *testCluster) {
			w.do(&SetNodeService{ID: first, Service: ServiceState{ForcedDown: true}})
		}},
		"it is awaited elsewhere": {func(w *testCluster) {
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpEvacuate})
			w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2", Answers: true})
		}, func(w *testCluster) { w.gone("a", first) }},
	} {
		w := haven(t)
		c.before(w)
		w.refuse(remove, Conflict, "confirm-dead")
		if v, ok := w.s.View().Volume("boot"); !ok || v.Status == VolumeAvailable {
			t.Fatalf("%s: its volume can be given to others: %+v", name, v)
		}
		c.then(w)
		w.do(remove)
	}
	w := haven(t)
	plain(w)
	w.do(&RemoveNode{ID: first, Force: true, Copies: true}) // as former builds say it
}

// The copy is stale, or being filled. The instance is lost with its node, and says which copy it was not started from, and since when that lacks something.
func TestRemoveNode_NothingIsStartedFromAStaleCopy(t *testing.T) {
	for want, change := range map[string]func(*testCluster){
		"its replica on n2 has been stale since 2026-": func(w *testCluster) { w.mirrored("n2"); w.replicaIs(ReplicaStale) },
		"its replica on n2 has been syncing since":     func(w *testCluster) { w.placed("n2") },
	} {
		w := twins(t)
		change(w)
		w.guardA()
		if goesOn, why := w.s.View().Outlives(w.instance("a")); goesOn || !strings.Contains(why, want) {
			t.Errorf("it goes on: %v, %q", goesOn, why)
		}
		w.do(&RemoveNode{ID: first, Force: true, Copies: true})
		in := w.instance("a")
		if in.Op != nil || in.Status.VM != VMError || !strings.Contains(in.Status.Fault.Message, want) {
			t.Errorf("it is %+v with %+v", in.Status, in.Status.Fault)
		}
		if in.CurrentReplica() != nil {
			t.Errorf("it has the current replica %+v", in.Replica)
		}
	}
}

// The disk of an instance is being saved to an image when its node is removed by force. Nobody will complete that: the image goes, and nothing is under way any more.
func TestRemoveNode_EndsWhatItSaved(t *testing.T) {
	for _, what := range []OperationKind{OpSnapshot, OpShelve} {
		w := twins(t)
		w.do(&BeginCapture{ID: "a", By: operator, Operation: "o1", What: what, Image: Image{ID: "saved", Name: "saved", Visibility: Private}})
		w.do(&RemoveNode{ID: first, Force: true})
		if in := w.instance("a"); in.Op != nil || in.Status.VM != VMError || in.Status.Fault == nil {
			t.Errorf("after a %s it is %+v with %+v", what, in.Status, in.Op)
		}
		if img, ok := w.s.View().Image("saved"); ok {
			t.Errorf("the image of a %s stays %s for ever", what, img.Status)
		}
	}
}

// The node of an instance is lost, and the leader looks for room where its copy is. Then that node is removed, too. The disk on the lost node is the only one now: nobody builds
// the instance anew, which would let that node remove it, and when it comes back the instance is there. After the removal of both it is lost, and says so.
func TestRemoveNode_NothingIsBuiltAnewWhenTheCopyIsGone(t *testing.T) {
	for _, both := range []bool{false, true} {
		w := twins(t)
		w.mirrored("n2")
		w.guardA()
		w.do(&LoseNode{Node: first, Term: "t1"})
		if both {
			w.do(&RemoveNode{ID: first, Force: true, Copies: true})
		}
		move := w.instance("a").Op.ID
		w.do(&RemoveNode{ID: "n2", Force: true, Copies: true})
		w.refuse(&PlaceMove{ID: "a", Operation: move, Node: "n3"}, Stale, "is not waiting")
		in := w.instance("a")
		if in.Op != nil || in.Status.VM != VMError || !strings.Contains(in.Status.Fault.Message, "held the instance's replica") {
			t.Errorf("it is %+v with %+v", in.Status, in.Op)
		}
		if _, ok := w.s.View().Tombstone(first, "a"); ok {
			t.Error("its disk may be removed")
		}
		if both {
			continue
		}
		n, _ := w.s.View().Node(first)
		w.do(&ReturnNode{Node: first, Lost: n.Lost.At})
		w.says("a", PowerRunning)
		w.is("back", "a", first, VMActive, TaskNone, "")
	}
}
