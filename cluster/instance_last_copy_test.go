package cluster

import (
	"fmt"
	"slices"
	"testing"
)

// unannounced returns an error if an op gave up a current replica against the declaration of its
// guards. The fixtures call it after every op.
func unannounced(before, after *View, op Op) error {
	converts := !before.AllKnow(commandSet18) && tablesOf(before).formerLossMarks.Len() > 0 // It gives up copies of lost files.
	if guardsOf(op).copies.exempt != "" || converts {
		return nil
	}
	for _, id := range outdatedReplicas(before, after) {
		if !slices.ContainsFunc(before.LastCopyRisks(op), func(r LastCopyRisk) bool { return r.Instance == id }) {
			return fmt.Errorf("%s outdated the replica of %s without the last-copy check: declare it with outdatesReplica", op.Kind(), id)
		}
	}
	return nil
}

// outdatedReplicas returns the instances that stayed on their nodes and lost their current replicas.
func outdatedReplicas(before, after *View) (ids []InstanceID) {
	for was := range before.Instances() {
		if in, ok := after.Instance(was.ID); ok && in.Node == was.Node && was.CurrentReplica() != nil && in.CurrentReplica() == nil {
			ids = append(ids, in.ID)
		}
	}
	return ids
}

// What saves a server from its dead host, or leaves its copy alone, must not need that host's answer.
func TestAtStake_OnlyWhatGivesACurrentReplicaUp(t *testing.T) {
	w := twins(t)
	suspend := &SetPower{ID: "a", Action: "suspend"}
	if _, is := w.s.View().LastCopyRisk(suspend); is {
		t.Error("there is no replica, and it is at stake")
	}
	w.mirrored("n2")
	for op, want := range map[Op]bool{
		suspend: true, &BeginMove{ID: "a", What: OpMigrate}: true, w.retire(): true,
		&BeginMove{ID: "a", What: OpEvacuate}: false, &SetPower{ID: "a", Wanted: WantOff}: false, &DeleteInstance{ID: "a"}: false,
	} {
		if _, got := w.s.View().LastCopyRisk(op); got != want {
			t.Errorf("%s %+v: at stake %v", op.Kind(), op, got)
		}
	}
	w.do(suspend)
}

// The end of a move removes the disks at one of its ends, and relies on the other.
func TestAtStake_OfAMoveIsTheEndThatStays(t *testing.T) {
	w := places(t)
	w.goes(OpMigrate)
	w.steps(AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	w.do(&LoseNode{Node: "n2"})
	for revert, keeper := range map[bool]NodeID{true: first, false: "n2"} {
		if stake, _ := w.s.View().LastCopyRisk(&EndMove{ID: "a", Revert: revert}); stake.Keeper != keeper || stake.Dead != (keeper == "n2") {
			t.Errorf("revert %v: %+v", revert, stake)
		}
	}
}

// Each command that declares outdatesReplica is applied to a server with a current replica, and
// must ask for the answer of its host. The fixture fails any other command that outdates one.
func TestLastCopyRisks_CoverEveryCommandThatOutdatesAReplica(t *testing.T) {
	ready := func() *testCluster {
		w := shelves(t)
		w.do(&PutVolumeGroupType{Type: VolumeGroupType{ID: "gt", Name: "gt"}})
		w.group("g", "gt", "v", "w")
		w.takeSnapshot("old", "v")
		w.do(someVolume("free"))
		w.mirrored("n2")
		w.sizedPool("ssd", 50, "", first, "n3")
		w.draining("n2", true)
		return w
	}
	larger, clone := someFlavor(), someVolume("clone")
	larger.ID, larger.DiskGiB = "2", 9
	clone.Volume.SizeGiB, clone.Volume.Source = 4, &VolumeSource{Volume: "v"}
	tried := map[Kind]bool{}
	for _, op := range []Op{
		&BeginLiveResize{ID: "a", By: operator, Flavor: larger},
		&Rebalance{Move: RebalanceMove{Kind: MoveReplica, ID: "a", From: "n2", To: "n3"}},
		&Rebalance{Move: RebalanceMove{Kind: MoveServer, ID: "a", From: first, To: "n3"}, Operation: "o"},
		&SetPower{ID: "a", Action: actionSuspend},
		&BeginMove{ID: "a", By: operator, Operation: "o", What: OpMigrate},
		&BeginCapture{ID: "a", By: operator, Operation: "o", What: OpShelve, Image: anImage("i", nil)},
		&RebuildInstance{ID: "a", By: operator, Image: disk},
		ready().placeThird("n3"), ready().retire(), attach("free", "a"), clone, groupSnapshot("gs", "g", 2), captureVolumes("a", "i", OpSnapshot),
		&ScheduleVolume{Volume: clone.Volume},
		&CreateTemplate{ID: "a", By: operator, Operation: "o", Image: anImage("i", nil)},
		&CreateVolumeGroup{Group: VolumeGroup{ID: "g2", Project: home, User: root, SourceGroup: "g"}, Volumes: []VolumeID{"v2", "w2"}},
		&DetachVolume{Volume: "v", Instance: "a"},
		&ExtendVolume{ID: "w", SizeGiB: 2, InUse: true},
		&UpdateVolume{ID: "v", Status: VolumeError},
		&UploadVolume{ID: "v", Force: true, Image: Image{ID: "i", Owner: home, Name: "i", Status: ImageQueued, Visibility: Private, Format: ImageFormat{Disk: "raw", Container: "bare"}}},
		&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}},
		&UpdateVolumeSnapshot{ID: "old", Status: SnapshotError},
		&MoveDisks{ID: "m", Instance: "a", Pool: "ssd"}, &MoveDisks{ID: "m", Disks: []string{"v"}, Pool: "ssd"},
	} {
		w := ready()
		if risks := w.s.View().LastCopyRisks(op); !slices.Equal(risks, []LastCopyRisk{{Instance: "a", Keeper: first}}) {
			t.Errorf("%s has the risks %+v", op.Kind(), risks)
		}
		// Only a server that boots from a volume can have CaptureVolumes. A template needs this one stopped.
		// The fixture's replica is of an earlier release, and can have no third copy.
		if err := w.apply(Command{Op: op}).Err; err != nil && op.Kind() != new(CaptureVolumes).Kind() && op.Kind() != new(PlaceThird).Kind() && op.Kind() != new(CreateTemplate).Kind() {
			t.Errorf("%s is refused: %v", op.Kind(), err)
		}
		tried[op.Kind()] = true
	}
	for _, k := range kinds() {
		if guardsOf(schema.commands[k].newOp()).copies.outdated != nil && !tried[k] {
			t.Errorf("%s outdates a replica: add an example to this test", k)
		}
	}
}

// Few tests of other features have replicas. Each command in the last release's logs and in that of
// busyTown is therefore applied once more, after every server was given a current replica.
func TestLastCopyRisks_NoOtherCommandOutdatesAReplica(t *testing.T) {
	var busy []recordedEntry
	for i, c := range busyTown(t).log {
		busy = append(busy, recordedEntry{Index: uint64(i + 1), Entry: must(EncodeEntry([]Command{c}))})
	}
	outdating := map[Kind]bool{}
	for _, log := range append(recordedLogs(t, releasedCommands), busy) {
		s := newState()
		for _, e := range log {
			if commands := must(DecodeEntry(e.Entry)); len(commands) == 1 && s.t.instances.Len() > 0 {
				twin := withReplicas(s)
				before := twin.View()
				must(twin.Apply(e.Index, commands))
				if err := unannounced(before, twin.View(), commands[0].Op); err != nil {
					t.Error(err)
				}
				if len(outdatedReplicas(before, twin.View())) > 0 {
					outdating[commands[0].Op.Kind()] = true
				}
			}
			must(s.Apply(e.Index, must(DecodeEntry(e.Entry))))
		}
	}
	if len(outdating) < 10 {
		t.Errorf("only these commands outdated a replica: %v", outdating)
	}
}

// withReplicas returns a copy of a state in which each idle server has a current replica.
func withReplicas(s *state) *state {
	twin := newState()
	twin.t = *tablesOf(s.View())
	for _, freeze := range schema.freeze {
		freeze(&twin.t)
	}
	spare := someNode("spare", "192.0.2.250")
	twin.t.nodes.Set(spare.ID, &spare)
	for _, old := range collect(values(&twin.t.instances)) {
		if old.Node == "" || old.Replica != nil || old.Op != nil || old.Status.Task != TaskNone || twin.t.uncopiedVolume(old) != "" {
			continue
		}
		if old.IsStandby() || old.RunsFromBackup() { // These can have no replica.
			continue
		}
		in, instances := old.Clone(), instanceState{twin}
		in.Spec.Metadata = map[string]string{KeyReplicas: twoReplicas}
		in.Replica = &Replica{Node: spare.ID, Epoch: in.newEpoch(), Of: in.Epoch, DiskGiB: in.Resources().DiskGiB,
			State: ReplicaCurrent, Whole: true, Round: 1, Volumes: instances.placeCopies(in)}
		instances.putInstance(in)
	}
	return twin
}
