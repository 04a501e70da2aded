package cluster

import (
	"fmt"
	"slices"
	"testing"
)

// setsAside checks the set-aside copies of a server or a volume, each as its node and its number of volumes.
func (w *testCluster) setsAside(id string, want ...string) []*SetAsideCopy {
	w.t.Helper()
	all := slices.Collect(w.s.View().SetAsideOf(id))
	var got []string
	for _, c := range all {
		got = append(got, fmt.Sprint(c.Copy.Node, ":", len(c.Copy.Volumes)))
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("%s has the set-aside copies %v, want %v", id, got, want)
	}
	return all
}

// migrates moves the instance a live, and has its source remove it.
func (w *testCluster) migrates(to NodeID) {
	w.t.Helper()
	from, op := w.instance("a").Node, OperationID(fmt.Sprint("o", w.s.View().Index()))
	w.do(&BeginMove{ID: "a", By: operator, Operation: op, What: OpLive})
	w.do(&PlaceMove{ID: "a", Operation: op, Node: to})
	w.advance("a", AdvanceOperation{Done: true})
	w.gone("a", from)
	w.clear(from)
	w.says("a", PowerRunning)
}

func (w *testCluster) stopA() {
	w.t.Helper()
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.says("a", PowerShutdown)
}

// A move to a third node releases its source, and later the former replica. The server is then
// recovered from the source, with the volumes that it had there.
func TestSetAside_AMoveLeavesItsSourceAndItsReplica(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	place := w.volume("v").File.Place
	w.migrates("n3")
	source := w.setsAside("a", string(first)+":2")[0]
	if v, _ := source.Copy.Volume("v"); v.Place != place || source.Copy.Epoch != 1 {
		t.Errorf("the source is recorded as %+v", source.Copy)
	}
	w.mirrored("n2")
	w.setsAside("a", string(first)+":2", "n2:2")
	w.setsAside("v", string(first)+":2", "n2:2")
	if got := w.s.View().Allocated(first); got != (Resources{}) {
		t.Errorf("the source still reserves %+v", got)
	}

	w.refuse(&RecoverInstance{ID: "a", Copy: source.Copy.Number}, Conflict, "Stop the server first")
	w.stopA()
	w.do(&RecoverInstance{ID: "a", Copy: source.Copy.Number})
	w.refuse(&DropSetAsideCopy{Node: first, ID: source.ID}, Conflict, "needed for a recovery")
	w.do(&FinishRecovery{Node: first, ID: "a", Replica: w.instance("a").Replica.Epoch})
	if in := w.instance("a"); in.Node != first {
		t.Fatalf("it is %+v", in)
	}
	w.keeps("n2!", "n3!")
	other := w.setsAside("a", "n2:2")[0]
	w.do(&DiscardCopy{ID: "a", Copy: other.Copy.Number})
	w.do(&DiscardCopy{ID: "a", Copy: w.instance("a").Copies.Kept[0].Number})
	w.setsAside("a")
}

// A server that cannot migrate is not told to, when the chosen copy is on its own host.
func TestSetAside_ACopyOnTheOwnHostNamesAWayOut(t *testing.T) {
	w := shelves(t)
	w.migrates("n3")
	source := w.setsAside("a", string(first)+":2")[0]
	w.migrates(first)
	w.stopA()
	w.refuse(&RecoverInstance{ID: "a", Copy: source.Copy.Number}, Conflict, "Migrate the server to another host first")
	w.do(w.damage(ReportDiskDamage{Changed: true, Stopped: true}))
	w.refuse(&RecoverInstance{ID: "a", Copy: source.Copy.Number}, Conflict, "--from primary")
	w.do(&RecoverInstance{ID: "a"})
	w.says("a", PowerRunning)
	w.migrates("n2")
	w.stopA()
	w.do(&RecoverInstance{ID: "a", Copy: source.Copy.Number})
}

// A revert fetches a volume back from the destination. If that host is lost meanwhile, the file from
// before the move is the last one, so it must be listed.
func TestSetAside_ARevertedMoveKeepsItsVolumesOnTheSource(t *testing.T) {
	w := places(t)
	w.goes(OpMigrate)
	w.steps(AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	w.do(&EndMove{ID: "a", By: operator, Revert: true})
	w.setsAside("v", string(first)+":1")
}

// A revert waits for its volumes, so one whose file is lost must be recoverable meanwhile.
func TestRecoverVolume_WhileARevertWaitsForIt(t *testing.T) {
	w := places(t)
	w.goes(OpMigrate)
	w.steps(AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	w.do(&EndMove{ID: "a", By: operator, Revert: true})
	id := w.setsAside("v", string(first)+":1")[0].ID
	w.refuse(&RecoverVolume{ID: "v", Copy: id}, Conflict, "Stop the server")
	w.do(&ReportLostCopy{Volume: "v", At: w.volume("v").File.At(), Note: "its file is missing"})
	w.do(&RecoverVolume{ID: "v", Copy: id})
	w.do(&FinishVolumeRecovery{Node: first, Copy: id, Place: slices.Collect(w.s.View().SetAsideOf("v"))[0].Recovery.Place})
	w.at("v", first, "")
}

// A file that is found outdated while it is being fetched stays lost at its destination. One that was lost
// before is fetched if an operator has accepted it.
func TestLostVolume_IsNotTakenForWholeByARevert(t *testing.T) {
	for _, lostFirst := range []bool{false, true} {
		w := places(t)
		w.goes(OpMigrate)
		w.steps(AdvanceOperation{Done: true})
		w.says("a", PowerRunning)
		lose := &ReportLostCopy{Volume: "v", At: w.volume("v").File.At(), Note: "its pool has gone back"}
		revert := &EndMove{ID: "a", By: operator, Revert: true}
		if lostFirst {
			w.do(lose)
			w.do(&UpdateVolume{ID: "v", Status: VolumeInUse})
			w.do(revert)
		} else {
			w.do(revert)
			w.do(lose)
		}
		w.clear(first)
		w.gone("a", "n2")
		if w.came("v"); w.volume("v").Lost() == lostFirst {
			t.Errorf("lost first: %v; the volume's fault is %q", lostFirst, w.volume("v").Fault)
		}
	}
}

// A node takes its set-aside copies along when it leaves, so the copies that stay need a proof first.
func TestSetAside_ANodeLeavesOnlyAfterAProof(t *testing.T) {
	w := vault(t)
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.came("v")
	w.clear(first)
	if risks := w.s.View().LastCopyRisks(&RemoveNode{ID: first}); !slices.Equal(risks, []LastCopyRisk{{Volume: "v", Keeper: "n2"}}) {
		t.Errorf("the risks are %+v", risks)
	}
	if risks := w.s.View().LastCopyRisks(&RemoveNode{ID: first, Force: true}); risks != nil {
		t.Errorf("a forced removal has the risks %+v", risks)
	}
}

// Files that stay in use are never listed as a copy from earlier.
func TestSetAside_LeavesOutFilesThatAreStillWritten(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	in := w.instance("a")
	w.do(&ReportReplica{Node: first, ID: "a", Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: ReplicaBuilding, InOrder: true})
	w.replicaIs(ReplicaCurrent)
	w.setsAside("a")
	w.replicaIs(ReplicaBuilding)
	w.replicaIs(ReplicaCurrent)
	if c := w.setsAside("a", "n2:2")[0]; !c.Saved {
		t.Errorf("after a catch-up, the copy is %+v", c)
	}

	for _, kind := range []OperationKind{OpLive, OpMigrate} {
		w = swapping(t, kind)
		if kind == OpMigrate {
			w.says("a", PowerShutdown)
		}
		w.advance("a", AdvanceOperation{Done: true})
		w.setsAside("a")
		w.setsAside("v")
	}

	w = threeCopies(t)
	w.do(w.thirdIs(ReplicaBuilding))
	w.setsAside("a")
	w.do(w.thirdIs(ReplicaCurrent))
	w.do(w.promote())
	w.setsAside("a", "n2:2")
}

// A volume that leaves its server keeps the replica's file for a day.
func TestSetAside_AVolumeThatLeavesAReplica(t *testing.T) {
	for _, op := range []Op{&DetachVolume{Volume: "v", Instance: "a"}, &DeleteInstance{ID: "a"}} {
		w := shelves(t)
		r := w.mirrored("n2")
		w.stopA()
		if risks := w.s.View().LastCopyRisks(op); len(risks) != 1 || risks[0].Keeper != first {
			t.Errorf("%T has the risks %+v", op, risks)
		}
		w.do(op)
		all := slices.Collect(w.s.View().SetAsideOf("v"))
		if file, _ := r.Copy("v"); len(all) != 1 || !all[0].Copy.hasFile("v", VolumePlace{"n2", file.Place}) {
			t.Errorf("after %T, the copies are %+v", op, all)
		}
	}
}

// A volume is recovered from the source of its move. A change in between cancels that.
func TestRecoverVolume_FromACopyThatIsSetAside(t *testing.T) {
	w := vault(t)
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.came("v")
	w.clear(first)
	id := w.setsAside("v", string(first)+":1")[0].ID
	finish := func() {
		w.do(&FinishVolumeRecovery{Node: first, Copy: id, Place: slices.Collect(w.s.View().SetAsideOf("v"))[0].Recovery.Place})
	}
	w.refuse(&RecoverVolume{ID: "v", Copy: id + 1}, NotFound, "no copy")
	w.refuse(&RecoverVolume{ID: "v"}, NotFound, "no second copy")
	w.do(&RecoverVolume{ID: "v", Copy: id})
	w.do(attach("v", "b"))
	finish()
	if c := w.setsAside("v", string(first)+":1")[0]; w.volume("v").File.Node != "n2" || c.Recovery.Fault == "" || len(w.left(first)) != 1 {
		t.Fatalf("the volume is %+v after %+v", w.volume("v").File, c.Recovery)
	}
	w.clear(first)
	w.guestSays("v", "b", func(r *AttachmentReport) { r.Attached = true })
	w.refuse(&RecoverVolume{ID: "v", Copy: id}, Conflict, "Stop the server")
	w.do(&SetPower{ID: "b", Wanted: WantOff})
	w.says("b", PowerShutdown)
	w.do(&RecoverVolume{ID: "v", Copy: id})
	finish()
	w.at("v", first, "n2") // It follows its server.
	w.setsAside("v", string(first)+":1", "n2:1")
}

// Until all nodes are upgraded, nothing is recorded.
func TestSetAside_WaitsForTheUpgrade(t *testing.T) {
	w := vault(t)
	w.setCommands(commandSet17 - 1)
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.came("v")
	w.setsAside("v")
}

// A volume is detached from a running server. Until it has a second copy of its own, that from the
// replica is its only other one, and must be listed.
func TestDetachVolume_FromARunningServerSetsItsCopyAside(t *testing.T) {
	w := shelves(t)
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.replicaIs(ReplicaCurrent)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	w.clear("n2")
	if copies := collect(w.s.View().SetAsideOf("v")); len(copies) != 1 || copies[0].Copy.Node != "n2" {
		t.Errorf("the copies that are set aside are %+v", copies)
	}
}
