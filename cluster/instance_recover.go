package cluster

import "slices"

// RecoverInstance starts an instance from the copy of its disks that an operator has chosen. The
// copies that may have other data are pinned.
//
// A kept copy takes two steps. This command gives the instance a stale replica on the copy's node.
// That node puts the copy's files in the replica's place, checks them, and sends FinishRecovery.
type RecoverInstance struct {
	ID      InstanceID `json:"id"`
	By      By         `json:"by"`
	Copy    uint64     `json:"copy,omitempty"`    // KeptCopy.Number
	Replica bool       `json:"replica,omitempty"` // the current replica; without either, the instance's own disks
}

// FinishRecovery reports that the files of a kept copy are in place, or why they cannot be used.
type FinishRecovery struct {
	Node    NodeID     `json:"node"`
	ID      InstanceID `json:"id"`
	Replica uint64     `json:"replica"` // Replica.Epoch
	Error   string     `json:"error,omitempty"`

	// RootGiB is the size of the copy's root disk if the instance's is smaller, as after a reverted resize.
	RootGiB int64 `json:"root_gib,omitempty"`
}

// Kind implements Op.
func (*RecoverInstance) Kind() Kind { return 174 }

// Kind implements Op.
func (*FinishRecovery) Kind() Kind { return 175 }

// RecoversFrom returns the number of the kept copy that is being put in place, or 0.
func (i *Instance) RecoversFrom() uint64 {
	if i.Replica == nil || i.Replica.Of != i.Epoch {
		return 0
	}
	return i.Replica.Recovers
}

// RecoveriesOn returns the instances that wait for a node's FinishRecovery.
func (v *View) RecoveriesOn(node NodeID) (all []*Instance) {
	for in := range resolved(&tablesOf(v).lackingReplica, &tablesOf(v).instances, "") {
		if in.RecoversFrom() != 0 && in.Replica.Node == node {
			all = append(all, in)
		}
	}
	return all
}

// VolumesMissingFrom returns the volumes that were attached after a copy was last consistent, and that
// stay on the instance's node. A recovery from the copy detaches them.
func (v *View) VolumesMissingFrom(in *Instance, c KeptCopy) []*Volume {
	return tablesOf(v).volumesMissingFrom(in, c.replica())
}

func (t *tables) volumesMissingFrom(in *Instance, r *Replica) (all []*Volume) {
	for v := range t.local(in.ID) {
		if _, copied := r.Copy(v.ID); !copied && v.File.Node == in.Node && v.Replaces() == "" {
			all = append(all, v)
		}
	}
	return all
}

func (s instanceState) recoverInstance(o *RecoverInstance) ([]string, *Error) {
	old, err := s.withCopies(o.ID)
	if err != nil {
		return nil, err
	}
	switch in := old.Clone(); {
	case o.Copy != 0:
		err = s.beginRecovery(in, o.Copy)
	case o.Replica:
		err = s.recoverFromReplica(in, o.By)
	default:
		err = s.acceptPrimary(in, o.By)
	}
	if err != nil {
		return nil, err
	}
	return []string{string(o.ID)}, nil
}

// checkRecovery refuses to start an instance from a copy on a node.
func (s instanceState) checkRecovery(in *Instance, node NodeID) *Error {
	switch name := s.t.hostInText(node); {
	case in.betweenNodes() || in.Mode.Await != "" || in.Mode.Restore != "" || in.RunsFromBackup():
		return Errorf(Conflict, "Instance %s is being moved or restored. Wait for that, or evacuate it if its host is down.", in.ID)
	case in.Mode.Reclaim != 0 || in.Mode.away() && !s.t.unshelvesDamaged(in):
		return Errorf(Conflict, "Instance %s is deleted or shelved. Restore or unshelve it first.", in.ID)
	case !s.t.primaryFailed(in) && !in.rests() && in.Status.VM != VMError:
		return Errorf(Conflict, "Instance %s has no damaged disk, and its host is not declared dead. Stop the server first.", in.ID)
	case node == in.Node && (in.Status.VM == VMError || in.AwaitsRecovery()) && s.t.allKnow(commandSet18): // It cannot migrate.
		return Errorf(Conflict, "The copy is on %s, which the server has to leave first. Recover it from a copy on another host. If it "+
			"has none, make it start with `--from primary` or a rebuild, and migrate it.", name).
			Plainly("The copy is on %s, which the server has to leave first. Recover it from a copy on another host. If it "+
				"has none, recover it from its own disks or rebuild it, and migrate it.", name)
	case node == in.Node:
		return Errorf(Conflict, "The copy is on %s, the server's own host. Migrate the server to another host first.", name)
	case s.t.isDead(node):
		return Errorf(Conflict, "The copy is on %s, which is down.", name)
	case s.t.isDead(in.Node) && s.t.checkGuestEnded(in) != nil: // A node that is up ends the guest first.
		return s.t.checkGuestEnded(in)
	}
	room := in.Resources()
	room.DiskGiB = min(0, s.t.freeDiskGiB(node)) // The copy needs no new space.
	n, _ := s.t.nodes.Get(node)
	needs := s.t.volumeNeeds(in.ID, nil)
	for _, b := range needs.Backends() {
		if !s.t.poolIsOn(b.name, node) {
			return Errorf(Conflict, "The copy is on %s, which lacks the server's pool. Run `kilonova pool add %s --node %[1]s --dir PATH` first.", s.t.hostInText(node), b.name).
				Plainly("The copy is on %s, which lacks the server's pool. Add the pool %s there first.", s.t.hostInText(node), b.name)
		}
		if !n.ReachesBackend(b) {
			return s.t.unreachable(n, b)
		}
	}
	return firstOf(s.keepsOn(node, room), s.groupAdmits(in, node), s.hardwareAdmits(in, &in.Spec.Flavor, node))
}

// unshelvesDamaged reports whether an unshelve has ended at a damaged disk, so that only a recovery can finish it.
func (t *tables) unshelvesDamaged(in *Instance) bool {
	return in.Node != "" && in.Status.VM == VMError && in.Copies.Damage != nil && t.allKnow(commandSet17)
}

// acceptPrimary starts an instance from its own disks, although they were reported as damaged or differ
// from their replica.
func (s instanceState) acceptPrimary(in *Instance, by By) *Error {
	switch {
	case s.t.isDead(in.Node):
		return Errorf(Conflict, "The host of instance %s is down.", in.ID)
	case !s.t.judgeOwnDisks(in).Suspect() && len(s.t.acceptableVolumes(in)) == 0:
		return Errorf(Conflict, "Instance %s already uses these disks, and none of them is reported as damaged.", in.ID)
	case in.betweenNodes() || in.Mode.Reclaim != 0 || in.Mode.Restore != "":
		return Errorf(Conflict, "Instance %s is being moved, restored or deleted.", in.ID)
	}
	const why = "an operator chose the server's own disks"
	s.interrupt(in, "The server is started from its own disks.")
	if in.RecoversFrom() != 0 {
		s.dropReplica(in)
	}
	s.pinCopies(in, why)
	s.resolveDispute(in)
	for _, old := range s.t.acceptableVolumes(in) {
		v := old.Clone()
		if s.volume().acceptFile(v); v.Status == VolumeError {
			v.Status = v.flow()
		}
		v.Generation++
		s.volume().saveVolume(v)
	}
	in.Timeline = s.t.fork(in, s.t.presentData(in))
	in.Copies.Damage, in.Wanted, in.Mode.Rescue = nil, WantOn, nil
	s.powerOnAgain(in)
	in.Status.Task = hardRebootTransition.task
	s.began(in, &hardRebootTransition, by)
	s.saveInstance(in)
	return nil
}

// acceptableVolumes returns the volumes of an instance whose files are lost or outdated, but still there.
func (t *tables) acceptableVolumes(in *Instance) (all []*Volume) {
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if t.judgeFile(v).Wrong() && v.File.SizeGiB > 0 && v.Restore == "" && t.allKnow(commandSet18) {
			all = append(all, v)
		}
	}
	return all
}

func (s instanceState) recoverFromReplica(in *Instance, by By) *Error {
	r := in.CurrentReplica()
	switch {
	case r == nil:
		return Errorf(Conflict, "Instance %s has no current replica.", in.ID)
	case in.givenUp():
		return Errorf(Conflict, "Instance %s is already failing over to its replica.", in.ID)
	case s.t.doubted(in) != "":
		return Errorf(Conflict, "Instance %s cannot be recovered yet: %s", in.ID, s.t.doubted(in))
	case s.t.awaitedVolume(in) != nil:
		return Errorf(Conflict, "Instance %s cannot be recovered while volume %s is being attached. Wait until that has ended.",
			in.ID, s.t.awaitedVolume(in).ID)
	}
	if err := s.checkRecovery(in, r.Node); err != nil {
		return err
	}
	if moved, err := s.switchToReplica(in, by); err != nil {
		s.failOperation(moved, err.Message)
		s.saveInstance(moved)
	} else if s.t.disputed(moved) {
		s.pinCopies(moved, "an operator chose the replica")
		s.resolveDispute(moved)
		moved.Timeline = s.t.fork(moved, s.t.presentData(moved))
		s.saveInstance(moved)
	}
	return nil
}

// switchToReplica evacuates an instance to its current replica within this command. It returns a clone
// of the instance as it is stored then. After an error, the caller has to end the evacuation.
func (s instanceState) switchToReplica(in *Instance, by By) (*Instance, *Error) {
	node, keepsPower := in.Replica.Node, s.t.isBroughtBack(in)
	s.restartElsewhere(in, by, false)
	_, err := s.placeMove(&PlaceMove{ID: in.ID, Operation: in.Op.ID, Node: node, Answers: !s.t.isDead(in.Node),
		Explanation: Explanation{At: s.t.meta.Time, Node: node, NodeName: s.node().nodeName(node)}})
	stored, _ := s.t.instances.Get(in.ID)
	if err == nil && stored.Wanted != WantOn && !keepsPower {
		stored = stored.Clone()
		stored.Wanted = WantOn
		s.saveInstance(stored)
	}
	return stored.Clone(), err
}

func (s instanceState) beginRecovery(in *Instance, number uint64) *Error {
	c, ok := in.KeptCopy(number)
	if aside, found := s.t.setAsideNumbered(in.ID, number); found && !ok {
		c, ok = aside.Copy, true
		in.Copies.Kept = append(slices.Clip(in.Copies.Kept), c)
	}
	if !ok {
		return missingCopy(in.ID, number)
	}
	if err := s.checkRecovery(in, c.Node); err != nil {
		return err
	}
	for _, v := range s.t.volumesMissingFrom(in, c.replica()) {
		if a, _ := v.AttachmentTo(in.ID); a.Boot {
			return Errorf(Conflict, "Copy %d lacks the boot volume %s, which was on shared storage at the time.", number, v.ID)
		}
	}
	if in.RecoversFrom() == number {
		return nil
	}
	s.interrupt(in, "The server is started from another copy of its disks.")
	if in.CurrentReplica() != nil {
		s.setReplica(in, ReplicaStale, "an operator chose another copy")
	}
	s.dropReplica(in)
	r := &Replica{Node: c.Node, Epoch: in.newEpoch(), Of: in.Epoch, DiskGiB: in.Resources().DiskGiB, State: ReplicaStale,
		Since: s.t.meta.Time, Note: "the server is being recovered from a kept copy", Whole: true, Round: 1, Recovers: number}
	for _, place := range s.placeCopies(in) {
		if had, ok := c.Volume(place.ID); ok {
			place.SizeGiB = had.SizeGiB
			r.Volumes = append(r.Volumes, place)
		} else if v, _ := s.t.volumes.Get(place.ID); v.Replaces() != "" { // The copy has it as one of its own disks.
			if place.SizeGiB == 0 && s.t.allKnow(CommandSet20) { // Its file has gone with its node.
				place.SizeGiB = v.SizeGiB
			}
			r.Volumes = append(r.Volumes, place)
		}
	}
	in.Replica = r
	s.saveInstance(in)
	return nil
}

func (s instanceState) finishRecovery(o *FinishRecovery) ([]string, *Error) {
	old, err := s.withCopies(o.ID)
	if err != nil {
		return nil, err
	}
	c, ok := old.KeptCopy(old.RecoversFrom())
	if !ok || old.Replica.Node != o.Node || old.Replica.Epoch != o.Replica {
		return nil, Errorf(Stale, "Instance %s is no longer being recovered from this copy.", o.ID)
	}
	in, staged := old.Clone(), *old.Replica
	staged.Recovers = 0
	if err = s.checkRecovery(in, o.Node); o.Error != "" {
		err = Errorf(Conflict, "%s", clip(o.Error, maxText))
	}
	if err == nil {
		in, err = s.switchToCopy(in, staged, c)
	}
	if err != nil {
		staged.Since, staged.Note = s.t.meta.Time, clip(RecoveryFailed+err.Message, maxText)
		in.Replica = &staged
		s.event().announceInstance(in, "server.recovered", true, err.Message)
	} else {
		in.growRootTo(o.RootGiB)
	}
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}

// growRootTo gives an instance a custom size with the root disk that it has been recovered with.
// That disk cannot shrink, and a replica of another size could not mirror it.
func (i *Instance) growRootTo(gib int64) {
	if i.Spec.Boot.Volume || gib <= i.Spec.rootGiB(&i.Spec.Flavor) {
		return
	}
	i.Spec.Flavor = *CustomSize{DiskGiB: gib}.ApplyTo(&i.Spec.Flavor)
	if i.Op != nil && i.Op.Move != nil {
		i.Op.Move.Flavor, i.Op.Move.Was = i.Spec.Flavor, i.Spec.Flavor
	}
}

// RecoveryFailed begins the note of the replica in whose place a kept copy could not be started.
const RecoveryFailed = "the recovery failed: "

// switchToCopy makes the files of a kept copy, which are in the place of the replica r, the disks of
// an instance. It returns a clone of the instance, which the caller stores.
func (s instanceState) switchToCopy(in *Instance, r Replica, c KeptCopy) (*Instance, *Error) {
	if _, removing := s.t.tombstones.Get(nodeKey(r.Node, in.ID)); removing || in.Op != nil {
		return in, Errorf(Conflict, "Another operation was begun on instance %s.", in.ID)
	}
	for _, v := range s.t.volumesMissingFrom(in, &r) {
		s.volume().unbindVolume(v, in.ID)
	}
	if in.Wanted == WantSaved {
		in.Wanted = WantOn
	}
	r.State, in.Replica, in.Mode.GrowsFrom = ReplicaCurrent, &r, nil
	in, err := s.switchToReplica(in, By{})
	if err != nil {
		s.failOperation(in, err.Message)
		return in, err
	}
	for _, copied := range r.Volumes { // They were lost if the instance's node was removed.
		v, ok := s.t.volumes.Get(copied.ID)
		if !ok || v.File.At() != (VolumePlace{r.Node, copied.Place}) || v.Status != VolumeError && !s.t.allKnow(commandSet18) {
			continue
		}
		data := s.t.keptData(v, &c)
		if _, had := c.Volume(v.ID); !had { // The copy has it as one of its own disks.
			data = s.t.keptData(in, &c)
		}
		v = v.Clone()
		if s.volume().setFile(v, v.File.At(), v.File.SizeGiB, fromData(data)); v.Status == VolumeError {
			v.Status = v.flow()
		}
		s.volume().saveVolume(v)
	}
	in.Timeline = s.t.fork(in, s.t.keptData(in, &c))
	if !s.t.movedRoot(in.ID) {
		in.Images = slices.Concat(c.Base, slices.DeleteFunc(slices.Clone(in.Images), isBootDisk))
	}
	in.renewGenerationID()
	s.event().announceInstance(in, "server.recovered", false, "The server starts from "+s.t.describeCopy(c)+".")
	in.dropCopies(func(one KeptCopy) bool { return one.Number == c.Number })
	s.pinCopies(in, "an operator chose another copy")
	if s.t.disputed(in) {
		in.endDispute()
	}
	return in, nil
}
