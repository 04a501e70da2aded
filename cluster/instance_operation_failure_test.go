package cluster

import (
	"testing"
	"time"
)

// A revert comes while the guest still runs at the destination. Its source leaves it alone until the destination says that
// nothing is left there: otherwise it would run twice.
func TestMove_RevertWaitsUntilTheDestinationIsClear(t *testing.T) {
	w := resized(t)
	w.do(&EndMove{ID: "a", By: operator, Revert: true})
	if _, hold := w.instance("a").Desired(); !hold {
		t.Fatal("the source may start the guest that still runs at the destination")
	}
	w.gone("a", "n2")
	in := w.is("clear", "a", first, VMResized, TaskResizeRevert, StepReverting)
	if wanted, hold := in.Desired(); hold || wanted != WantOn {
		t.Fatalf("wanted %s, hold %t: the source does not bring it back", wanted, hold)
	}
	w.says("a", PowerRunning)
	w.is("reverted", "a", first, VMActive, TaskNone, "")
}

// An administrator resets the state of an instance that waits for its user's decision. It stays where it is, and its old disks go.
func TestReset_OfAResizedInstanceClearsItsOldEnd(t *testing.T) {
	w := resized(t)
	w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
	w.is("reset", "a", "n2", VMActive, TaskNone, "")
	w.gone("a", first)
	if r := w.s.View().Allocated(first); r != (Resources{}) {
		t.Fatalf("%v is left behind", r)
	}
}

// Between the word that a node is dead and the choice of another, the node comes back. It does not start the instance.
func TestEvacuate_TheNodeThatComesBackLeavesItAlone(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpEvacuate})
	if _, hold := w.instance("a").Desired(); !hold {
		t.Fatal("the node that was given up may start it")
	}
}

// A paused instance is evacuated. Its memory died with its node, so it is built and runs, as in Nova.
func TestEvacuate_PausedComesBackRunning(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(&SetPower{ID: "a", Action: "pause"})
	w.says("a", PowerPaused)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpEvacuate})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.says("a", PowerRunning)
	w.is("evacuated", "a", "n2", VMActive, TaskNone, "")
}

// An instance on no node cannot be made active by a word. A shelved one goes back to being shelved.
func TestReset_OfAnInstanceOnNoNode(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&BeginCapture{ID: "a", By: operator, Operation: "o1", What: OpShelve, Image: Image{ID: "i9", Name: "saved", Visibility: Private}})
	w.says("a", PowerShutdown)
	img, _ := w.s.View().Image("i9")
	full := img.Clone()
	full.Status, full.Data = ImageActive, &ImageData{Root: Hash{7}, Size: 1, Nodes: []NodeID{first}}
	full.Format = ImageFormat{Disk: "qcow2", Container: "bare"}
	w.do(&PutImage{Image: *full})
	w.advance("a", AdvanceOperation{Done: true})
	w.do(&ResetInstance{ID: "a", By: operator, State: VMError})
	w.is("in error", "a", "", VMError, TaskNone, "")
	w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
	w.is("reset", "a", "", VMOffloaded, TaskNone, "")
}

// A resize has two events. The first is over when the second begins, and both are in the end.
func TestMove_EachEventIsFinished(t *testing.T) {
	w := resized(t)
	for a := range w.s.View().Actions("a") {
		for _, e := range a.Events {
			if e.Finished == 0 || e.Result != resultSuccess {
				t.Errorf("%s, %s: %+v", a.Kind, e.Name, e)
			}
		}
	}
}

// A revert is under way when an administrator resets the state, or the user deletes the instance softly. Whatever is asked then, its
// source does not start it before the destination has said that nothing is left there.
func TestMove_RevertCutShortStillWaitsForTheDestination(t *testing.T) {
	for name, cut := range map[string]func(*testCluster){
		"reset": func(w *testCluster) {
			w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
			w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard})
		},
		"deleted softly": func(w *testCluster) {
			w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
			w.do(&RestoreInstance{ID: "a", By: operator})
		},
	} {
		w := resized(t)
		w.do(&EndMove{ID: "a", By: operator, Revert: true})
		cut(w)
		if _, hold := w.instance("a").Desired(); !hold {
			t.Errorf("%s: the source may start the guest that still runs at the destination", name)
		}
		w.gone("a", "n2")
		if wanted, hold := w.instance("a").Desired(); hold || wanted != WantOn {
			t.Errorf("%s: wanted %s, hold %t when the destination is clear", name, wanted, hold)
		}
	}
}

// An instance without disks of its own is deleted softly while its guest is on its way, and restored at once. It may have arrived by then.
func TestDelete_SoftlyWhileItMigratesWaitsForTheDestination(t *testing.T) {
	w := haven(t)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
	w.do(&RestoreInstance{ID: "a", By: operator})
	if _, hold := w.instance("a").Desired(); !hold {
		t.Error("the source may start the guest that may run at the destination")
	}
	w.do(&SetNodeService{ID: "n2", Service: ServiceState{ForcedDown: true}})
	w.do(&RemoveNode{ID: "n2", Force: true})
	if _, hold := w.instance("a").Desired(); hold {
		t.Error("the source waits for a node that was removed")
	}
}

// The guest of a live migration may run at its destination before the state knows, and write there. Deleted softly it would come back without that, so it is not, whichever of its disks go with it. A node of
// an earlier build does not know that, and all have to do the same.
func TestDelete_SoftlyWhileItsDisksMigrateIsRefused(t *testing.T) {
	softly := &DeleteInstance{ID: "a", Reclaim: At(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))}
	for what, begin := range map[string]func(*testing.T) *testCluster{
		"its root disk": func(t *testing.T) *testCluster {
			w := newTestCluster(t)
			w.enrol("n2", "192.0.2.2")
			w.active("a")
			return w
		},
		"a volume that goes when it is deleted": func(t *testing.T) *testCluster {
			w := haven(t)
			w.has("v")
			w.do(&UpdateAttachment{Volume: "v", Instance: "a", DeleteOnTermination: true})
			return w
		},
	} {
		t.Run(what, func(t *testing.T) {
			w := begin(t)
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
			w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
			w.refuse(softly, Conflict, "its newest disks may be at its destination")
		})
	}
}

// While the destination copies, it tells how far it is. What the source says of the guest that is off there does not wipe that away.
func TestReport_LeavesTheNoteOfAnOperationAlone(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.says("a", PowerShutdown)
	w.advance("a", AdvanceOperation{Note: "copying disks: 40 %"})
	in := w.instance("a")
	r := InstanceReport{ID: "a", Generation: in.Generation, Epoch: in.Epoch, Power: PowerShutdown}
	if ReportChanges(in, r) {
		t.Error("the source would tell what is known")
	}
	w.says("a", PowerShutdown)
	if note := w.instance("a").Status.Note; note != "copying disks: 40 %" {
		t.Errorf("the note is %q", note)
	}
}

// The guest of a rescued instance powers itself off. It is no stopped instance, which could be resized with the wrong disk, and goes
// back to its own disk as ever. Deleted softly and restored, it is rescued again; rebuilt or evacuated, it is not.
func TestRescue_TheGuestPowersItselfOff(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&RescueInstance{ID: "a", By: operator})
	w.says("a", PowerRunning)
	w.says("a", PowerShutdown)
	w.is("off", "a", first, VMRescued, TaskNone, "")
	w.refuse(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate}, Conflict, "vm_state rescued")
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
	w.says("a", PowerShutdown)
	w.is("deleted softly", "a", first, VMSoftDeleted, TaskNone, "")
	w.do(&RestoreInstance{ID: "a", By: operator})
	w.says("a", PowerRunning)
	w.is("restored", "a", first, VMRescued, TaskNone, "")
	w.do(&ResetInstance{ID: "a", By: operator, State: VMError})
	w.do(&RebuildInstance{ID: "a", By: operator, Image: disk})
	w.says("a", PowerRunning)
	w.is("rebuilt", "a", first, VMActive, TaskNone, "")
}

// A client deletes an instance softly, and again, because the answer was lost. It can still be restored, unless the second time was for good.
func TestDelete_SoftlyTwiceIsTheSameAsOnce(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
	first := w.instance("a").Mode.Reclaim
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<51})
	if in := w.instance("a"); in.Wanted == WantDeleted || in.Status.VM != VMSoftDeleted || in.Mode.Reclaim != first {
		t.Fatalf("%s, wanted %s, reclaimed at %d instead of %d", in.Status.VM, in.Wanted, in.Mode.Reclaim, first)
	}
	w.do(&RestoreInstance{ID: "a", By: operator})
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
	w.do(&DeleteInstance{ID: "a"})
	if in := w.instance("a"); in.Wanted != WantDeleted {
		t.Errorf("wanted %s", in.Wanted)
	}
}

// What a user deletes by mistake may be restored, also when it had failed: its disks are there. One that never ran has nothing to come back to.
func TestDelete_SoftlyInError(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&ResetInstance{ID: "a", By: operator, State: VMError})
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
	w.says("a", PowerShutdown)
	w.is("deleted", "a", first, VMSoftDeleted, TaskNone, "")
	w.do(&RestoreInstance{ID: "a", By: operator})
	w.says("a", PowerRunning)
	w.is("restored", "a", first, VMActive, TaskNone, "")
	w.do(create("b", first))
	in := w.instance("b")
	w.do(&ReportInstances{Node: first, Reports: []InstanceReport{{ID: "b", Generation: in.Generation, Epoch: in.Epoch, Error: "no"}}})
	w.do(&DeleteInstance{ID: "b", Reclaim: w.now + 1<<50})
	if in := w.instance("b"); in.Wanted != WantDeleted {
		t.Errorf("one that never ran is %s, wanted %s", in.Status.VM, in.Wanted)
	}
}

// A user restores an instance at the moment at which the leader reclaims it. It stays.
func TestDelete_ReclaimIsTooLateAfterARestore(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1})
	w.do(&RestoreInstance{ID: "a", By: operator})
	w.refuse(&DeleteInstance{ID: "a", Due: true}, Stale, "not due to be reclaimed")
	w.says("a", PowerRunning)
	w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
	w.refuse(&DeleteInstance{ID: "a", Due: true}, Stale, "not due to be reclaimed")
	w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
	if at := w.instance("a").Mode.Reclaim; at != 0 {
		t.Errorf("an instance that is active again is reclaimed at %d", at)
	}
}

// An instance is deleted while it has disks of two epochs on its node, and while an earlier end is not removed yet. The room stays taken
// until all of that is gone.
func TestDelete_HoldsTheRoomOfEverythingThatIsLeft(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: larger()})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.says("a", PowerShutdown)
	before := w.s.View().Allocated(first)
	w.do(&DeleteInstance{ID: "a"})
	if after := w.s.View().Allocated(first); after != before {
		t.Errorf("copying: %v were taken, and %v are while it is deleted", before, after)
	}
	w = newTestCluster(t)
	w.active("a")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: larger()})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.says("a", PowerShutdown)
	w.advance("a", AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	before = w.s.View().Allocated(first)
	w.do(&EndMove{ID: "a", By: operator})
	w.do(&DeleteInstance{ID: "a"})
	if after := w.s.View().Allocated(first); after != before {
		t.Errorf("confirmed: %v were taken, and %v are while it is deleted", before, after)
	}
	w.gone("a", first)
	if r := w.s.View().Allocated(first); r != (Resources{}) {
		t.Errorf("%v is left behind", r)
	}
}

// An administrator puts a running instance in error. What its node goes on to report does not undo that; a reboot does.
func TestReset_ToErrorStandsUntilSomethingIsAsked(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&ResetInstance{ID: "a", By: operator, State: VMError})
	w.says("a", PowerRunning)
	w.is("reported", "a", first, VMError, TaskNone, "")
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard})
	w.says("a", PowerRunning)
	w.is("rebooted", "a", first, VMActive, TaskNone, "")
	w.do(&ResetInstance{ID: "a", By: operator, State: VMError})
	w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
	w.says("a", PowerRunning)
	w.is("reset to active", "a", first, VMActive, TaskNone, "")
}

// Two servers grow at the same time, and the quota has room for one of them. The second is refused although the first is not copied
// yet; when the first goes back, or shrinks and is confirmed, what it held is free again.
func TestResize_CountsTheLargerFlavorUntilItIsDecided(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.active("b")
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaCores: 5}}})
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: larger()})
	w.refuse(&BeginMove{ID: "b", By: operator, Operation: "o2", What: OpResize, Flavor: larger()}, OverQuota, "Quota exceeded for cores")
	w.do(&PlaceMove{ID: "a", Operation: "o1"})
	if u := w.s.View().Usage(home); u.VCPUs != 4 {
		t.Fatalf("%d vCPUs are charged when nothing moves", u.VCPUs)
	}
	w.do(&BeginMove{ID: "b", By: operator, Operation: "o2", What: OpResize, Flavor: larger()})
	w.do(&PlaceMove{ID: "b", Operation: "o2", Node: "n2"})
	w.says("b", PowerShutdown)
	w.advance("b", AdvanceOperation{Done: true})
	w.says("b", PowerRunning)
	w.do(&EndMove{ID: "b", By: operator})
	w.gone("b", first)
	small := someFlavor()
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o3", What: OpResize, Flavor: tinier()})
	w.do(&PlaceMove{ID: "a", Operation: "o3", Node: "n2"})
	w.says("a", PowerShutdown)
	w.advance("a", AdvanceOperation{Done: true})
	if u := w.s.View().Usage(home); u.VCPUs != 3+small.VCPUs {
		t.Fatalf("%d vCPUs are charged while it may go back to what it had", u.VCPUs)
	}
	w.says("a", PowerRunning)
	w.do(&EndMove{ID: "a", By: operator})
	if u := w.s.View().Usage(home); u.VCPUs != 3+tinier().VCPUs {
		t.Fatalf("%d vCPUs are charged in the end", u.VCPUs)
	}
}

func tinier() *Flavor {
	f := someFlavor()
	f.ID, f.Name, f.VCPUs = "3", "tiny", 1
	return &f
}

// What a guest was to be stopped for ends before it has stopped. It goes on, and is not started anew; only one whose disks were being
// read already had stopped, and is.
func TestMove_CutShortBeforeTheGuestStoppedDoesNotRestartIt(t *testing.T) {
	for name, begin := range map[string]func(*testCluster){
		"resize": func(w *testCluster) {
			w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: larger()})
			w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		},
		"shelve": func(w *testCluster) {
			w.do(&BeginCapture{ID: "a", By: operator, Operation: "o1", What: OpShelve, Image: anImage("i1", nil)})
		},
	} {
		w := newTestCluster(t)
		w.enrol("n2", "192.0.2.2")
		boot := w.active("a").Boot
		begin(w)
		w.is(name, "a", first, VMActive, w.instance("a").Status.Task, StepStopping)
		w.advance("a", AdvanceOperation{Error: "the power button is broken"})
		if in := w.is(name+" ended", "a", first, VMActive, TaskPoweringOn, ""); in.Boot != boot {
			t.Errorf("%s: it is started anew, boot %d after %d", name, in.Boot, boot)
		}
		w.says("a", PowerRunning)
		w.is(name+" forgotten", "a", first, VMActive, TaskNone, "")
	}
}

// The image that a server was to be rescued with does not boot. Its user gets the server back with its own disk by a hard reboot, or switches it off, as in Nova.
func TestRescueInstance_AFailedOneIsLeftByAHardReboot(t *testing.T) {
	for _, c := range []struct {
		way   SetPower
		power PowerState
		vm    VMState
	}{
		{SetPower{Wanted: WantOn, Reboot: RebootHard}, PowerRunning, VMActive},
		{SetPower{Wanted: WantOff}, PowerShutdown, VMStopped},
	} {
		w := newTestCluster(t)
		w.active("a")
		w.do(&RescueInstance{ID: "a"})
		w.reports("a", func(r *InstanceReport) { r.Power, r.Error = PowerShutdown, "no such kernel" })
		w.wantState("a", VMError, TaskNone, PowerShutdown)
		w.refuse(&RescueInstance{ID: "a", End: true}, Conflict, "while it is in vm_state error")
		c.way.ID, c.way.Request, c.way.User, c.way.Project = "a", "req-2", root, home
		w.do(&c.way)
		w.reports("a", power(c.power))
		if in := w.wantState("a", c.vm, TaskNone, c.power); len(in.Needs()) != len(in.Images) {
			t.Errorf("it still boots from %+v", in.Needs())
		}
	}
}
