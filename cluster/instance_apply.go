package cluster

import (
	"maps"
	"slices"
)

// saveInstance stores a changed instance.
func (s instanceState) saveInstance(in *Instance) {
	s.backup().holdInstance(in)
	s.ageReplica(in)
	s.outgrowReplica(in)
	s.settleThird(in)
	s.settleDispute(in)
	s.settleCopies(in)
	s.volume().settleShelvedVolumes(in)
	in.forgetFormerMedia()
	s.renameDisksAtBoot(in)
	in.Revision, in.Times.Updated = s.t.meta.Index, s.t.meta.Time
	s.abandonNICActions(in)
	s.event().announceState(in)
	s.followProtection(in)
	s.quota().endServerPeriod(in)
	s.putInstance(in)
	s.settleFirmware(in)
	s.volume().followedBy(in)
	s.volume().leftWith(in)
}

func missingInstance(id InstanceID) *Error {
	return Errorf(NotFound, "Instance %s could not be found.", id)
}

func (s instanceState) placeInstance(o *PlaceInstance) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if old.Generation != o.Generation || old.Epoch != o.Epoch {
		return nil, Errorf(Stale, "Instance %s was changed in the meantime", o.ID)
	}
	if o.Node == "" && s.t.abandoned(old) {
		s.abandon(old.Clone())
		return []string{string(o.ID)}, nil
	}
	if !old.WaitsForNode() && !(o.Node == "" && old.HeldUp()) {
		return nil, Errorf(Conflict, "Instance %s is not waiting to be scheduled", o.ID)
	}
	if err := checkExplanation(&o.Explanation); err != nil {
		return nil, err
	}
	in, from := old.Clone(), old.Node
	in.Placement = &o.Explanation
	switch {
	case o.Node == "":
		s.beginEvent(in, eventSchedule)
		if from == "" {
			s.strand(in)
		} else {
			s.unbuilt(in)
		}
	case o.Node == from:
		return nil, Errorf(Invalid, "Node %s could not build instance %s", from, in.ID)
	default:
		if err := s.admits(in, o.Node); err != nil {
			return nil, err
		}
		if from != "" {
			s.giveBack(in)
		}
		s.settle(in, o.Node)
		s.await(in, from)
		s.beginEvent(in, eventBuild)
	}
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

func (s instanceState) updateInstance(o *UpdateInstance) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if o.Revision != 0 && o.Revision != old.Revision {
		return nil, Errorf(Stale, "Instance %s was changed in the meantime", o.ID)
	}
	in := old.Clone()
	p := &in.Spec
	set(&p.Name, o.Name)
	set(&p.Description, o.Description)
	set(&p.Hostname, o.Hostname)
	set(&p.Access, o.Access)
	set(&p.DiskConfig, o.DiskConfig)
	set(&p.Locked, o.Locked)
	set(&p.LockReason, o.LockReason)
	if o.Metadata != nil {
		p.Metadata = maps.Clone(*o.Metadata)
	}
	if o.Tags != nil {
		p.Tags = slices.Clone(*o.Tags)
	}
	if err := firstOf(
		checkName("The instance's name", p.Name),
		checkText("The host name", p.Hostname),
		checkSpec(p),
		s.checkMoreMetadata(in.Project, p.Metadata, old.Spec.Metadata),
	); err != nil {
		return nil, err
	}
	if len(o.Limits) > 0 {
		if err := s.changeLimits(in, o.Limits); err != nil {
			return nil, err
		}
	}
	if o.By != nil && o.Locked != nil {
		kind := actionLock
		if p.Locked == "" {
			kind = actionUnlock
		}
		s.mention(in, kind, asked{request: o.By.Request, project: o.By.Project, user: o.By.User})
	}
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// set changes a field when there is something to change it to.
func set[T any](field *T, to *T) {
	if to != nil {
		*field = *to
	}
}

const movingRefusal = "The server is moving to another host with its disks. Delete it when that has ended."

func (s instanceState) deleteInstance(o *DeleteInstance) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if old.Wanted == WantDeleted {
		return []string{string(o.ID)}, nil
	}
	if err := s.t.checkNotStandby(BackupOfServer, string(o.ID)); err != nil {
		return nil, err
	}
	if o.Due && (old.Mode.Reclaim == 0 || old.Mode.Reclaim > s.t.meta.Time) {
		return nil, Errorf(Stale, "Instance %s is not due to be reclaimed", o.ID)
	}
	if o.Reclaim != 0 && (old.Mode.Reclaim != 0 && old.Status.VM == VMSoftDeleted || s.t.inRecycleBin(old)) {
		return []string{string(o.ID)}, nil
	}
	if s.carriesVolumes(old) {
		return nil, Errorf(Conflict, "Cannot 'delete' instance %s while it is in task_state %s: volumes that must be kept are moving with it",
			o.ID, old.Status.Task).Plainly(movingRefusal)
	}
	if o.Reclaim != 0 && s.carriesDisks(old) {
		return nil, Errorf(Conflict, "Cannot 'softDelete' instance %s while it is in task_state %s: its newest disks may be at its destination", o.ID, old.Status.Task).
			Plainly(movingRefusal)
	}
	for v := range s.t.local(o.ID) {
		a, _ := v.AttachmentTo(o.ID)
		if err := s.t.checkReleasable(old, v); err != nil && !a.DeleteOnTermination {
			return nil, err
		}
	}
	in := old.Clone()
	by := asked{request: o.Request, project: o.Project, user: o.User}
	if o.Reclaim != 0 && s.t.restorable(in) {
		s.volume().forgetOff(in)
		s.interrupt(in, "The instance was deleted.")
		s.softDelete(in, o.Reclaim, by)
		return []string{string(o.ID)}, nil
	}
	if err := s.backup().checkOverlaysMayGo(in); err != nil {
		return nil, err
	}
	if why := s.t.doubted(in); why != "" && s.t.leavesVolumes(in) {
		return nil, Errorf(Conflict,
			"Cannot 'delete' instance %s, which has local volumes that must be kept: %s", o.ID, why)
	}
	_, poolFailed := s.t.failedPool(in)
	if (in.givenUp() || poolFailed || in.judgeReports().Condition == CopyDamaged || s.t.isDead(in.Node)) && s.t.doubted(in) == "" { // its volumes may outlive it, and what they were on its node may never be seen again
		s.keepCopied(in)
	}
	for _, v := range s.volume().volumesOf(in.ID) {
		if a, _ := v.AttachmentTo(in.ID); !a.DeleteOnTermination {
			s.volume().handOver(in, v.ID)
		}
	}
	if in.Node != "" {
		s.entombEverywhere(in)
	}
	s.dropReplica(in)
	s.dropOperation(in)
	in.Wanted = WantDeleted
	in.Generation++
	in.Status.Task, in.Status.Note, in.Status.Progress = TaskDeleting, "", 0
	s.begin(in, actionDelete, by, eventTerminate)
	s.saveInstance(in)
	if in.Node == "" {
		s.bury(in)
	}
	return []string{string(o.ID)}, nil
}

// Restorable reports whether deleting the instance would put it into the recycle bin, if there is one.
func (v *View) Restorable(in *Instance) bool { return tablesOf(v).restorable(in) }

// restorable tells whether an instance that is deleted now could come back: it has run, and its node has its disks.
func (t *tables) restorable(in *Instance) bool {
	failed := in.Status.VM == VMError && in.Times.Launched == 0
	return in.Node != "" && in.Mode.Reclaim == 0 && in.Status.VM != VMBuilding && !failed && !in.stranded()
}

// leavesVolumes tells whether the replica of an instance has a volume that outlives the instance, and that asks for no copy of its own: it would go with the replica.
func (t *tables) leavesVolumes(in *Instance) bool {
	for v := range t.local(in.ID) {
		a, _ := v.AttachmentTo(in.ID)
		if _, copied := in.CurrentReplica().Copy(v.ID); copied && !a.DeleteOnTermination && !t.wantsCopy(v) {
			return true
		}
	}
	return false
}

// carriesVolumes tells whether the newest bytes of a volume that outlives the instance may be at the destination of a live migration already.
func (s instanceState) carriesVolumes(in *Instance) bool {
	return in.Op != nil && (in.Op.Step == StepMigrating || in.Op.Step == StepAsking) && slices.ContainsFunc(s.volume().volumesOf(in.ID), func(v *Volume) bool {
		a, _ := v.AttachmentTo(in.ID)
		return in.takesAlong(v) && !a.DeleteOnTermination
	})
}

// carriesDisks tells whether the newest bytes of what an instance would be restored from may be at the destination of a live migration already, which clears what it has when the instance is deleted
// softly. Only a guest without disks of its own loses nothing by that, unless it may run there in post-copy.
func (s instanceState) carriesDisks(in *Instance) bool {
	if in.Op == nil || in.Op.Step != StepMigrating && in.Op.Step != StepAsking {
		return false
	}
	own := !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral() || slices.ContainsFunc(s.volume().volumesOf(in.ID), in.takesAlong)
	return in.Op.Move.Hurried || own
}

func (s instanceState) forgetInstance(o *ForgetInstance) ([]string, *Error) {
	in, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if in.Wanted != WantDeleted {
		return nil, Errorf(Conflict, "Instance %s is not being deleted", o.ID)
	}
	s.bury(in)
	return []string{string(o.ID)}, nil
}

// bury makes an instance that was being deleted a record of one that is gone. What it keeps is what listings
// of deleted servers show: no user data, no keys, no password.
func (s instanceState) bury(in *Instance) {
	s.endActions(in, resultSuccess, "")
	for _, a := range s.actionsOf(in.ID) {
		if a.open() && (a.Volume != "" || a.Card != "") {
			s.finish(a, resultSuperseded, "superseded by "+actionDelete)
		}
	}
	s.network().releasePorts(in)
	if i, ok := s.t.images.Get(in.Mode.Shelved); ok && !i.Protected {
		s.catalog().dropImage(i) // nobody can unshelve it any more
	}
	s.dropInstance(in)
	s.identity().dropGrantsOn(in.ID)
	s.t.firmware.Delete(in.ID)
	s.volume().releaseVolumes(in.ID)
	now := s.t.meta.Time
	c := in.Clone()
	c.Revision, c.Times.Updated, c.Times.Terminated = s.t.meta.Index, now, now
	c.Deleted, c.Ports, c.Op, c.Mode, c.Replica, c.Third = true, nil, nil, Mode{}, nil, nil
	c.Spec.UserData, c.Spec.Files, c.Spec.PublicKey, c.Spec.AdminPass = nil, nil, "", ""
	c.GuestPassword = ""
	c.Status = Status{VM: VMDeleted, Fault: in.Status.Fault}
	s.event().announceState(c)
	s.putDeleted(c)
}
