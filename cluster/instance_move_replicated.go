package cluster

// This file has the resizes and cold migrations of instances that ask for a replica. Such an instance
// has one set of disks and their replica, and no old disks wait for a revert. A revert is a second move,
// back to the former node and flavor, so it keeps the data and a failover changes nothing about it.

// Arrived reports whether the instance is at the end of such a move, and has left no disks behind.
func (i *Instance) Arrived() bool { return i.Op != nil && i.Op.Move != nil && i.Op.Move.Origin != "" }

// KeepsNoOldDisks reports whether the instance has Arrived, or is on its way back from there.
func (i *Instance) KeepsNoOldDisks() bool {
	return i.Arrived() || i.Op != nil && i.Op.Move != nil && i.Op.Move.Back != ""
}

// withoutWait returns the instance as it would be after a confirmation, if it has Arrived and only waits for that.
func (i *Instance) withoutWait() *Instance {
	if !i.Arrived() || i.Op.Step != StepWaiting {
		return i
	}
	idle := *i
	if idle.Op = nil; idle.Status.VM == VMResized {
		idle.Status.VM = i.resting()
	}
	return &idle
}

// keepsLayout reports whether the move can change the instance's disks on both hosts. It cannot if
// the image gave the root disk its size, and the new flavor has one.
func (i *Instance) keepsLayout() bool {
	m := i.Op.Move
	return i.Spec.Boot.Volume || m.Was.DiskGiB != 0 || m.Flavor.DiskGiB == 0
}

// MayResizeInPlace reports whether the instance's resize needs only a restart on its node, if that has the capacity.
func (v *View) MayResizeInPlace(in *Instance) bool { return tablesOf(v).mayResizeInPlace(in) }

func (t *tables) mayResizeInPlace(in *Instance) bool {
	return in.Op.Kind == OpResize && t.allKnow(CommandSet20) && t.asksReplica(in) && in.keepsLayout() &&
		in.Held == HeldHardware{} && in.Spec.hardwareNeedsAs(&in.Op.Move.Flavor) == nil
}

// Beyond returns by how much r exceeds o in each dimension.
func (r Resources) Beyond(o Resources) Resources { return r.Sub(o).most(Resources{}) }

// wayBack returns the node and the flavor of a revert that is possible or waits for its placement.
func (i *Instance) wayBack() (NodeID, *Flavor) {
	switch m := i.Op.Move; {
	case m.Origin != "" && m.Back == "":
		return m.Origin, &m.Was
	case m.Back != "" && i.Op.Step == StepPlacing:
		return m.Back, &m.Flavor
	}
	return "", nil
}

// heldWithoutDisks is held for a move that needs no second set of disks. size gives what a flavor takes.
func (i *Instance) heldWithoutDisks(size func(*Flavor) Resources) (node NodeID, r Resources, ok bool) {
	m := i.Op.Move
	node, f := i.wayBack()
	switch {
	case node == i.Node && f != nil:
		r = size(f).Beyond(size(&i.Spec.Flavor))
	case f != nil:
		r = size(f)
	case m.Origin != "":
	case m.InPlace:
		return i.Node, size(&m.Flavor).Beyond(size(&i.Spec.Flavor)), true
	default:
		return "", Resources{}, false
	}
	r.DiskGiB = 0
	return node, r, true
}

// placeInPlace begins the restart of an instance that is resized on its node, in its present epoch.
func (s instanceState) placeInPlace(in *Instance) *Error {
	m := in.Op.Move
	if err := firstOf(s.keepsOn(in.Node, in.Spec.resourcesAs(&m.Flavor).Beyond(in.Resources())), s.checkRootExtension(in, &m.Flavor, in.Node)); err != nil {
		return err
	}
	m.InPlace, m.To, m.Epoch = true, in.Node, in.Epoch
	return nil
}

// afterStop goes on with a move whose guest is off.
func (s instanceState) afterStop(in *Instance) {
	switch m := in.Op.Move; {
	case m.InPlace:
		s.finishMove(in)
	case m.Swap && in.CurrentReplica() != nil && s.t.allKnow(CommandSet20) && in.keepsLayout():
		s.step(in, StepSyncing)
	default:
		s.beginCopying(in)
	}
}

// finishMove gives an instance whose disks are at the destination of its move to that node, with its new flavor.
func (s instanceState) finishMove(in *Instance) {
	op, m := in.Op, in.Op.Move
	if err := s.checkRootExtension(in, &m.Flavor, m.To); err != nil && op.Kind == OpResize {
		s.failOperation(in, clip("The root volume cannot be extended: "+err.Message, maxText))
		return
	}
	was := *in
	if s.t.allKnow(commandSet18) {
		m.Left = TimelinePoint{Time: s.t.meta.Time, Index: s.t.meta.Index}
	}
	switch {
	case m.InPlace:
		in.Spec.Flavor = m.Flavor
		in.forgetSource()
	case m.Equal && in.Swaps() && in.CurrentReplica() != nil:
		s.exchangeRoles(in)
	default:
		s.arriveWithDisks(in)
	}
	if m.InPlace || m.Equal {
		in.orderDiskChanges()
	}
	if op.Kind == OpResize {
		s.extendRoot(in)
	}
	s.node().protectNext(in, &was)
	in.Generation++
	in.setMoveTask(TaskResizeFinish)
	s.step(in, StepFinishing)
	s.beginEvent(in, "compute_finish_resize")
}

// orderDiskChanges has the node fit the disks that an instance has kept in its move to the new flavor.
func (i *Instance) orderDiskChanges() {
	m, pending := i.Op.Move, i.Mode.GrowsFrom
	from := m.Flavor.Clone()
	from.DiskGiB, from.Ephemeral, from.SwapMiB = m.Was.DiskGiB, m.Was.Ephemeral, m.Was.SwapMiB
	if pending != nil { // This is the revert of a resize that has not changed them all.
		from.DiskGiB, from.Ephemeral = pending.DiskGiB, pending.Ephemeral
	}
	i.Mode.GrowsFrom = from
	if !i.ChangesOwnDisks() {
		i.Mode.GrowsFrom = pending
	}
}

// setMoveTask leaves a revert its one task.
func (i *Instance) setMoveTask(task TaskState) {
	if i.Op.Move.Back == "" {
		i.Status.Task = task
	}
}

// exchangeRoles makes the replica of a stopped instance its disks, and its disks, which are equal, its current replica.
func (s instanceState) exchangeRoles(in *Instance) {
	m := in.Op.Move
	room, r := Resources{DiskGiB: in.Resources().DiskGiB}, s.sourceAsReplica(in)
	s.arriveWithDisks(in)
	in.dropCopies(unpinned)
	r.State, r.Restored = ReplicaCurrent, true
	s.adoptSource(in, m, r, room)
	in.forgetSource()
}

// forgetSource records that the source of the instance's move keeps nothing for it.
func (i *Instance) forgetSource() {
	m := i.Op.Move
	m.Origin, m.From, m.WasEpoch, m.WasDisk, m.Swap = m.From, i.Node, i.Epoch, i.DiskEpoch(), false
	i.Op.WasHeld = i.Held
}

// releaseSource gives up the disks that an instance has left in a resize or a cold migration. No guest runs there.
func (s instanceState) releaseSource(in *Instance, op *Operation) {
	if m := op.Move; m.Origin == "" {
		s.keepSource(in, op)
		s.leaveSource(in, m, Resources{DiskGiB: in.Spec.resourcesAs(&m.Was).DiskGiB})
	}
}

// awaitConfirmation follows the start of an instance at the destination of its move.
func (s instanceState) awaitConfirmation(in *Instance) {
	op := in.Op
	if op.Move.Back != "" {
		s.releaseSource(in, op)
		s.settleRevert(in)
		return
	}
	if !in.Arrived() && s.t.allKnow(CommandSet20) && s.t.asksReplica(in) {
		s.releaseSource(in, op)
		in.forgetSource()
	}
	in.Status.VM = VMResized
	s.step(in, StepWaiting)
}

// settleRevert ends a move whose instance is back where it began.
func (s instanceState) settleRevert(in *Instance) {
	status := MigrationReverted
	if why := in.Op.Failure; why != "" {
		status = MigrationError
		s.endActions(in, resultError, why)
	}
	s.settleMove(in, status)
}

// moveBack begins the revert of an instance that has Arrived. Its disks cannot shrink again.
func (s instanceState) moveBack(in *Instance) {
	m, now := in.Op.Move, in.Spec.Flavor
	flavor := m.Was.Clone()
	if !in.Spec.Boot.Volume && now.DiskGiB > flavor.DiskGiB {
		flavor = CustomSize{DiskGiB: now.DiskGiB}.ApplyTo(flavor)
	}
	flavor.Ephemeral = max(flavor.Ephemeral, now.Ephemeral)
	in.Op.Move = &Move{From: in.Node, Flavor: *flavor, Was: now, WasEpoch: in.Epoch, WasDisk: in.DiskEpoch(), Wanted: in.Wanted,
		Forced: true, Back: m.Origin}
	in.Status.Task = TaskResizeRevert
	s.step(in, StepPlacing)
}

// checkWayBack refuses the revert of an instance that has Arrived if one of its two nodes is down, or a disk is damaged.
func (t *tables) checkWayBack(in *Instance) *Error {
	switch {
	case t.isDead(in.Node):
		return Errorf(Conflict, "The host of instance %s is down. A failover or an evacuation confirms its move.", in.ID)
	case in.judgeReports().Wrong():
		return refuseDamaged(in.ID, "Instance %s cannot be moved back.", in.ID)
	case t.isDead(in.Op.Move.Origin):
		return Errorf(Conflict, "The host that instance %s came from is down. Wait for it, or confirm the move.", in.ID)
	}
	return nil
}

// failStep is failOperation for a node's report that it cannot stop or start the guest.
func (s instanceState) failStep(in *Instance, why string) {
	switch op := in.Op; {
	case !in.Arrived():
		s.failOperation(in, why)
	case op.Move.Back != "":
		s.endActions(in, resultError, why)
		s.giveUp(in, why)
	default:
		op.Failure = why
		s.endActions(in, resultError, why)
		s.moveBack(in)
	}
}

// stayAtDestination ends the move of an instance that has Arrived, because something else takes over.
func (s instanceState) stayAtDestination(in *Instance, status string) {
	if in.Op.Step == StepWaiting {
		s.settleMove(in, MigrationConfirmed)
		return
	}
	s.settleMove(in, status)
	if in.Wanted == WantOn {
		s.keepOn(in)
	}
}

// withdrawWayBack handles the removal of the node to which a revert would take the instance.
func (s instanceState) withdrawWayBack(in *Instance) {
	if in.Op.Step == StepFinishing {
		in.Op.Move.Origin = in.Node
		return
	}
	s.failOperation(in, "The source node was removed from the cluster.")
}
