package cluster

import "slices"

// DiskDamage says that the disks on an instance's own node cannot be trusted. While it is set, no
// replica is built or resynchronized from them, and no other copy is dropped.
type DiskDamage struct {
	Epoch uint64 `json:"epoch"` // the instance's
	Since Time   `json:"since"`
	Note  string `json:"note"` // which disk, and what is wrong with it

	// Changed means that the disk can be read, but was changed while its guest was off. Only an operator
	// can tell whether that was intended.
	Changed bool `json:"changed,omitempty"`
	Stopped bool `json:"stopped,omitempty"` // the guest is off, and is not started
}

// AwaitsRecovery reports whether the instance must not start or move, because its disks are damaged
// and it has another copy.
func (i *Instance) AwaitsRecovery() bool { return i.Copies.Damage != nil && i.HasOtherCopy() }

func (i *Instance) stoppedByDamage() bool { return i.AwaitsRecovery() && i.Copies.Damage.Stopped }

const (
	damagedDiskText = "A disk of the server is damaged, or was changed while the server was off. Another copy is kept: " +
		"an administrator can choose between them"
	damagedDiskHint = " with `kilonova server recover`."
	damagedDisk     = damagedDiskText + damagedDiskHint
)

// refuseDamaged refuses a request for an instance that awaits its recovery. what is a sentence.
func refuseDamaged(id InstanceID, what string, args ...any) *Error {
	return Errorf(Conflict, what+" "+damagedDiskText, args...).WithHint(damagedDiskHint).WithRemedy(RemedyRecoverServer, string(id))
}

// ReportDiskDamage is the report of an instance's node that one of its disks is damaged. An HA
// instance then fails over to its current replica, unless the disk was only Changed. It is refused with
// Stale if the instance has changed since the node looked.
type ReportDiskDamage struct {
	Node       NodeID     `json:"node"`
	ID         InstanceID `json:"id"`
	Epoch      uint64     `json:"epoch"`
	Generation uint64     `json:"generation"`
	Note       string     `json:"note"`
	Changed    bool       `json:"changed,omitempty"`
	Stopped    bool       `json:"stopped,omitempty"`
	Unmirrored bool       `json:"unmirrored,omitempty"` // the guest runs, and a mirror is not in sync

	// Replica is the epoch of the current replica if that is the damaged copy, and Node is then its node.
	Replica uint64 `json:"replica,omitempty"`

	Volume VolumeID `json:"volume,omitempty"` // the damaged disk, if it is a volume
}

// Kind implements Op.
func (*ReportDiskDamage) Kind() Kind { return 172 }

func (s instanceState) reportDiskDamage(o *ReportDiskDamage) ([]string, *Error) {
	old, err := s.withCopies(o.ID)
	if err != nil {
		return nil, err
	}
	if o.Replica != 0 {
		return s.reportReplicaDamage(old.Clone(), o)
	}
	reverts := old.betweenNodes() && old.Op.Step == StepFinishing && o.Stopped
	if old.Node != o.Node || old.Epoch != o.Epoch || old.Generation != o.Generation || old.givenUp() ||
		old.betweenNodes() && !reverts && old.Op.Step != StepReverting {
		return nil, Errorf(Stale, "Instance %s was changed in the meantime", o.ID)
	}
	in := old.Clone()
	d := DiskDamage{Epoch: in.Epoch, Since: s.t.meta.Time, Note: clip(o.Note, maxText), Changed: o.Changed}
	if in.Copies.Damage != nil {
		d = *in.Copies.Damage
	} else {
		s.event().announceInstance(in, "server.disk_damaged", true, d.Note)
	}
	if reverts { // The source of the move still has the disks, and must not get the damaged volumes.
		s.volume().resumeFiles(in)
		s.failOperation(in, "A disk at the destination is damaged.")
		s.saveInstance(in)
		return []string{string(o.ID)}, nil
	}
	d.Stopped, in.Copies.Damage = o.Stopped, &d
	if !o.Changed {
		s.loseDamagedVolume(in, o.Volume, o.Note)
	}
	if o.Unmirrored && in.CurrentReplica() != nil {
		s.setReplica(in, ReplicaStale, "a disk error has interrupted the mirror")
	}
	if arrives := in.Arrived() && in.Op.Step == StepFinishing; !d.Changed && (in.HA() || arrives) && in.CurrentReplica() != nil && s.t.stays(in) == "" && in.Mode.Await == "" && in.Mode.Restore == "" {
		s.restartElsewhere(in, By{}, true)
		return []string{string(o.ID)}, nil
	}
	if in.stoppedByDamage() && in.Mode.Reclaim == 0 {
		s.interrupt(in, damagedDisk)
		s.endActions(in, resultError, damagedDisk)
		in.Mode.Error = true
		in.Status.VM, in.Status.Task, in.Status.Note = VMError, TaskNone, ""
		in.Status.Fault = &Fault{Code: faultCode, Message: damagedDisk, Details: d.Note, Created: s.t.meta.Time}
	}
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}

// loseDamagedVolume gives a local volume a mark of its own, which outlasts that of its server.
func (s instanceState) loseDamagedVolume(in *Instance, id VolumeID, why string) {
	if v, ok := s.t.volumes.Get(id); ok && v.localTo(in.Node) {
		s.volume().loseServersFile(v.ID, v.File.At(), 0, "The file is lost: "+why)
	}
}

func (s instanceState) reportReplicaDamage(in *Instance, o *ReportDiskDamage) ([]string, *Error) {
	if r := in.CurrentReplica(); r == nil || r.Node != o.Node || r.Epoch != o.Replica || in.withoutWait().Op != nil {
		return nil, Errorf(Stale, "Instance %s, or its replica, was changed in the meantime", o.ID)
	}
	s.outdateDamaged(in, o.Node, o.Note)
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}

// outdateDamaged gives up the replica or the third copy on a node because it is damaged.
func (s instanceState) outdateDamaged(in *Instance, node NodeID, why string) {
	epoch := in.ReplicaOn(node).Epoch
	s.event().announceInstance(in, "server.disk_damaged", true, "in the replica on "+s.t.hostInText(node)+", "+why)
	switch {
	case in.Replica == nil || in.Replica.Node != node:
		s.outdateThird(in, why)
	case !s.promoteThird(in, why):
		s.setReplica(in, ReplicaStale, why)
	}
	in.Copies.Kept = slices.Clone(in.Copies.Kept)
	for i, c := range in.Copies.Kept {
		in.Copies.Kept[i].Damaged = c.Damaged || c.Node == node && c.Epoch == epoch
	}
}

// betweenNodes reports whether the other end of the instance's move may have its guest or its disks.
func (i *Instance) betweenNodes() bool {
	if i.Op == nil || i.Arrived() {
		return false
	}
	switch i.Op.Step {
	case StepMigrating, StepAsking, StepWaiting, StepReverting:
		return true
	}
	return i.Op.Step == StepFinishing && i.Op.Kind != OpEvacuate
}

// restartElsewhere begins the evacuation of an instance to its current replica, and stores it.
func (s instanceState) restartElsewhere(in *Instance, by By, auto bool) {
	s.interrupt(in, "The server is started from another copy of its disks.")
	s.beginTo(in, moves[OpEvacuate], &BeginMove{ID: in.ID, By: by, Operation: restartID(in, s.t.meta.Index), What: OpEvacuate})
	in.Op.Move.Auto, in.Op.Move.SourceRuns = auto, !s.t.isDead(in.Node) && !in.isOff()
	s.awaitHeard(in)
	s.saveInstance(in)
}

// SettledVolumes returns the local volumes of an instance whose files nothing but its guest changes.
func (v *View) SettledVolumes(in *Instance) (all []*Volume) {
	for vol := range tablesOf(v).local(in.ID) {
		if vol.Status == VolumeInUse && !vol.Traits.Multiattach && tablesOf(v).copyable(vol, in) {
			all = append(all, vol)
		}
	}
	return all
}

// loseVolumeCopy treats the loss of a volume's file as damage to the copy of an instance's disks that
// includes it. It returns false if no copy does, or if the instance has no other.
func (s instanceState) loseVolumeCopy(old *Instance, v *Volume, at VolumePlace, note string) bool {
	why := clip("volume "+string(v.ID)+" is damaged: "+note, maxText)
	if at == v.File.At() {
		_, replicated := old.CurrentReplica().Copy(v.ID)
		kept := slices.ContainsFunc(old.Copies.Kept, func(c KeptCopy) bool { _, has := c.Volume(v.ID); return has })
		if old.Node != at.Node || !replicated && !kept {
			return false
		}
		if old.Copies.Damage != nil {
			return true
		}
		_, err := s.reportDiskDamage(&ReportDiskDamage{Node: at.Node, ID: old.ID, Epoch: old.Epoch, Generation: old.Generation,
			Note: why, Stopped: old.rests()})
		return err == nil
	}
	r := old.ReplicaOn(at.Node)
	if c, ok := r.Copy(v.ID); !ok || c.Place != at.Place || r.State == ReplicaStale {
		return false
	}
	in := old.Clone()
	s.outdateDamaged(in, at.Node, why)
	if old.givenUp() && old.Op.Step == StepPlacing && old.CurrentReplica() != nil && in.CurrentReplica() == nil {
		s.failOperation(in, clip("The replica cannot be used: "+why, maxText)) // It must not start with new disks instead.
	}
	s.saveInstance(in)
	return true
}

// outdateReplicasOf makes the replicas stale that have a lost volume, if they are building or in the
// given state. They are copies of the lost file.
func (s instanceState) outdateReplicasOf(v *Volume, state ReplicaState) {
	for _, a := range v.Attachments {
		old, _ := lookup(&s.t.instances, a.Instance)
		_, copied := old.Replica.Copy(v.ID)
		if copied && v.File.LostAt != 0 && old.withoutWait().Op == nil && (old.Replica.State == state || old.Replica.State == ReplicaBuilding) {
			in := old.Clone()
			why := "volume " + string(v.ID) + " is a copy of a lost file"
			if in.Third != nil && in.Third.State != ReplicaStale { // It was written from the replica.
				s.outdateDamaged(in, in.Third.Node, why)
			}
			s.outdateDamaged(in, in.Replica.Node, why)
			s.saveInstance(in)
		}
	}
}

// damageCopiesIn marks the kept and set-aside copies that need what a node's pool was given after a time.
func (s instanceState) damageCopiesIn(node NodeID, pool string, since Time) {
	outdated := func(c KeptCopy) bool {
		return c.Node == node && c.Time > since && !c.Damaged &&
			slices.ContainsFunc(c.Volumes, func(v ReplicaVolume) bool { return v.Backend().Name() == pool })
	}
	for _, old := range collect(prefixed(&s.t.setAside, string(node)+sep)) {
		if c := *old; outdated(c.Copy) {
			c.Copy.Damaged = true
			s.putSetAsideCopy(&c)
		}
	}
	for _, old := range collect(values(&s.t.instances)) {
		if !slices.ContainsFunc(old.Copies.Kept, outdated) {
			continue
		}
		in := old.Clone()
		in.Copies.Kept, in.Revision = slices.Clone(in.Copies.Kept), s.t.meta.Index
		for i, c := range in.Copies.Kept {
			in.Copies.Kept[i].Damaged = c.Damaged || outdated(c)
		}
		s.putInstance(in)
	}
}
