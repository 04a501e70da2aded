package cluster

import "slices"

// followVolumes changes the volumes of an instance's replica to those that can be mirrored
// now, so that the copies of its other disks stay in sync. The replica is building until it has
// every volume again. ok is false if the replica has to become stale instead; nothing was changed then.
func (s instanceState) followVolumes(old *Instance, why string) (ok bool) {
	r := *old.Replica
	if !s.t.allKnow(commandSet15) || !r.Whole || r.Round == 0 || r.State != ReplicaCurrent && !r.Changing ||
		r.Restored || s.t.switchesDisk(old.ID) || !s.t.mayChangeVolumes(old) || !s.t.mirrors(old) || s.t.barred(old) {
		return false
	}
	kept, dropped := s.t.splitCopies(old)
	if len(dropped) > 0 && old.DisksAtRest() { // A detach keeps the replica current; see partWith.
		return false
	}
	r.Volumes = kept
	var added []*Volume
	var room Space
	for v := range s.t.local(old.ID) {
		if _, copied := r.Copy(v.ID); !copied && s.t.copyable(v, old) {
			added, room = append(added, v), room.Add(SpaceIn(v.Backend(), v.File.SizeGiB))
		}
	}
	// QEMU cannot end a mirror before its first copy is complete.
	if slices.ContainsFunc(dropped, func(c ReplicaVolume) bool { return c.New }) || len(added) > 0 && s.volume().acceptsSpace(r.Node, room) != nil {
		return false
	}
	if r.Changing && len(added)+len(dropped) == 0 {
		return true
	}
	for _, c := range dropped {
		s.leaveCopy(r.Node, c)
	}
	for _, v := range added {
		v = v.Clone()
		r.Volumes = append(r.Volumes, ReplicaVolume{ID: v.ID, Place: v.newPlace(), SizeGiB: v.File.SizeGiB, Slot: r.freeSlot(), New: true,
			Copied: v.joinsFrom(r.Node), Storage: v.Traits.Storage})
		v.Revision = s.t.meta.Index
		s.volume().putVolume(v)
	}
	r.Changing, r.Changes, r.Round = true, r.Changes+1, r.Round+1
	in := old.Clone()
	if r.State == ReplicaCurrent { // The kept copy has the volumes from before the change.
		s.keepReplica(in, old.Replica, why)
		r.State = ReplicaBuilding
	}
	in.Replica = &r
	s.setReplica(in, ReplicaBuilding, why)
	s.saveInstance(in)
	return true
}

// mayChangeVolumes reports whether the instance runs, is paused or is at rest, so that its node can follow a
// change of the replica's volumes.
func (t *tables) mayChangeVolumes(in *Instance) bool {
	idle := in.withoutWait()
	paused := idle.Wanted == WantPaused && idle.Status.VM == VMPaused && idle.uncopied() == notRunningNote
	return idle.uncopied() == "" || t.allKnow(CommandSet20) && (paused || in.DisksAtRest() && t.uncopied(in) == "")
}

// stopsWhileChanging reports whether a guest that may have written to a new volume has just come to rest.
func (t *tables) stopsWhileChanging(in *Instance) bool {
	if !in.Replica.Changing || !in.DisksAtRest() || !t.allKnow(CommandSet20) {
		return false
	}
	old, ok := t.instances.Get(in.ID)
	return ok && !old.DisksAtRest()
}

// splitCopies divides the volumes of an instance's replica into those that its mirrors can still
// follow, with their slots fixed, and the others.
func (t *tables) splitCopies(in *Instance) (kept, dropped []ReplicaVolume) {
	for i, c := range in.Replica.Volumes {
		if v, ok := t.volumes.Get(c.ID); ok && c.SizeGiB == v.File.SizeGiB && c.Storage == v.Traits.Storage && t.copyable(v, in) {
			c.Slot = in.Replica.SlotOf(i)
			kept = append(kept, c)
		} else {
			dropped = append(dropped, c)
		}
	}
	return kept, dropped
}

// SlotOf returns the number, from 1, of the socket to which the hypervisor mirrors Volumes[i].
func (r *Replica) SlotOf(i int) int {
	if slot := r.Volumes[i].Slot; slot != 0 {
		return slot
	}
	return i + 1
}

func (r *Replica) freeSlot() int {
	slot := 1
	for slices.ContainsFunc(r.Volumes, func(c ReplicaVolume) bool { return c.Slot == slot }) {
		slot++
	}
	return slot
}

// endChanges is for a replica that has become current or stale.
func (r *Replica) endChanges() {
	if !r.Changing {
		return
	}
	r.Changing, r.Volumes = false, slices.Clone(r.Volumes)
	for i := range r.Volumes {
		r.Volumes[i].New, r.Volumes[i].Copied = false, false
	}
}

// ReplicaAwaitsVolume reports whether the instance's replica cannot become current yet, because a
// volume is still being attached, detached, extended or copied.
func (v *View) ReplicaAwaitsVolume(in *Instance) bool { return tablesOf(v).awaitsVolume(in) }

func (t *tables) awaitsVolume(in *Instance) bool {
	return in.Replica != nil && in.Replica.Changing && t.misses(in) != "" || t.awaitsGrowth(in) || t.switchesDisk(in.ID)
}

// mirrorsDuringOp reports whether the instance's operation leaves its mirrors running.
func (t *tables) mirrorsDuringOp(in *Instance) bool {
	if in.Op != nil && (in.Op.Kind == OpSnapshot || in.Op.Kind == OpBackup) {
		return t.allKnow(commandSet15)
	}
	return t.mirrorsDuringMove(in) || in.finishesFailover()
}
