package cluster

// Swaps reports whether the instance is moving to the node of its replica, whose files become its
// disks there. No disk data is copied. See Move.Swap.
func (i *Instance) Swaps() bool {
	if i.Op == nil || i.Op.Move == nil || !i.Op.Move.Swap || i.Replica == nil {
		return false
	}
	return i.Node == i.Op.Move.From && i.Replica.Node == i.Op.Move.To
}

// SwapNode returns the node to which the instance's move would copy no disk data, or "".
func (v *View) SwapNode(in *Instance) NodeID { return tablesOf(v).swapNode(in) }

func (t *tables) swapNode(in *Instance) NodeID {
	r := in.CurrentReplica()
	if r == nil || !r.Whole || !t.mirrors(in) || in.Op == nil || t.misses(in) != "" || t.parted(in) {
		return ""
	}
	if _, pending := t.tombstones.Get(nodeKey(r.Node, in.ID)); pending || in.CopiesDiffer() || t.replicaIsUnchecked(in) {
		return ""
	}
	if in.Op.Kind == OpLive && in.Wanted != WantOn && !t.allKnow(CommandSet20) {
		return ""
	}
	return r.Node
}

// usesNode reports whether the instance is on a node, or is moving to or from it.
func (i *Instance) usesNode(node NodeID) bool {
	return i.Node == node || i.Op != nil && i.Op.Move != nil && (i.Op.Move.To == node || i.Op.Move.From == node)
}

// mirrorsDuringMove reports whether the instance's operation leaves its mirrors running: a move that
// has no destination yet, a swap for as long as the replica has all writes, and a move that leaves no disks behind.
func (t *tables) mirrorsDuringMove(in *Instance) bool {
	op := in.Op
	if op == nil || op.Move == nil || op.Kind == OpEvacuate || !t.allKnow(commandSet15) {
		return false
	}
	switch op.Step {
	case StepStopping, StepSyncing, StepMigrating:
		return in.Swaps() || op.Move.InPlace
	case StepCopying:
		return op.Move.Equal
	}
	return op.Step == StepPlacing || in.Arrived()
}

// acceptsMove checks that a node can take a moving instance. In a swap, the space that the replica
// reserves there counts as free.
func (s instanceState) acceptsMove(in *Instance, node NodeID, failover *Replica) *Error {
	room, accepts := in.Spec.resourcesAs(&in.Op.Move.Flavor), s.accepts
	if failover != nil {
		room.DiskGiB -= failover.DiskGiB // it has that already, and that of its volumes
	}
	if failover != nil || in.Op.Move.Back != "" {
		accepts = s.keepsOn
	}
	if in.Op.Move.Swap {
		s.allocate(node, Resources{}.Sub(in.Replica.room()))
		defer s.allocate(node, in.Replica.room())
	}
	if free := s.t.freeDiskGiB(node); free < 0 && in.Op.Kind == OpEvacuate && s.t.allKnow(commandSet16) {
		// The node counts as exactly full, so it refuses only an instance that needs new space.
		s.allocate(node, Resources{DiskGiB: free})
		defer s.allocate(node, Resources{DiskGiB: -free})
	}
	return firstOf(accepts(node, room), s.groupAdmits(in, node), s.volume().volumesAccept(in, node, failover),
		s.volume().checkTaken(in, node, failover), s.hardwareAdmits(in, &in.Op.Move.Flavor, node))
}

// beginCopying follows the stop of a guest that moves. If the replica missed the guest's last
// writes, the disks are copied after all, into the space that it frees.
func (s instanceState) beginCopying(in *Instance) {
	if in.Op.Move.Swap && in.CurrentReplica() == nil {
		in.Op.Move.Swap = false
		s.dropReplica(in)
	}
	s.step(in, StepCopying)
}

// abandonSwap is for a live migration that ends without the destination's word that the guest has not
// run there. The replica may then have writes that the source lacks. One on a node that has died before
// the guest could run there has none, and stays as it is until the source has checked its own disks.
func (s instanceState) abandonSwap(in *Instance) {
	if !in.Swaps() || in.Op.Step == StepMigrating && in.Op.Move.Gated && !in.HandedOver() && s.t.isDead(in.Op.Move.To) {
		return
	}
	if in.copyCounts() && (in.Op.Step == StepMigrating || in.Op.Step == StepAsking) {
		s.setReplica(in, ReplicaStale, "a live migration to the replica did not complete")
	}
}

// HandedOver reports whether the guest may run on the files of its replica, although the instance is still on
// its source. No other node has its latest writes then. See Move.Gated.
func (i *Instance) HandedOver() bool {
	return i.Op != nil && i.Op.Step == StepMigrating && i.Op.Move.Resumed
}

// endGatedMigrations keeps the instances on their source whose destination has died before their guests
// could run there. A guest that has already left its source is started again.
func (s instanceState) endGatedMigrations(dead NodeID) {
	for _, old := range collect(resolved(&s.t.operations, &s.t.instances, "")) {
		if old.Op.Step != StepMigrating || old.Op.Move.To != dead || !old.Op.Move.Gated || old.HandedOver() {
			continue
		}
		in := old.Clone()
		s.failOperation(in, "The destination of the live migration was declared dead.")
		if in.Wanted == WantOn {
			s.keepOn(in)
		}
		s.volume().fenceAfterMigration(old, in)
		s.saveInstance(in)
	}
}

// releaseReplica drops a replica whose files another record takes over, together with their space.
func (s instanceState) releaseReplica(in *Instance) {
	in.Replica = in.Replica.withoutSpace()
	s.dropReplica(in)
}

// withoutSpace returns a record of the same files that reserves no space.
func (r *Replica) withoutSpace() *Replica {
	next := *r
	next.DiskGiB, next.Volumes = 0, nil
	for _, c := range r.Volumes {
		next.Volumes = append(next.Volumes, ReplicaVolume{ID: c.ID, Place: c.Place, Storage: c.Storage})
	}
	return &next
}

// arriveWithDisks gives a moving instance and its volumes to the destination, which has their data.
func (s instanceState) arriveWithDisks(in *Instance) {
	if in.Swaps() {
		r := in.Replica
		in.dropCopies(func(c KeptCopy) bool { return c.Node == r.Node && c.Epoch == r.Epoch }) // It is the disks now.
		s.releaseReplica(in)
	}
	s.volume().takeAlong(in)
	s.arrive(in)
}

// completeMigration ends a live migration whose guest has arrived. After a swap, the source's files
// are the replica. They lack only what the guest has written since, which its hypervisor tracks.
func (s instanceState) completeMigration(in *Instance) {
	m := in.Op.Move
	swapped := in.Swaps() && in.Op.Step == StepMigrating
	r := s.sourceAsReplica(in)
	s.arriveWithDisks(in)
	s.keepSource(in, in.Op)
	s.settleMove(in, MigrationCompleted)
	if !swapped {
		s.leaveSource(in, m, in.Resources())
		return
	}
	r.State, r.Behind = ReplicaBuilding, s.t.allKnow(commandSet16)
	s.adoptSource(in, m, r, in.Resources())
}

// sourceAsReplica describes the files that an instance is about to leave in a swap.
func (s instanceState) sourceAsReplica(in *Instance) *Replica {
	m := in.Op.Move
	r := &Replica{Node: m.From, Epoch: m.WasDisk, Since: s.t.meta.Time, Note: "the server swapped roles with its replica", Whole: true, Round: 2}
	for _, v := range s.volume().volumesOf(in.ID) {
		if in.takesAlong(v) {
			former, _ := in.Replica.Copy(v.ID) // The destination's mirrors use its socket.
			r.Volumes = append(r.Volumes, ReplicaVolume{ID: v.ID, Place: v.File.Place, SizeGiB: v.File.SizeGiB, Slot: former.Slot, Storage: v.Traits.Storage})
		}
	}
	return r
}

// adoptSource makes those files the replica of the instance, which has arrived. room is what it took on the source.
func (s instanceState) adoptSource(in *Instance, m *Move, r *Replica, room Resources) {
	for _, c := range r.Volumes {
		if file, ok := s.t.orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: c.ID, Node: m.From, Place: c.Place})); ok {
			s.volume().dropOrphanedFile(file)
		}
	}
	r.Of, r.DiskGiB, room.DiskGiB = in.Epoch, room.DiskGiB, 0
	in.Replica = r
	s.entomb(in, m.From, m.WasEpoch, 0, room)
}

// leaveSource lets the source of a move remove the instance. If the instance needs a replica and has
// none, the disks there are recorded as a stale one. The node then keeps their data, so that a new
// replica on it needs only the blocks that differ.
func (s instanceState) leaveSource(in *Instance, m *Move, room Resources) {
	if in.Replica == nil && in.Node != m.From && s.node().hasNode(m.From) && s.t.allKnow(commandSet15) && s.t.asksReplica(in) {
		in.Replica = &Replica{Node: m.From, Epoch: in.newEpoch(), Of: in.Epoch, DiskGiB: room.DiskGiB, State: ReplicaStale,
			Since: s.t.meta.Time, Note: "the server has left this node, whose disks are out of date"}
		room.DiskGiB = 0
	}
	s.entomb(in, m.From, m.WasEpoch, 0, room)
}

// FormerPrimary reports whether the replica only stands for the disks that the instance left on a
// node. Such a replica was never filled.
func (r *Replica) FormerPrimary() bool { return r.State == ReplicaStale && r.Round == 0 && !r.Whole }

// KeepsOldCopy reports whether a node should keep outdated files of an instance's disks that it is
// told to remove, because its next replica may be built from them.
func (v *View) KeepsOldCopy(id InstanceID, node NodeID) bool {
	in, ok := v.Instance(id)
	if !ok || in.Node == node || in.unreadableOn(node) {
		return false
	}
	r := in.ReplicaOn(node)
	return r != nil && (r.State == ReplicaStale || r.Anew() || r.Changing)
}
