package cluster

import "testing"

// replicatedPair returns a cluster whose protected instance has two volumes and a current replica on n2.
func replicatedPair(t *testing.T) *testCluster {
	w := shelves(t)
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.replicaIs(ReplicaCurrent)
	w.guardA()
	return w
}

// keepsReplica fails unless the instance has a current replica on the node.
func (w *testCluster) keepsReplica(when string, node NodeID) {
	w.t.Helper()
	if in := w.instance("a"); in.CurrentReplica() == nil || in.Replica.Node != node || !w.s.View().Mirrors(in) {
		w.t.Fatalf("%s, the replica is %+v", when, in.Replica)
	}
}

// swapsCold takes a move that waits for its placement to the start at the replica's node.
func (w *testCluster) swapsCold() {
	w.t.Helper()
	in := w.instance("a")
	from, to := in.Node, in.Replica.Node
	w.do(&PlaceMove{ID: "a", Operation: in.Op.ID, Node: to})
	w.says("a", PowerShutdown)
	w.advance("a", AdvanceOperation{Done: true, Equal: true})
	w.keepsReplica("before the arrival", to)
	w.advance("a", AdvanceOperation{Done: true})
	w.keepsReplica("after the arrival", from)
	w.gone("a", from)
}

func withMoreMemory(in *Instance) *Flavor {
	f := in.Spec.Flavor.Clone()
	f.ID, f.MemoryMiB = "more-memory", 2*f.MemoryMiB
	return f
}

func TestResize_InPlaceKeepsTheReplicaThroughItsRevert(t *testing.T) {
	w := replicatedPair(t)
	before, allocated := w.instance("a"), w.s.View().Allocated(first)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: withMoreMemory(before)})
	for _, step := range []func(){
		func() { w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first}) },
		func() { w.says("a", PowerShutdown) },
		func() { w.says("a", PowerRunning) },
		func() {
			if in := w.is("resized", "a", first, VMResized, "", StepWaiting); in.Spec.Flavor.ID != "more-memory" {
				t.Errorf("it has the flavor %s", in.Spec.Flavor.ID)
			}
			w.do(&EndMove{ID: "a", By: operator, Revert: true})
		},
		func() { w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first}) },
		func() { w.says("a", PowerShutdown) },
		func() { w.says("a", PowerRunning) },
	} {
		step()
		w.keepsReplica("during the resize", "n2")
	}
	in := w.is("reverted", "a", first, VMActive, "", "")
	if now := w.s.View().Allocated(first); in.Spec.Flavor.ID != before.Spec.Flavor.ID || in.DiskEpoch() != before.DiskEpoch() || !in.Protected() || now != allocated {
		t.Errorf("it has the flavor %s and the disks of epoch %d, and takes %+v", in.Spec.Flavor.ID, in.DiskEpoch(), now)
	}
}

func TestResize_TheReplicaFollowsANewSwapDisk(t *testing.T) {
	w := replicatedPair(t)
	before := w.instance("a")
	flavor := withMoreMemory(before)
	flavor.SwapMiB += 64
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: flavor})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.says("a", PowerShutdown)
	in := w.instance("a")
	if r := in.Replica; r.Epoch != before.Replica.Epoch || r.State != ReplicaBuilding || !w.s.View().ReplicaAwaitsGrowth(in) {
		t.Fatalf("before the start, the replica is %+v", r)
	}
	w.says("a", PowerRunning)
	if in := w.instance("a"); in.ChangesOwnDisks() || w.s.View().ReplicaAwaitsGrowth(in) || in.Replica.DiskGiB != in.Resources().DiskGiB {
		t.Errorf("after the start, the replica is %+v", in.Replica)
	}
}

func TestResize_ASizeThatCannotBeBuiltIsTakenBack(t *testing.T) {
	w := replicatedPair(t)
	before := w.instance("a")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: withMoreMemory(before)})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.says("a", PowerShutdown)
	in := w.instance("a")
	w.do(&ReportInstances{Node: first, Reports: []InstanceReport{{ID: "a", Generation: in.Generation, Epoch: in.Epoch, Error: "too large"}}})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.says("a", PowerRunning)
	if in := w.is("back", "a", first, VMActive, "", ""); in.Spec.Flavor.ID != before.Spec.Flavor.ID {
		t.Errorf("it has the flavor %s", in.Spec.Flavor.ID)
	}
}

func TestResize_ARevertKeepsARootDiskThatHasGrown(t *testing.T) {
	w := replicatedPair(t)
	was, f := w.instance("a").Spec.Flavor, withMoreMemory(w.instance("a"))
	f.DiskGiB++
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: f})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.says("a", PowerShutdown)
	if in := w.instance("a"); !in.GrowsRootDisk() || !in.Replica.Growing || in.Replica.DiskGiB != f.DiskGiB {
		t.Fatalf("the replica does not grow with the disk: %+v", in.Replica)
	}
	w.says("a", PowerRunning)
	w.do(&EndMove{ID: "a", By: operator, Revert: true})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.says("a", PowerShutdown)
	w.says("a", PowerRunning)
	if got := w.is("reverted", "a", first, VMActive, "", "").Spec.Flavor; got.MemoryMiB != was.MemoryMiB || got.DiskGiB != f.DiskGiB {
		t.Errorf("it has the flavor %+v", got)
	}
}

func TestMigration_ARevertSwapsBack(t *testing.T) {
	w := replicatedPair(t)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
	w.swapsCold()
	w.says("a", PowerRunning)
	w.is("arrived", "a", "n2", VMResized, "", StepWaiting)
	w.draining(first, true)
	w.do(&EndMove{ID: "a", By: operator, Revert: true})
	w.swapsCold()
	w.says("a", PowerRunning)
	w.is("reverted", "a", first, VMActive, "", "")
	for m := range values(&tablesOf(w.s.View()).migrations) {
		if m.From != first || m.To != "n2" || m.Status != MigrationReverted {
			t.Errorf("the record of the migration is %+v", m)
		}
	}
}

func TestMigration_AFailoverConfirmsIt(t *testing.T) {
	w := replicatedPair(t)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
	w.swapsCold()
	w.says("a", PowerRunning)
	w.guardA()
	w.do(&LoseNode{Node: "n2", Term: "t1"})
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: first})
	w.says("a", PowerRunning)
	w.is("failed over", "a", first, VMActive, "", "")
	w.refuse(&EndMove{ID: "a", By: operator, Revert: true}, Conflict, "")
}

func TestMigration_AGuestThatCannotStartGoesBack(t *testing.T) {
	w := replicatedPair(t)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpMigrate})
	w.swapsCold()
	in := w.instance("a")
	w.do(&ReportInstances{Node: "n2", Reports: []InstanceReport{{ID: "a", Generation: in.Generation, Epoch: in.Epoch, Error: "no such CPU"}}})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: first})
	w.is("without a report from the destination", "a", "n2", VMActive, TaskResizeRevert, StepSyncing)
	w.advance("a", AdvanceOperation{Done: true})
	w.advance("a", AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	w.is("back", "a", first, VMActive, "", "")
	if why := w.s.View().lastAction("a").Message; why == "" {
		t.Error("the migration counts as a success")
	}
}

// Disks that may differ from the replica are not trusted, and a replica is built while the move waits.
func TestMigration_AnUncleanStopBuildsAReplicaBeforeTheConfirmation(t *testing.T) {
	w := swapping(t, OpMigrate)
	w.says("a", PowerShutdown)
	w.advance("a", AdvanceOperation{Done: true})
	w.advance("a", AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	in, v := w.is("arrived", "a", "n2", VMResized, "", StepWaiting), w.s.View()
	if in.CurrentReplica() != nil || !v.MayPlaceReplica(in) || !v.KeepsOldCopy("a", first) {
		t.Errorf("the replica is %+v, and a new one waits because %q", in.Replica, v.Uncopied(in))
	}
}

func TestAttach_TheGuestWaitsForTheVolumesCopy(t *testing.T) {
	for _, hostDies := range []bool{false, true} {
		w := replicatedPair(t)
		w.has("x")
		w.followed()
		w.do(&DetachVolume{Volume: "x", Instance: "a"})
		w.guestSays("x", "a", func(r *AttachmentReport) { r.Detached = true })
		w.followed()
		w.clear("n2")
		w.do(attach("x", "a"))
		volume := func() *Volume { v, _ := w.s.View().Volume("x"); return v }
		if v := volume(); !v.AwaitsCopy() || v.File.Copy.Next.Node != "n2" || w.s.View().Stays(w.instance("a")) != "" {
			t.Fatalf("the volume is %+v, and the server stays because %q", v, w.s.View().Stays(w.instance("a")))
		}
		w.do(w.doubled("x")) // Its report may come after the host has died.
		if hostDies {
			w.do(&LoseNode{Node: first, Term: "t1"})
			w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
			if v := volume(); len(v.Attachments) > 0 || w.instance("a").Node != "n2" {
				t.Errorf("after the failover, the volume is %+v", v)
			}
			continue
		}
		w.guestSays("x", "a", func(r *AttachmentReport) { r.Joins = true })
		w.guestSays("x", "a", func(r *AttachmentReport) { r.Attached = true })
		if c, _ := w.instance("a").Replica.Copy("x"); !c.Copied || volume().Status != VolumeAttaching {
			t.Fatalf("the replica has %+v, and the volume is %s", c, volume().Status)
		}
		w.followed()
		if v := volume(); v.Status != VolumeInUse || v.File.Copy.Node != "" {
			t.Errorf("the volume is %+v", v)
		}
	}
}

// followed reports the replica as current after a change of its volumes.
func (w *testCluster) followed() {
	w.t.Helper()
	in := w.instance("a")
	r := in.Replica
	w.do(&ReportReplica{Node: in.Node, ID: "a", Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, Changes: r.Changes, State: ReplicaCurrent})
}

// The replica takes its new file only if both nodes have proved their part.
func TestMoveDisks_TheReplicaFollows(t *testing.T) {
	for name, c := range map[string]struct{ ready, inSync bool }{"both": {true, true}, "no copy": {false, true}, "not in sync": {true, false}} {
		t.Run(name, func(t *testing.T) {
			w := withDisksToMove(t, map[string]string{KeyReplicas: "2"})
			w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
			w.replicaIs(ReplicaCurrent)
			id := w.do(w.toPool("ssd", RootDiskID)).IDs[0]
			w.keepsReplica("during the copy", "n2")
			w.do(&ReportReplicaMove{ID: id, Node: "n2"})
			w.refuse(&ReportReplicaMove{ID: id, Node: "n2"}, Stale, "") // A second daemon must not continue.
			if c.ready {
				w.do(&ReportReplicaMove{ID: id, Node: "n2", Ready: true})
			}
			w.do(diskMoveReport(id, DiskMoveSwitching))
			w.do(&ReportDiskMove{ID: id, Node: first, State: DiskMoveDone, InSync: c.inSync})
			m, r := w.wantDiskMove(id, DiskMoveCleaning), w.instance("a").Replica
			if !c.ready || !c.inSync {
				if r.State != ReplicaStale {
					t.Errorf("the replica is %+v", r)
				}
				return
			}
			w.followed()
			if file, _ := r.Copy(m.Volume); file.Backend() != m.Backend() || w.s.View().Stays(w.instance("a")) != "" {
				t.Errorf("the replica is %+v", r)
			}
		})
	}
}

// The destination of a live swap dies. The server restarts on its source only if the guest cannot have run there.
func TestLiveMigration_ADeadDestinationEndsItUntilTheGuestResumes(t *testing.T) {
	resume := &AdvanceOperation{Node: "n2", ID: "a", Operation: "o1", Step: StepMigrating, Resumed: true}
	for _, resumed := range []bool{false, true} {
		w := replicatedPair(t)
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		before := w.instance("a")
		if resumed {
			w.do(resume)
		}
		if lapse := w.instance("a").Lapse; (lapse.Since != 0) != resumed {
			t.Errorf("resumed: %v; the lapse is %+v", resumed, lapse)
		}
		w.do(&LoseNode{Node: "n2", Term: "t1"})
		in := w.instance("a")
		if (in.Op != nil) != resumed || in.Boot != before.Boot {
			t.Fatalf("resumed: %v; the operation is %+v in boot %d", resumed, in.Op, in.Boot)
		}
		if !resumed {
			w.is("kept", "a", first, VMActive, TaskPoweringOn, "")
			w.keepsReplica("after the destination's death", "n2")
			w.refuse(resume, Stale, "no longer migrating")
		}
	}
}
