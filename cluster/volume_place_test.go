package cluster

import (
	"slices"
	"testing"
)

// free makes a volume whose file is on the first node, with nothing that has it. The instance a is there.
func (w *testCluster) free(id string) {
	w.t.Helper()
	w.do(someVolume(id))
	w.do(attach(id, "a"))
	w.made(id)
	w.do(&DetachVolume{Volume: VolumeID(id), Instance: "a"})
	w.guestSays(id, "a", func(r *AttachmentReport) { r.Detached = true })
}

// came says as the node that a volume's file is being brought to that it has the whole.
func (w *testCluster) came(id string) {
	w.t.Helper()
	v := w.volume(id)
	if !w.s.View().VolumeMayCome(v) {
		w.t.Fatalf("the file of volume %s may not be copied: %+v", id, v.File)
	}
	w.do(&ReportVolumes{Node: v.File.Next.Node, Volumes: []VolumeReport{{ID: v.ID, Generation: v.Generation, Came: v.File.Next.Place}}})
}

// left are the directories that a node may remove.
func (w *testCluster) left(node NodeID) (all []string) {
	for r := range w.s.View().OrphanedFiles(node) {
		all = append(all, r.Folder())
	}
	return all
}

// clear says as a node that it has removed what it may.
func (w *testCluster) clear(node NodeID) {
	w.t.Helper()
	o := &ReportVolumes{Node: node}
	for r := range w.s.View().OrphanedFiles(node) {
		o.Cleared = append(o.Cleared, ClearedPlace{r.Volume, r.Place})
	}
	w.do(o)
}

func (w *testCluster) at(id string, node NodeID, next NodeID) {
	w.t.Helper()
	if v := w.volume(id); v.File.Node != node || v.File.Next.Node != next {
		w.t.Fatalf("volume %s is on %q, on its way to %q (%s); want %q and %q", id, v.File.Node, v.File.Next.Node, v.Fault, node, next)
	}
}

// places are two nodes with an instance each, a on the first one and b on n2, and a free volume v beside a.
func places(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(create("b", "n2"))
	w.says("b", PowerRunning)
	w.free("v")
	return w
}

// A free volume is attached to an instance on another node. It is attaching until its file has come, and what is left on the first node takes room
// there until that node has removed it, however long it was away.
func TestAttachVolume_ALocalOneComesToItsInstance(t *testing.T) {
	w := places(t)
	w.do(attach("v", "b"))
	w.status("v", VolumeAttaching)
	w.at("v", first, "n2")
	if here, there := w.s.View().Allocated(first).DiskGiB, w.s.View().Allocated("n2").DiskGiB; here != 6 || there != 6 {
		t.Errorf("%d and %d GiB are taken", here, there)
	}
	before := w.instance("b").Generation
	w.came("v")
	w.at("v", "n2", "")
	if w.instance("b").Generation == before {
		t.Error("the instance's node is not told")
	}
	w.guestSays("v", "b", func(r *AttachmentReport) { r.Attached = true })
	w.status("v", VolumeInUse)
	if got := w.left(first); !slices.Equal(got, []string{"v"}) {
		t.Errorf("the first node may remove %q", got)
	}
	w.clear(first)
	if got := w.s.View().Allocated(first).DiskGiB; got != 5 {
		t.Errorf("%d GiB are still taken", got)
	}
}

// The user thinks better of it while the file is on its way: it stays, and the part that was copied goes. Brought again it has another place, and
// what was said of the first copy counts for nothing.
func TestDetachVolume_WhileItsFileIsOnItsWay(t *testing.T) {
	w := places(t)
	w.do(attach("v", "b"))
	late := &ReportVolumes{Node: "n2", Volumes: []VolumeReport{{ID: "v", Came: w.volume("v").File.Next.Place}}}
	w.do(&DetachVolume{Volume: "v", Instance: "b"})
	w.guestSays("v", "b", func(r *AttachmentReport) { r.Detached = true })
	w.at("v", first, "")
	if got := w.left("n2"); !slices.Equal(got, []string{"v-1"}) {
		t.Fatalf("n2 may remove %q", got)
	}
	w.do(attach("v", "b"))
	w.do(late)
	w.at("v", first, "n2")
	if w.s.View().VolumeMayCome(w.volume("v")) {
		t.Error("it is copied beside what is left of the first attempt")
	}
	w.clear("n2")
	w.came("v")
	w.at("v", "n2", "")
}

// The node cannot take the file. The instance does without, and says why.
func TestAttachVolume_AFileThatDoesNotComeIsNotAttached(t *testing.T) {
	w := places(t)
	w.do(attach("v", "b"))
	v := w.volume("v")
	w.do(&ReportVolumes{Node: "n2", Volumes: []VolumeReport{{ID: "v", Generation: v.Generation, Error: "the disk is broken"}}})
	w.at("v", first, "")
	if v := w.status("v", VolumeAvailable); v.Fault != "the disk is broken" || len(v.Attachments) != 0 {
		t.Errorf("%+v", v)
	}
}

// goes begins to move a, which has the volume v, and lets its node power it off.
func (w *testCluster) goes(what OperationKind) {
	w.t.Helper()
	w.do(attach("v", "a"))
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: what})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.at("v", first, "n2")
	if what != OpLive {
		w.says("a", PowerShutdown)
	}
	if w.s.View().VolumeMayCome(w.volume("v")) {
		w.t.Error("its file is copied beside the move")
	}
}

func (w *testCluster) steps(o AdvanceOperation) {
	w.t.Helper()
	in := w.instance("a")
	o.ID, o.Operation, o.Step, o.Node = in.ID, in.Op.ID, in.Op.Step, in.Executor()
	w.do(&o)
}

// The destination of a cold migration dies before the user has decided. To reset the server's state would throw away its disks at the source, which may be the last. The way back is to revert.
func TestResetInstance_KeepsTheDisksAtTheSourceOfAMove(t *testing.T) {
	w := places(t)
	w.goes(OpMigrate)
	w.steps(AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	w.do(&LoseNode{Node: "n2"})
	w.refuse(&ResetInstance{ID: "a", State: VMError}, Conflict, "revert the move")
	if left := w.left(first); len(left) != 0 {
		t.Errorf("%v may be removed", left)
	}
	w.do(&EndMove{ID: "a", Revert: true})
	w.at("v", first, "")
}

// An instance is migrated cold with its volume, and back. Where it came from the room stays taken until that is decided, so that it can come back;
// then the file is brought back, since the guest wrote to it meanwhile, and not before the other node has cleared the guest away.
func TestMove_ALocalVolumeGoesAlongAndComesBack(t *testing.T) {
	w := places(t)
	w.goes(OpMigrate)
	w.steps(AdvanceOperation{Done: true})
	w.at("v", "n2", "")
	w.says("a", PowerRunning)
	if got := w.left(first); got != nil {
		t.Fatalf("%q may be removed before the move is confirmed", got)
	}
	room := w.s.View().Allocated(first)
	w.do(&EndMove{ID: "a", By: operator, Revert: true})
	w.at("v", "n2", first)
	if got := w.s.View().Allocated(first); got != room {
		t.Errorf("%v are taken, were %v", got, room)
	}
	w.clear(first)
	if w.s.View().VolumeMayCome(w.volume("v")) {
		t.Error("it is copied while its guest may run")
	}
	grave, _ := w.s.View().Tombstone("n2", "a")
	w.do(&ReportInstances{Node: "n2", Reports: []InstanceReport{{ID: "a", Epoch: grave.Epoch, Gone: true}}})
	w.came("v")
	w.at("v", first, "")
	w.says("a", PowerRunning)
	w.is("back", "a", first, VMActive, TaskNone, "")
	if got := w.left("n2"); !slices.Equal(got, []string{"v-1"}) {
		t.Errorf("n2 may remove %q", got)
	}
}

// The destination of a cold move is lost before the move was confirmed: removed, or given up while the guest was on its way up there. The instance is what it
// was before, and so is its volume. A file that was taken from its node for good is not there any more.
func TestMove_AVolumeIsWhatItWasWhenItsDestinationIsLost(t *testing.T) {
	for _, step := range []OperationStep{StepFinishing, StepWaiting} {
		w := places(t)
		w.goes(OpMigrate)
		w.steps(AdvanceOperation{Done: true})
		if step == StepWaiting {
			w.says("a", PowerRunning)
		}
		w.at("v", "n2", "")
		w.do(&RemoveNode{ID: "n2", Force: true})
		w.at("v", first, "")
		if v := w.volume("v"); v.File.Place != 0 || v.Status != VolumeInUse || w.left(first) != nil {
			t.Errorf("%s: %s at %+v; %q may be removed", step, v.Status, v.File, w.left(first))
		}
	}
	w := places(t)
	w.goes(OpMigrate)
	w.steps(AdvanceOperation{Done: true})
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o2", What: OpEvacuate})
	w.at("v", first, "")
	if got := w.left("n2"); !slices.Equal(got, []string{"v-1"}) {
		t.Errorf("n2 may remove %q", got)
	}
}

// A live migration takes the volume along in the entry that says that the guest has arrived. One that fails leaves it where it was.
func TestMove_ALiveGuestHasItsVolumeWhereItIs(t *testing.T) {
	for _, arrives := range []bool{true, false} {
		w := places(t)
		w.goes(OpLive)
		if arrives {
			w.steps(AdvanceOperation{Done: true})
			w.at("v", "n2", "")
		} else {
			w.steps(AdvanceOperation{Error: "it did not fit"})
			w.at("v", first, "")
		}
		if here, there := w.left(first), w.left("n2"); arrives != (here != nil) || arrives == (there != nil) {
			t.Errorf("arrives: %t; left: %q and %q", arrives, here, there)
		}
	}
}

// The source of a live migration dies and is removed while the guest is on its way. It has arrived with its volume, or both are lost.
func TestMove_AVolumeWhoseSourceIsGoneIsWhereTheGuestIs(t *testing.T) {
	for _, arrives := range []bool{true, false} {
		w := places(t)
		w.goes(OpLive)
		w.do(&RemoveNode{ID: first, Force: true})
		w.steps(AdvanceOperation{Done: arrives, Error: map[bool]string{false: "no guest has arrived"}[arrives]})
		if arrives {
			w.at("v", "n2", "")
		} else if v := w.status("v", VolumeError); v.File.Node != "" || !slices.Equal(w.left("n2"), []string{"v-1"}) {
			t.Errorf("it is at %+v; n2 may remove %q", v.File, w.left("n2"))
		}
	}
}

// What several instances have stays where they are, and so does what a dead node has. A copy or a growth under way is waited for.
func TestMove_WhatCannotGoStays(t *testing.T) {
	w := places(t)
	many := someVolume("m")
	many.Volume.Type = "local-multiattach"
	w.do(many)
	w.do(create("c", first))
	w.says("c", PowerRunning)
	w.do(attach("m", "a"))
	w.made("m")
	w.do(attach("m", "c"))
	w.refuse(attach("m", "b"), Conflict, "attached to several instances")
	w.do(&BeginMove{ID: "c", By: operator, Operation: "o2", What: OpMigrate})
	w.refuse(&PlaceMove{ID: "c", Operation: "o2", Node: "n2"}, Conflict, "attached to several instances")

	w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Project: home, User: root, Volume: "v"}})
	w.refuse(&MoveVolume{ID: "v", Node: "n2"}, Invalid, "not being copied")
	w.do(&ReportVolumes{Node: first, Snapshots: []SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.at("v", first, "n2")
	w.do(attach("v", "a"))
	w.at("v", first, "")
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(&SetNodeService{ID: first, Service: ServiceState{ForcedDown: true}})
	w.refuse(attach("v", "b"), Conflict, "which is dead")
}

// A volume is made larger while its file is brought to another node. Both hold that much room for it, so both have to have it.
func TestExtendVolume_FitsWhereItGoes(t *testing.T) {
	w := places(t)
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.fill("n2", 10)
	w.refuse(&ExtendVolume{ID: "v", SizeGiB: 12}, NoRoom, "node n2")
	w.do(&ExtendVolume{ID: "v", SizeGiB: 11})
}

// An instance comes back from a node that is removed, and a volume with it that was made larger there. Its old file is as large as it was. Without the room to
// make that larger, too, the volume stays so.
func TestMove_AVolumeComesBackAsLargeAsThereIsRoom(t *testing.T) {
	for room, want := range map[int64]int64{10: 1, 11: 12} {
		w := places(t)
		w.goes(OpMigrate)
		w.steps(AdvanceOperation{Done: true})
		w.says("a", PowerRunning)
		w.fill(first, room)
		w.do(&ExtendVolume{ID: "v", SizeGiB: 12, InUse: true})
		w.do(&RemoveNode{ID: "n2", Force: true})
		w.at("v", first, "")
		if v := w.volume("v"); v.SizeGiB != want || v.Status != v.flow() {
			t.Errorf("with room for %d GiB more it is to have %d GiB, and is %s", room, v.SizeGiB, v.Status)
		}
		if n, _ := w.s.View().Node(first); !w.s.View().Allocated(first).Fits(n.Capacity.Limit()) {
			t.Errorf("%v are taken", w.s.View().Allocated(first))
		}
	}
}

// fill leaves so much room on a node's disk.
func (w *testCluster) fill(id NodeID, gib int64) {
	w.t.Helper()
	n, _ := w.s.View().Node(id)
	o := create("full", id)
	o.Spec.Flavor.DiskGiB = n.Capacity.Limit().DiskGiB - w.s.View().Allocated(id).DiskGiB - gib
	w.do(o)
}

// A volume is on its way to a node, and is asked to go to one that takes nothing. It goes on as if nobody had asked.
func TestMoveVolume_ARefusalChangesNothing(t *testing.T) {
	w := places(t)
	w.enrol("n3", "192.0.2.3")
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.do(&SetNodeService{ID: "n3", Service: ServiceState{Disabled: true}})
	w.refuse(&MoveVolume{ID: "v", Node: "n3"}, NoRoom, "does not accept new")
	w.at("v", first, "n2")
}

// A volume has left a file on its first node, whose pool may be dead. It comes back in another pool.
func TestVolumeMayCome_DespiteAnEarlierFileInAnotherPool(t *testing.T) {
	w := places(t)
	w.sizedPool("ssd", 50, "", first, "n2")
	w.do(&MoveVolume{ID: "v", Node: "n2"})
	w.came("v")
	id := w.do(&MoveDisks{ID: freshID(w.s.View(), "m"), Disks: []string{"v"}, Pool: "ssd"}).IDs[0]
	w.do(&ReportDiskMove{ID: id, Node: "n2", State: DiskMoveDone})
	w.do(&ReportDiskMove{ID: id, Node: "n2", Cleaned: true})
	w.do(&MoveVolume{ID: "v", Node: first})
	if left := w.left(first); len(left) != 1 || !w.s.View().VolumeMayCome(w.volume("v")) {
		t.Errorf("the volume waits for %q: %+v", left, w.volume("v").File)
	}
}
