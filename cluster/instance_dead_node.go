package cluster

// liveReplica returns the current replica or third copy of an instance that is on a node which is up.
func (t *tables) liveReplica(in *Instance) *Replica {
	for _, r := range []*Replica{in.CurrentReplica(), in.CurrentThird()} {
		if r != nil && !t.isDead(r.Node) {
			return r
		}
	}
	return nil
}

// leaveDeadNode takes an instance off a node that is confirmed dead, and stores it in error. Its disks and
// local volumes stay there as a pinned copy, so it can be recovered from them if the node returns. The
// tombstone ends whatever is left of its guest.
func (s instanceState) leaveDeadNode(in *Instance, why string) {
	const fault = "Its host is confirmed dead."
	s.interrupt(in, fault)
	node, room := in.Node, in.Resources()
	for _, v := range s.volume().volumesOf(in.ID) {
		if a, _ := v.AttachmentTo(in.ID); a.State == Detaching {
			s.volume().unbindVolume(v, in.ID)
		}
	}
	if !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral() || s.t.onlyOn(node, in, nil) != nil {
		s.keepPrimary(in)
		room.DiskGiB = 0 // The pinned copy reserves it.
	}
	s.pinCopies(in, why)
	s.dropReplica(in)
	if s.t.disputed(in) {
		in.endDispute()
	}
	s.entomb(in, node, max(in.Epoch, in.Epochs.Given), 0, room)
	s.noteWord(in, node, true, false)
	if !in.isOff() {
		s.volume().fenceWriter(in.ID, node)
	}
	in.Node, in.Epoch, in.Epochs.Disk = "", in.newEpoch(), 0
	in.Mode.GrowsFrom, in.Mode.HaltedBy, in.Copies.Damage = nil, "", nil
	in.Generation++
	in.Status = Status{VM: VMError, Fault: &Fault{Code: faultCode, Message: fault, Created: s.t.meta.Time}}
	s.endActions(in, resultError, fault)
	s.saveInstance(in)
	for _, v := range collect(s.t.local(in.ID)) {
		if v.File.Node == node {
			s.volume().leaveOnDeadNode(v.Clone(), fault)
		}
	}
}

// isRestoredElsewhere reports whether an instance that has run before is being built from a backup.
func (t *tables) isRestoredElsewhere(in *Instance) bool {
	return in.Op == nil && in.Status.VM == VMBuilding && in.Times.Launched != 0 && (in.Mode.Restore != "" || in.Mode.Restored != 0) &&
		t.allKnow(commandSet17)
}
