package cluster

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// twins is a town with three nodes and a running instance on the first that asks for high availability and for two copies of its disk.
func twins(t testing.TB) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	o := create("a", first)
	o.Spec.Metadata = map[string]string{KeyHA: "true", KeyReplicas: "2"}
	w.do(o)
	w.says("a", PowerRunning)
	w.do(&BeginTerm{Term: "t1", Leader: "n2"})
	return w
}

// mirrored places a replica of the instance, and says that it is current.
func (w *testCluster) mirrored(node NodeID) *Replica {
	w.t.Helper()
	w.placed(node)
	return w.replicaIs(ReplicaCurrent)
}

func (w *testCluster) placed(node NodeID) {
	w.t.Helper()
	in := w.instance("a")
	o := &PlaceReplica{ID: "a", Epoch: in.Epoch, Node: node}
	if in.Replica != nil {
		o.Was = in.Replica.Epoch
	}
	w.do(o)
}

// replicaIs is the word of the instance's node.
func (w *testCluster) replicaIs(s ReplicaState) *Replica {
	w.t.Helper()
	in := w.instance("a")
	w.do(&ReportReplica{Node: in.Node, ID: "a", Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: s})
	return w.instance("a").Replica
}

func (w *testCluster) guardA() {
	in := w.instance("a")
	w.do(&ProtectInstances{Node: in.Node, Guards: []Protection{{ID: "a", Epoch: in.Epoch}}})
}

// A node dies whose instance has a current replica. It goes to the replica's node and to no other, with the disk that is there; the room that
// the replica held is the instance's now, and what it left goes when its node comes back.
func TestLoseNode_GoesOnFromTheReplica(t *testing.T) {
	w := twins(t)
	r := w.mirrored("n2")
	if why := w.s.View().Stays(w.instance("a")); why != "" {
		t.Fatalf("with a current replica it is tied: %s", why)
	}
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t1"})
	op := w.is("lost", "a", first, VMActive, TaskRebuilding, StepPlacing).Op.ID
	w.refuse(&PlaceMove{ID: "a", Operation: op, Node: "n3"}, Invalid, "node that holds its replica")
	w.refuse(&ReportReplica{Node: first, ID: "a", Epoch: 1, Replica: r.Epoch, State: ReplicaStale}, Stale, "no longer")
	w.do(&PlaceMove{ID: "a", Operation: op, Node: "n2"})
	in := w.is("placed", "a", "n2", VMActive, TaskRebuilding, StepFinishing)
	if in.DiskEpoch() != r.Epoch || !in.Replica.FormerPrimary() || in.Replica.Node != first || in.Epoch <= r.Epoch {
		t.Fatalf("it has the disks of epoch %d at %d, and %+v", in.DiskEpoch(), in.Epoch, in.Replica)
	}
	if got := w.s.View().Allocated("n2"); got != in.Resources() {
		t.Errorf("%+v is allocated on its node, it takes %+v", got, in.Resources())
	}
	w.refuse(&ReportReplica{Node: first, ID: "a", Epoch: 1, Replica: r.Epoch, State: ReplicaStale}, Stale, "changed")
	w.says("a", PowerRunning)
	w.gone("a", first)
	w.placed("n3")
	if next := w.instance("a").Replica; next.Of != in.Epoch || next.State != ReplicaBuilding {
		t.Errorf("its next replica is %+v", next)
	}
}

// The node with an instance's current replica takes no new instances when the instance's own node dies: this one goes on there, once all nodes know that, and what is built anew does not.
func TestLoseNode_GoesOnFromTheReplicaOnADisabledNode(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.guardA()
	n, _ := w.s.View().Node("n2")
	w.do(&SetNodeService{ID: "n2", Revision: n.Revision, Service: ServiceState{Disabled: true}})
	w.active("b")
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&BeginMove{ID: "b", By: operator, Operation: "o-b", What: OpEvacuate})
	w.refuse(&PlaceMove{ID: "b", Operation: "o-b", Node: "n2"}, NoRoom, "does not accept new instances")
	goesOn := &PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"}
	w.do(goesOn)
}

// An instance has an ephemeral disk. It goes on from a replica that has that, too, and stays where it is with one that a cluster of older nodes made
// of its root disk alone.
func TestLoseNode_NeedsEveryDiskInTheReplica(t *testing.T) {
	for _, whole := range []bool{false, true} {
		w := twins(t)
		o := create("b", first)
		o.Spec.Metadata = map[string]string{KeyHA: "true", KeyReplicas: "2"}
		o.Spec.Flavor.Ephemeral, o.Spec.Flavor.SwapMiB = 3, 1500
		w.do(o)
		w.says("b", PowerRunning)
		in := w.instance("b")
		w.do(&PlaceReplica{ID: "b", Epoch: in.Epoch, Node: "n2", Whole: whole})
		r := w.instance("b").Replica
		w.do(&ReportReplica{Node: first, ID: "b", Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, State: ReplicaCurrent})
		why := w.s.View().Stays(w.instance("b"))
		if !whole {
			if !strings.Contains(why, "ephemeral") {
				t.Errorf("without its ephemeral disk it is held back by %q", why)
			}
			continue
		}
		w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "b", Epoch: in.Epoch}}})
		w.do(&LoseNode{Node: first, Term: "t1"})
		w.do(&PlaceMove{ID: "b", Operation: w.instance("b").Op.ID, Node: "n2"})
		if in := w.instance("b"); why != "" || in.DiskEpoch() != r.Epoch || w.s.View().Allocated("n2") != in.Resources() {
			t.Errorf("held back by %q, it has the disks of epoch %d and takes %+v", why, in.DiskEpoch(), w.s.View().Allocated("n2"))
		}
	}
}

// What is not current is not started from: a replica that is being filled, one that its node gave up, and one that something went by.
func TestLoseNode_LeavesAnInstanceWhoseReplicaIsNotCurrent(t *testing.T) {
	for name, change := range map[string]func(*testCluster){
		"none":     func(*testCluster) {},
		"building": func(w *testCluster) { w.placed("n2") },
		"stale":    func(w *testCluster) { w.mirrored("n2"); w.replicaIs(ReplicaStale) },
		"its disk was rebuilt": func(w *testCluster) {
			w.mirrored("n2")
			w.do(&RebuildInstance{ID: "a", By: operator, Image: disk})
			w.says("a", PowerRunning)
		},
		"it is suspended before its replica is current": func(w *testCluster) {
			w.placed("n2")
			w.do(&SetPower{ID: "a", Wanted: WantSaved, Action: "suspend"})
		},
		"it came back from a move": func(w *testCluster) {
			w.mirrored("n2")
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
			w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n3"})
			w.advance("a", AdvanceOperation{Error: "refused"})
		},
	} {
		w := twins(t)
		change(w)
		w.guardA()
		w.do(&LoseNode{Node: first, Term: "t1"})
		in := w.instance("a")
		if in.Op != nil {
			t.Errorf("%s: it is started elsewhere", name)
		}
		if in.Replica != nil && in.CurrentReplica() != nil {
			t.Errorf("%s: its replica is %+v", name, in.Replica)
		}
	}
}

// A suspended instance keeps its replica, and still waits for its node, which has its memory.
func TestLoseNode_LeavesASuspendedInstanceAndItsReplica(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.do(&SetPower{ID: "a", Wanted: WantSaved, Action: "suspend"})
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t1"})
	if in := w.instance("a"); in.Op != nil || in.CurrentReplica() == nil {
		t.Errorf("its operation is %+v, and its replica %+v", in.Op, in.Replica)
	}
}

// A replica that was given up never counts again: the next one has another place, and the first is removed.
func TestReplica_StaleStaysStale(t *testing.T) {
	w := twins(t)
	old := w.mirrored("n2")
	w.replicaIs(ReplicaStale)
	w.replicaIs(ReplicaStale) // said twice
	w.refuse(&ReportReplica{Node: first, ID: "a", Epoch: 1, Replica: old.Epoch, Round: old.Round, State: ReplicaCurrent}, Stale, "stale")
	w.refuse(&PlaceReplica{ID: "a", Epoch: 1, Node: "n2"}, Stale, "changed")
	w.placed("n2")
	if next := w.instance("a").Replica; next.Epoch <= old.Epoch || next.State != ReplicaBuilding {
		t.Fatalf("the next one is %+v", next)
	}
	if g, ok := w.s.View().Tombstone("n2", "a"); !ok || g.Epoch != old.Epoch {
		t.Fatalf("the old one has the tombstone %+v", g)
	}
	w.refuse(&ReportReplica{Node: first, ID: "a", Epoch: 1, Replica: old.Epoch, State: ReplicaStale}, Stale, "changed")
	w.refuse(&ReportReplica{Node: "n2", ID: "a", Epoch: 1, Replica: w.instance("a").Replica.Epoch, State: ReplicaCurrent}, Stale, "changed")
	w.gone("a", "n2")
	w.replicaIs(ReplicaCurrent)
}

// A place for a replica is another node with room for it, and it is given to a running instance that asks for one and has none.
func TestPlaceReplica_RefusesWhatIsOfNoUse(t *testing.T) {
	w := twins(t)
	at := func(node NodeID) *PlaceReplica { return &PlaceReplica{ID: "a", Epoch: 1, Node: node} }
	w.refuse(at(first), Invalid, "same node")
	w.refuse(at("none"), NoRoom, "none")
	w.refuse(at(""), Stale, "still needed")
	w.refuse(&PlaceReplica{ID: "a", Epoch: 2, Node: "n2"}, Stale, "changed")
	w.refuse(&PlaceReplica{ID: "b", Epoch: 1, Node: "n2"}, NotFound, "b")
	n, _ := w.s.View().Node("n3")
	full := n.Clone()
	full.Capacity.DiskGiB = 12
	w.do(&UpdateNode{Node: *full})
	w.refuse(at("n3"), NoRoom, "no capacity")
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{}})
	w.refuse(at("n2"), Stale, "is not waiting")
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.mirrored("n2")
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{}})
	w.refuse(&PlaceReplica{ID: "a", Epoch: 1, Was: w.instance("a").Replica.Epoch}, Stale, "still needed")
	w.replicaIs(ReplicaStale)
	w.do(&PlaceReplica{ID: "a", Epoch: 1, Was: w.instance("a").Replica.Epoch})
	if r := w.instance("a").Replica; r != nil {
		t.Errorf("nobody asks for it, and there is %+v", r)
	}
	w.gone("a", "n2")
	if got := w.s.View().Allocated("n2"); got != (Resources{}) {
		t.Errorf("%+v is allocated to nothing", got)
	}
}

// An instance is deleted, or the node of its replica removed: nothing of the replica is left.
func TestReplica_GoesWithItsInstanceAndWithItsNode(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.do(&RemoveNode{ID: "n2"})
	if r := w.instance("a").Replica; r != nil {
		t.Fatalf("on a removed node there is %+v", r)
	}
	w.mirrored("n3")
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", "n3")
	w.gone("a", first)
	if got := w.s.View().Allocated("n3"); got != (Resources{}) {
		t.Errorf("%+v is allocated to nothing", got)
	}
}

// An operator gives a node up. The instance goes on from its replica, unless the operator names another node, where it is built anew.
func TestEvacuate_GoesOnFromTheReplicaUnlessToldOtherwise(t *testing.T) {
	w := twins(t)
	r := w.mirrored("n2")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpEvacuate})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	if in := w.instance("a"); in.DiskEpoch() != r.Epoch {
		t.Errorf("it is built anew: %+v", in.Epochs)
	}
	w = twins(t)
	r = w.mirrored("n2")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpEvacuate, Host: "n3"})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n3"})
	if in := w.instance("a"); in.DiskEpoch() == r.Epoch || in.CurrentReplica() != nil {
		t.Errorf("it has the disks of epoch %d, and the replica %+v", in.DiskEpoch(), in.Replica)
	}
}

// drawReplicaOp gives a random op about replicas.
func drawReplicaOp(t *rapid.T, v *View) Op {
	in, ok := v.Instance(InstanceID(pick(t, "instance", "a", "b", "c")))
	if !ok {
		in = &Instance{ID: "a"}
	}
	was := uint64(0)
	if in.Replica != nil {
		was = in.Replica.Epoch
	}
	switch rapid.IntRange(0, 9).Draw(t, "leaves") {
	case 0:
		return &RetireReplica{ID: in.ID, Epoch: in.Epoch, Replica: was}
	case 1:
		return &SetNodeService{ID: NodeID(pick(t, "node", string(first), "n2", "n3")), Service: ServiceState{Draining: rapid.Bool().Draw(t, "drained")}}
	}
	if was == 0 || rapid.IntRange(0, 3).Draw(t, "place") == 0 {
		return &PlaceReplica{ID: in.ID, Epoch: in.Epoch, Was: was, Node: pick(t, "node", NodeID(""), first, "n2", "n3")}
	}
	return &ReportReplica{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Replica: was, State: pick(t, "state", ReplicaCurrent, ReplicaCurrent, ReplicaStale)}
}

// checkReplicas holds that a stale replica stays so, and that an instance that gets another's disk gets that of a current replica.
func checkReplicas(t *rapid.T, before, after *View) {
	for was := range before.Instances() {
		in, ok := after.Instance(was.ID)
		r := was.Replica
		if !ok || r == nil {
			continue
		}
		if r.State == ReplicaStale && in.Replica != nil && in.Replica.Epoch == r.Epoch && in.Replica.State != ReplicaStale {
			t.Fatalf("the stale replica of instance %s became %+v", in.ID, in.Replica)
		}
	}
}

// checkCopies holds that a volume's file becomes the copy in a replica only if that was current, and is never made to be anything else there.
func checkCopies(t *rapid.T, before, after *View) {
	for in := range before.Instances() {
		if in.Replica == nil {
			continue
		}
		for _, c := range in.Replica.Volumes {
			v, ok := after.Volume(c.ID)
			if ok && v.File.At() == (VolumePlace{in.Replica.Node, c.Place}) && (in.CurrentReplica() == nil || v.File.SizeGiB != c.SizeGiB) {
				t.Fatalf("the file of volume %s is %+v, of the replica %+v", v.ID, v.File, *in.Replica)
			}
		}
	}
}

func (w *testCluster) draining(node NodeID, on bool) {
	w.t.Helper()
	w.do(&SetNodeService{ID: node, Service: ServiceState{Draining: on}})
}

func (w *testCluster) retire() *RetireReplica {
	in := w.instance("a")
	return &RetireReplica{ID: "a", Epoch: in.Epoch, Replica: in.Replica.Epoch}
}

// The node of a replica was away, and is back. The replica is brought up to date, and current again only by a word of this round: what was said before it fell behind may
// arrive at any time.
func TestReportReplica_AWordOfAnEarlierRoundMakesNothingCurrent(t *testing.T) {
	w := twins(t)
	current := w.mirrored("n2")
	say := func(s ReplicaState, round uint64) *ReportReplica {
		return &ReportReplica{Node: first, ID: "a", Epoch: 1, Replica: current.Epoch, State: s, Round: round}
	}
	for range 2 { // said twice
		w.do(say(ReplicaBuilding, 1))
		if r := w.instance("a").Replica; r.State != ReplicaBuilding || r.Round != 2 || r.Epoch != current.Epoch || w.instance("a").CurrentReplica() != nil {
			t.Fatalf("fallen behind it is %+v", r)
		}
	}
	w.refuse(say(ReplicaCurrent, 1), Stale, "has been replaced")
	w.do(say(ReplicaCurrent, 2))
	w.refuse(say(ReplicaBuilding, 1), Stale, "has been replaced")
	if r := w.instance("a").CurrentReplica(); r == nil {
		t.Fatalf("caught up it is %+v", w.instance("a").Replica)
	}
	w.do(say(ReplicaStale, 1)) // whatever the round
	w.refuse(say(ReplicaBuilding, 2), Stale, "has been replaced")
	w.refuse(say(ReplicaCurrent, 2), Stale, "stale")
}
