package cluster

import "strings"

// moves says of each kind of move when it may begin, in Nova's terms.
var moves = map[OperationKind]*transition{
	OpResize: {action: "resize", event: "compute_prep_resize", task: TaskResizePrep,
		from: []VMState{VMActive, VMStopped}, during: []TaskState{TaskNone}},
	OpMigrate: {action: "migrate", event: "compute_prep_resize", task: TaskResizePrep,
		from: []VMState{VMActive, VMStopped}, during: []TaskState{TaskNone}},
	OpLive: {action: "live-migration", words: "os-migrateLive", event: "conductor_live_migrate_instance", task: TaskMigrating,
		from: []VMState{VMActive, VMPaused}, during: []TaskState{TaskNone}},
	OpEvacuate: {action: "evacuate", event: "rebuild_server", task: TaskRebuilding,
		from: []VMState{VMActive, VMStopped, VMError, VMPaused, VMSuspended}}, // whatever its node was doing
}

func (s instanceState) beginMove(o *BeginMove) ([]string, *Error) {
	t, ok := moves[o.What]
	if !ok {
		return nil, Errorf(Invalid, "Unknown move operation %.20q", string(o.What))
	}
	old, err := s.permitted(o.ID, t)
	if lost, ok := s.t.instances.Get(o.ID); ok && o.What == OpEvacuate {
		if root, ok := s.t.rootWithoutHost(lost); ok {
			old, err = lost, s.t.checkStartsFrom(lost, root)
		}
	}
	if waits, ok := s.t.instances.Get(o.ID); ok && o.What == OpEvacuate && waits.KeepsNoOldDisks() && waits.Status.VM == VMResized {
		old, err = waits, nil
	}
	if err != nil {
		return nil, err
	}
	if err := firstOf(s.checkHostStays(o, old), s.checkMove(o, old)); err != nil {
		return nil, err
	}
	in := old.Clone()
	if o.What == OpEvacuate {
		if in.Node == "" {
			s.detachLostVolumes(in)
		}
		s.evacuate(in, t, o)
		return []string{string(in.ID)}, nil
	}
	s.beginTo(in, t, o)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// beginTo begins a move of an instance to where the leader will find.
func (s instanceState) beginTo(in *Instance, t *transition, o *BeginMove) {
	m := &Move{
		From: in.Node, Flavor: in.Spec.Flavor, Was: in.Spec.Flavor, WasEpoch: in.Epoch, WasDisk: in.DiskEpoch(),
		Wanted: in.Wanted, Host: o.Host, Forced: o.Forced, Drain: o.Drain, CopyDisks: o.CopyDisks, Stopped: o.Stopped,
	}
	if o.Flavor != nil {
		m.Flavor = *o.Flavor
	}
	in.Op = s.newOperation(o.Operation, o.What, StepPlacing)
	in.Op.Move, in.Op.WasHeld = m, in.Held
	in.Status.Task, in.Status.Note, in.Status.Progress = t.task, "", 0
	s.began(in, t, o.By)
	s.recordMove(in, in.Op, "", o.By.User, o.By.Project)
}

func (s instanceState) checkMove(o *BeginMove, in *Instance) *Error {
	if in.Op != nil && (o.What != OpEvacuate || in.givenUp()) {
		return Errorf(Conflict, "Instance %s is in another operation", o.ID)
	}
	if o.What == OpLive && in.Held.Devices {
		return Errorf(Conflict, "Instance %s has devices of its host, so it cannot migrate live. Migrate it cold instead.", o.ID)
	}
	if why := s.t.pinnedByDisks(in); why != "" && o.What == OpLive {
		return Errorf(Conflict, "Instance %s cannot migrate live: %s. Migrate it cold instead.", o.ID, why)
	}
	if why := s.t.doubted(in); why != "" && o.What == OpEvacuate {
		return Errorf(Conflict, "Instance %s cannot be evacuated: %s", o.ID, why)
	}
	if in.judgeReports().Wrong() && in.HasOtherCopy() && o.What != OpEvacuate {
		return refuseDamaged(o.ID, "Instance %s cannot be moved.", o.ID)
	}
	if err := s.t.checkKeepsMark(in, false); err != nil && o.What != OpEvacuate {
		return err
	}
	if err := firstOf(s.t.checkEvacuation(in), s.t.checkRebuildable(in)); err != nil && o.What == OpEvacuate {
		return err
	}
	if err := firstOf(
		checkID("Operation", o.Operation),
		checkText("The host", o.Host),
		checkText("The admin password", o.AdminPass),
		oneOf("The block migration setting", o.CopyDisks, "", "yes", "no", "auto"),
	); err != nil {
		return err
	}
	if (o.What == OpResize) != (o.Flavor != nil) {
		return Errorf(Invalid, "A flavor is required for a resize and not allowed for other moves")
	}
	if o.Flavor == nil {
		return nil
	}
	now, next := in.Spec.Size(), in.Spec.sizeAs(o.Flavor)
	shrinks := !in.Spec.Boot.Volume && (o.Flavor.DiskGiB < in.Spec.Flavor.DiskGiB || in.Spec.rootGiB(o.Flavor) < in.Spec.rootGiB(&in.Spec.Flavor))
	switch {
	case in.Spec.Flavor.ID == o.Flavor.ID:
		return Errorf(Invalid, "When resizing, instances must change flavor!")
	case shrinks, o.Flavor.Ephemeral < in.Spec.EphemeralGiB():
		return Errorf(Invalid, "Resize to a smaller disk is not possible: the flavor %s has %d GiB, the instance %d GiB",
			o.Flavor.Name, next.DiskGiB, now.DiskGiB)
	}
	more := next.Sub(now)
	more.VCPUs, more.MemoryMiB = max(more.VCPUs, 0), max(more.MemoryMiB, 0)
	return firstOf(checkFlavor(o.Flavor), s.quota().checkComputeQuota(in.Project, 0, more), s.quota().checkUserQuota(in.Project, in.User, 0, more),
		s.quota().checkDeviceQuota(in.Project, 1, o.Flavor, &in.Spec.Flavor), s.checkRootExtension(in, o.Flavor, ""))
}

// newOperation makes the record of an operation that begins now.
func (s instanceState) newOperation(id OperationID, kind OperationKind, first OperationStep) *Operation {
	s.t.meta.OpCount++
	now := s.t.meta.Time
	return &Operation{ID: id, Number: s.t.meta.OpCount, Kind: kind, Step: first, Began: now, Stepped: now}
}

// began records the action of a transition on an instance that is being changed.
func (s instanceState) began(in *Instance, t *transition, by By) {
	in.Mode.Error = false
	s.begin(in, t.action, asked{request: by.Request, project: by.Project, user: by.User}, t.event)
}

// step goes on to the next step of an instance's operation.
func (s instanceState) step(in *Instance, next OperationStep) {
	in.Op.Step, in.Op.Stepped = next, s.t.meta.Time
	in.Status.Note, in.Status.Progress = "", 0
	if in.Op.Move != nil {
		s.recordMove(in, in.Op, "", "", "")
	}
}

func (s instanceState) placeMove(o *PlaceMove) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if old.Op == nil || old.Op.ID != o.Operation || old.Op.Step != StepPlacing {
		return nil, Errorf(Stale, "The move of instance %s is not waiting to be scheduled", o.ID)
	}
	if err := checkExplanation(&o.Explanation); err != nil {
		return nil, err
	}
	in := old.Clone()
	if o.Node == "" {
		why := noValidHost
		if r := o.Explanation.Reasons; len(r) > 0 {
			why = clip(noValidHost+" "+strings.Join(r, ", "), maxText)
		}
		s.failOperation(in, why)
		s.saveInstance(in)
		return []string{string(in.ID)}, nil
	}
	m := in.Op.Move
	if in.Op.Kind == OpEvacuate && in.Mode.Await != "" {
		return nil, Errorf(Stale,
			"Instance %s is waiting for node %s to remove its copy of the instance", o.ID, in.Mode.Await)
	}
	if o.Node == m.From && in.Op.Kind != OpResize {
		return nil, Errorf(Invalid, "Instance %s cannot move to the node that it is on", o.ID)
	}
	replica, err := s.promotes(in, o.Node)
	if err != nil {
		return nil, err
	}
	if in.Op.Kind == OpEvacuate && replica == nil && s.t.needsReplica(in) {
		s.failOperation(in, evacuationNeedsReplica)
		s.saveInstance(in)
		return []string{string(in.ID)}, nil
	}
	if own := !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral(); m.Auto && own && replica == nil && s.t.allKnow(commandSet17) {
		s.failOperation(in, "The failover was stopped, because the replica is no longer current. `kilonova server recover` lists the copies.")
		s.saveInstance(in)
		return []string{string(in.ID)}, nil
	}
	if err := s.claimDestination(in, o.Node, replica); err != nil {
		return nil, err
	}
	in.Placement = &o.Explanation
	switch {
	case in.Op.Kind == OpEvacuate:
		s.takeIn(in, replica, o.Answers)
	case in.Op.Kind == OpLive:
		m.Gated = m.Swap && in.Protected() && s.t.allKnow(CommandSet20)
		s.step(in, StepMigrating)
	case in.Op.Failure != "" && m.InPlace: // A stop would need the domain that could not be built.
		in.Boot++
		s.afterStop(in)
	case in.Wanted == WantOff && in.Status.Power == PowerShutdown, in.Op.Failure != "" && in.copyCounts() && in.Replica.Restored:
		in.setMoveTask(TaskResizeMoving)
		s.afterStop(in)
	default:
		in.setMoveTask(TaskResizeMoving)
		in.Generation++ // a report that it was off before says nothing about whether it is now
		s.step(in, StepStopping)
	}
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// claimDestination gives a move the node, unless that cannot take the instance. failover is the replica there from which
// an evacuation goes on.
func (s instanceState) claimDestination(in *Instance, node NodeID, failover *Replica) *Error {
	m := in.Op.Move
	if back, held := in.held(); back != "" { // What was kept for a revert counts as free.
		s.allocate(back, Resources{}.Sub(held))
		defer s.allocate(back, held)
	}
	if node == in.Node && s.t.mayResizeInPlace(in) {
		return s.placeInPlace(in)
	}
	m.Swap = s.t.swapNode(in) == node
	if err := s.acceptsMove(in, node, failover); err != nil {
		return err
	}
	m.To, m.Epoch = node, in.newEpoch()
	s.claimHardware(in, &m.Flavor, m.To, m.Epoch)
	return nil
}

// takeIn makes an evacuated instance its new node's, with the replica's disks if there is one. answers: its old node is heard of, and has to clear first.
func (s instanceState) takeIn(in *Instance, replica *Replica, answers bool) {
	m := in.Op.Move
	if from, ok := s.t.nodes.Get(m.From); ok && m.SourceRuns {
		answers = answers || !from.Dead() && (from.Lost == nil || !in.Protected())
	}
	former := s.formerDisks(in, replica, answers)
	var third *Replica
	var pinned bool
	if replica != nil {
		third = s.thirdAfterFailover(in, answers)
		s.keepPrimary(in)
		in.Replica = nil
	} else if s.t.tied(in) != "" || in.CurrentReplica() != nil {
		if pinned = s.t.keepsFormerDisks(in); pinned {
			s.keepPrimary(in)
			s.backup().pinLastBackups(in)
		}
		s.pinCopies(in, "the server was evacuated without its disks")
	}
	room := in.Resources()
	if pinned {
		room.DiskGiB = 0 // The pinned copy reserves it.
	}
	if third != nil {
		defer s.leaveToThird(in, third, Resources{DiskGiB: room.DiskGiB})
		in.Third, room.DiskGiB = nil, 0
	} else if replica != nil && s.t.allKnow(commandSet15) {
		defer s.leaveFailedNode(in, former, Resources{DiskGiB: room.DiskGiB})
		room.DiskGiB = 0
	}
	s.entomb(in, m.From, m.WasEpoch, 0, room)
	if !in.isOff() {
		s.volume().fenceWriter(in.ID, m.From)
	}
	if answers {
		s.await(in, m.From)
	}
	s.noteWord(in, m.From, (!m.Auto || m.Confirmed) && !m.SourceRuns, answers) // what the cluster starts elsewhere by itself ended there with the lease
	if replica != nil {
		s.landCopies(in, replica)
	}
	s.arrive(in)
	if replica != nil {
		in.Epochs.Disk = replica.Epoch
	} else {
		s.t.rebuildFromImage(in)
	}
	switch {
	case m.Stopped:
		in.Wanted = WantOff
	case in.Wanted != WantOff:
		in.Wanted = WantOn // its memory died with its node
	}
	in.Mode.Rescue = nil
	s.node().protectAgain(in)
	s.step(in, StepFinishing)
}

// arrive makes the destination of a move the instance's node.
func (s instanceState) arrive(in *Instance) {
	m := in.Op.Move
	in.Mode.HomeZone = s.t.homeZoneAfter(in, m)
	in.Node, in.Epoch, in.Epochs.Disk = m.To, m.Epoch, 0
	if m.Guard == m.Epoch {
		in.Mode.Guard = m.Guard
	}
	in.Spec.Flavor = m.Flavor
	s.holdHardware(in)
	s.network().setPortOwner(in, s.portOwner(in))
	s.volume().bringVolumes(in)
}

// entomb lets a node remove what it has of an instance, up to an epoch. A node that is gone has nothing.
func (s instanceState) entomb(in *Instance, node NodeID, through, keep uint64, r Resources) {
	if _, ok := s.t.nodes.Get(node); !ok {
		return
	}
	if own := in.Replica; keep == 0 && in.copyCounts() && own.Node == node && own.Epoch <= through && s.t.allKnow(commandSet15) {
		keep = own.Epoch
	}
	givenUp, heard := false, false
	if old, pending := s.t.tombstones.Get(nodeKey(node, in.ID)); pending {
		r = r.Add(old.Resources) // nothing of that has gone yet
		givenUp, heard = old.GivenUp, old.Heard
	}
	s.putTombstone(&Tombstone{Instance: in.ID, Node: node, Epoch: through, Keep: keep, Resources: r, Created: s.t.meta.Time, GivenUp: givenUp, Heard: heard})
}

// await has nothing done to an instance before its tombstone on a node is settled: it may run there.
func (s instanceState) await(in *Instance, node NodeID) {
	if _, pending := s.t.tombstones.Get(nodeKey(node, in.ID)); pending {
		in.Mode.Await = node
		s.noteWord(in, node, false, false) // a word from before is about an earlier guest
	}
}

// advance goes on after a step was done.
func (s instanceState) advance(in *Instance) {
	op := in.Op
	switch op.Step {
	case StepStopping:
		if op.Capture != nil {
			s.stoppedToCapture(in)
			return
		}
		s.afterStop(in)
	case StepCopying:
		s.finishMove(in)
	case StepFinishing:
		s.endActions(in, resultSuccess, "")
		in.Status.Task = TaskNone
		if op.Kind == OpEvacuate {
			s.settleMove(in, MigrationCompleted)
			return
		}
		s.awaitConfirmation(in)
	case StepReverting:
		s.settleRevert(in)
	case StepMigrating, StepAsking:
		if op.Move.To == "" { // it went to a node that was removed, and what it left is here
			s.failOperation(in, destinationRemoved)
			s.powerOnAgain(in)
			return
		}
		s.completeMigration(in)
	case StepCapturing:
		s.captured(in)
	}
}

// settleMove ends a move whose instance is where it is to stay.
func (s instanceState) settleMove(in *Instance, status string) {
	s.endActions(in, resultSuccess, "")
	s.recordMove(in, in.Op, status, "", "")
	in.Op = nil
	in.Status.Task, in.Status.Note, in.Status.Progress = TaskNone, "", 0
	if in.Mode.Error {
		return // as an administrator has said
	}
	in.Status.VM, in.Status.Fault = in.resting(), nil
}

// resting is the state of an instance that is as it is wanted.
func (i *Instance) resting() VMState {
	switch {
	case i.Wanted == WantOff && i.Mode.Reclaim != 0:
		return VMSoftDeleted
	case i.Mode.Rescue != nil:
		return VMRescued
	case i.Wanted == WantPaused:
		return VMPaused
	case i.Wanted == WantSaved:
		return VMSuspended
	case i.Wanted == WantOff:
		return VMStopped
	}
	return VMActive
}

var (
	confirmTransition = transition{action: "confirmResize", event: "compute_confirm_resize",
		from: []VMState{VMResized}, during: []TaskState{TaskNone}}
	revertTransition = transition{action: "revertResize", event: "compute_revert_resize",
		from: []VMState{VMResized}, during: []TaskState{TaskNone}}
)
