package cluster

import "testing"

// swapping starts a move of the instance, which has two volumes, to its current replica on n2.
func swapping(t *testing.T, kind OperationKind) *testCluster {
	w := shelves(t)
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.replicaIs(ReplicaCurrent)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: kind})
	if node := w.s.View().SwapNode(w.instance("a")); node != "n2" {
		t.Fatalf("the move prefers node %q", node)
	}
	before := w.s.View().Allocated("n2").DiskGiB
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	if in, now := w.instance("a"), w.s.View().Allocated("n2").DiskGiB; !in.Swaps() || !w.s.View().Mirrors(in) || now != before {
		t.Fatalf("the move is %+v with the replica %+v; n2 had %d GiB allocated and has %d", in.Op.Move, in.Replica, before, now)
	}
	return w
}

// After a live swap the old disks and volume files are the replica, which only has to catch up.
func TestSwap_LiveMigrationLeavesTheReplicaOnTheSource(t *testing.T) {
	w := swapping(t, OpLive)
	old := w.instance("a")
	volume, _ := w.s.View().Volume("v")
	w.advance("a", AdvanceOperation{Done: true})
	in := w.is("arrived", "a", "n2", VMActive, "", "")
	r := in.Replica
	if c, _ := r.Copy("v"); r.Node != first || r.Epoch != old.DiskEpoch() || r.State != ReplicaBuilding || r.Anew() || c.Place != volume.File.Place {
		t.Fatalf("the replica is %+v", r)
	}
	if tombstone, _ := w.s.View().Tombstone(first, "a"); tombstone.Keep != r.Epoch {
		t.Errorf("the source's tombstone is %+v, and would delete the replica", tombstone)
	}
	for file := range w.s.View().OrphanedFiles(first) {
		t.Errorf("the source is to delete %+v, which is part of the replica", file)
	}
	w.gone("a", first)
	if w.replicaIs(ReplicaCurrent); w.instance("a").CurrentReplica() == nil {
		t.Error("the replica does not become current")
	}
}

// The guest may have run on the replica's files, so they are not used for a failover.
func TestSwap_AFailedLiveMigrationOutdatesTheReplica(t *testing.T) {
	w := swapping(t, OpLive)
	w.advance("a", AdvanceOperation{Error: "the connection was lost"})
	if in := w.instance("a"); in.Node != first || in.Replica.State != ReplicaStale || !w.s.View().KeepsOldCopy("a", "n2") {
		t.Errorf("the instance is on %s with the replica %+v", in.Node, in.Replica)
	}
}

// A cold migration uses the replica's files only if they got the guest's last writes.
func TestSwap_AColdMigrationCopiesIfTheReplicaFellBehind(t *testing.T) {
	for _, behind := range []bool{false, true} {
		w := swapping(t, OpMigrate)
		if behind {
			w.replicaIs(ReplicaBuilding)
		}
		w.says("a", PowerShutdown)
		if in := w.instance("a"); (in.Op.Step == StepCopying) != behind || in.Swaps() == behind {
			t.Errorf("behind: %v; the move is at step %s and swaps: %v", behind, in.Op.Step, in.Swaps())
		}
	}
}

// A move to a third node outdates the replica, whose node keeps the files for the next one.
func TestMove_ToAThirdNodeKeepsTheReplicasFiles(t *testing.T) {
	w := twins(t)
	w.mirrored("n2")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n3"})
	w.advance("a", AdvanceOperation{Done: true})
	v := w.s.View()
	if in := w.instance("a"); in.CurrentReplica() != nil || !v.KeepsOldCopy("a", "n2") || v.KeepsOldCopy("a", first) {
		t.Errorf("the replica is %+v", in.Replica)
	}
}

// The source has already settled a tombstone for the epoch of its disks, and would ignore another.
func TestSwap_DroppingTheReplicaUsesALaterEpoch(t *testing.T) {
	w := swapping(t, OpLive)
	w.advance("a", AdvanceOperation{Done: true})
	settled, _ := w.s.View().Tombstone(first, "a")
	w.gone("a", first)
	w.replicaIs(ReplicaStale)
	w.placed("n3")
	if next, _ := w.s.View().Tombstone(first, "a"); next.Epoch <= settled.Epoch || next.Keep != 0 {
		t.Errorf("the tombstone %+v follows %+v", next, settled)
	}
}

// A swap takes no new space, so the volumes go along to a node that takes nothing new.
func TestSwap_VolumesGoAlongToANodeWithoutRoom(t *testing.T) {
	for name, exhaust := range map[string]func(*testCluster){
		"draining pool": func(w *testCluster) { w.do(&DrainPool{PoolDrain{ID: "d", Pool: "ssd", Node: "n2"}}) },
		"full node": func(w *testCluster) {
			o := create("b", "n2")
			o.Spec.Flavor.DiskGiB = tablesOf(w.s.View()).freeDiskGiB("n2")
			w.do(o)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := withDisksToMove(t, map[string]string{KeyReplicas: "2"})
			w.moveDisks(w.toPool("ssd", "v"))
			w.has("w")
			w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
			w.replicaIs(ReplicaCurrent)
			w.do(&SetPower{ID: "a", Wanted: WantOff})
			w.says("a", PowerShutdown)
			exhaust(w)
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
			w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
			w.advance("a", AdvanceOperation{Done: true, Equal: true})
			w.advance("a", AdvanceOperation{Done: true})
			for v := range w.s.View().VolumesOf("a") {
				if w.instance("a").Node != "n2" || v.File.Node != "n2" {
					t.Errorf("the server is on %s, and the volume %s on %s: %s", w.instance("a").Node, v.ID, v.File.Node, v.Fault)
				}
			}
		})
	}
}
