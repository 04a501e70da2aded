package cluster

import (
	"testing"

	"pgregory.net/rapid"
)

// drawMishap lets an instance run, be copied and moved, and its nodes be lost, removed and replaced.
func drawMishap(t *rapid.T, v *View, in *Instance) Op {
	var nodes []NodeID
	for n := range v.Nodes() {
		nodes = append(nodes, n.ID)
	}
	node, r := pick(t, "node", nodes...), &Replica{}
	if in.Replica != nil {
		r = in.Replica
	}
	switch rapid.IntRange(0, 11).Draw(t, "mishap") {
	case 0, 1, 2:
		p := PowerRunning
		if wanted, _ := in.Desired(); wanted == WantOff {
			p = PowerShutdown
		}
		return &ReportInstances{Node: in.Node, Reports: []InstanceReport{{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: p}}}
	case 3:
		if grave, ok := v.Tombstone(node, in.ID); ok {
			return &ReportInstances{Node: node, Reports: []InstanceReport{{ID: in.ID, Epoch: grave.Epoch, Gone: true}}}
		}
	case 4, 5, 6:
		switch {
		case in.Op == nil && rapid.IntRange(0, 7).Draw(t, "it moves") > 0:
			return &ProtectInstances{Node: in.Node, Guards: []Protection{{ID: in.ID, Epoch: in.Epoch}}}
		case in.Op == nil:
			return &BeginMove{ID: in.ID, Operation: "o1", What: pick(t, "what", OpMigrate, OpLive)}
		case in.Op.Step == StepPlacing:
			return &PlaceMove{ID: in.ID, Operation: in.Op.ID, Node: node}
		}
		return drawProgress(t, v, in, By{})
	case 7, 8:
		if in.copyCounts() {
			return &ReportReplica{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, State: pick(t, "it is", ReplicaCurrent, ReplicaCurrent, ReplicaBuilding)}
		}
		return &PlaceReplica{ID: in.ID, Epoch: in.Epoch, Was: r.Epoch, Node: node}
	case 9:
		return &LoseNode{Node: pick(t, "lost", node, in.Node), Term: "t1", Onward: true}
	case 10:
		return &RemoveNode{ID: pick(t, "removed", node, r.Node), Force: true, Copies: true}
	}
	next := decimal(int64(v.Index()))
	return &EnrolNode{Token: "t", Secret: Hash{9}, Node: someNode(NodeID("m"+next), "192.0.3."+next)}
}

// drawDamage reports damage, or takes a step of a recovery.
func drawDamage(t *rapid.T, in *Instance) Op {
	if in.RecoversFrom() != 0 {
		return &FinishRecovery{Node: in.Replica.Node, ID: in.ID, Replica: in.Replica.Epoch}
	}
	flag := func(name string) bool { return rapid.Bool().Draw(t, name) }
	if flag("recovery") {
		return &RecoverInstance{ID: in.ID, Copy: pick(t, "copy", 0, in.Copies.Count), Replica: flag("replica")}
	}
	return &ReportDiskDamage{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Generation: in.Generation, Changed: flag("changed"), Stopped: flag("stopped")}
}

// An instance that has had a second copy keeps one through any faults and recoveries, unless a node is
// removed or a move is using it. It never starts with empty disks.
func TestApply_TheLastOtherCopyStays(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := shelves(t)
		w.mirrored("n2")
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			view, was := w.s.View(), w.instance("a")
			op := drawMishap(rt, view, was)
			if rapid.IntRange(0, 3).Draw(rt, "damage") == 0 {
				op = drawDamage(rt, was)
			}
			if _, err := w.s.Apply(view.Index()+1, []Command{{Op: op}}); err != nil {
				rt.Fatal(err)
			}
			in := w.instance("a")
			if op.Kind() != new(RemoveNode).Kind() && was.Node != "" && was.HasOtherCopy() && !in.HasOtherCopy() && !in.betweenNodes() {
				rt.Fatalf("after %T%+v, the copies %+v and %+v are gone", op, op, was.Copies, was.Replica)
			}
			if in.Node != was.Node && in.Op != nil && in.Op.Kind == OpEvacuate && in.Op.Step == StepFinishing && in.Epochs.Disk == 0 {
				rt.Fatalf("after %T%+v, it starts with empty disks", op, op)
			}
		}
		if err := w.s.View().Verify(); err != nil {
			rt.Fatal(err)
		}
	})
}

// Whatever becomes of its nodes: the disk that an instance has may never be removed, and without somebody's word the instance is never built anew without it.
func TestApply_NoDiskIsLostByItself(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, index := newState(), uint64(0)
		do := func(op Op) {
			index++
			if _, err := s.Apply(index, []Command{{Time: Time(index) << 30, Op: op}}); err != nil {
				t.Fatal(err)
			}
		}
		for _, op := range foundation() {
			do(op)
		}
		do(&PutJoinToken{Token: JoinToken{ID: "t", Hash: Hash{9}, Uses: 1000}})
		for _, address := range []string{"192.0.2.2", "192.0.2.3"} {
			do(&EnrolNode{Token: "t", Secret: Hash{9}, Node: someNode(NodeID("n"+address[8:]), address)})
		}
		do(&BeginTerm{Term: "t1", Leader: first})
		o := create("a", first)
		o.Spec.Metadata = map[string]string{KeyHA: "true", KeyReplicas: "2"}
		do(o)
		for range rapid.IntRange(1, 100).Draw(t, "mishaps") {
			was, _ := s.View().Instance("a")
			op := drawMishap(t, s.View(), was)
			do(op)
			in, _ := s.View().Instance("a")
			if grave, ok := s.View().Tombstone(in.Node, "a"); ok && grave.Epoch >= in.DiskEpoch() && grave.Keep != in.DiskEpoch() {
				t.Fatalf("after %T%+v the disk of epoch %d may be removed: %+v", op, op, in.DiskEpoch(), *grave)
			}
			restarted := was.Op != nil && was.Op.Kind == OpEvacuate && was.Op.Move.Auto && in.Node != was.Node && in.Node != ""
			if restarted && (was.CurrentReplica() == nil || in.DiskEpoch() != was.Replica.Epoch) {
				t.Fatalf("after %T%+v the instance begins anew on %s; its copy was %+v", op, op, in.Node, was.Replica)
			}
		}
	})
}
