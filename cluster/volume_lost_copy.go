package cluster

import "cmp"

// ReportLostCopy is a node's report that one of its files is missing, unreadable or out of date, as
// after the disk of a pool has been replaced. Another copy takes its place if there is one. It is
// refused with Stale if the state does not count on that file.
type ReportLostCopy struct {
	At       VolumePlace `json:"at"`
	Volume   VolumeID    `json:"volume,omitempty"`
	Edition  uint64      `json:"edition,omitempty"`  // VolumeFile.Edition
	Snapshot string      `json:"snapshot,omitempty"` // the ID of a ServerSnapshot or a VolumeSnapshot, instead of Volume
	Note     string      `json:"note"`               // what is wrong, such as "its file is missing"

	// Pool stands instead of Volume for the kept and set-aside copies in that pool of At.Node. Those that
	// were consistent after Since are marked as damaged. With Volume, a Since other than 0 says that
	// the file has the writes from before.
	Pool  string `json:"pool,omitempty"`
	Since Time   `json:"since,omitempty"`
}

// Kind implements Op.
func (*ReportLostCopy) Kind() Kind { return 933 }

// checkNotLost refuses to move a lost volume, as its destination would take an outdated file for a good one.
func (t *tables) checkNotLost(v *Volume) *Error {
	if t.isLost(v) {
		return Errorf(Conflict, "Volume %s cannot move. %s", v.ID, v.Fault)
	}
	return nil
}

// poolFailed reports whether a living node cannot use a pool that only it has.
func (t *tables) poolFailed(node NodeID, b VolumeBackend) bool {
	if b.ClusterWide() || b.Default() {
		return false
	}
	n, ok := t.nodes.Get(node)
	return ok && !n.ReachesBackend(b) && t.allKnow(commandSet17)
}

// outOfReach reports whether a node's copy of a volume cannot be used: the node is dead, or its pool has failed.
func (t *tables) outOfReach(node NodeID, v *Volume) bool {
	return t.isDead(node) || t.poolFailed(node, v.Backend())
}

// FailedPool returns a pool with a volume of the instance that its node cannot use.
func (v *View) FailedPool(in *Instance) (VolumeBackend, bool) { return tablesOf(v).failedPool(in) }

func (t *tables) failedPool(in *Instance) (VolumeBackend, bool) {
	for v := range t.local(in.ID) {
		if v.File.Node == in.Node && t.poolFailed(in.Node, v.Backend()) {
			return v.Backend(), true
		}
	}
	return VolumeBackend{}, false
}

func (s volumeState) reportLostCopy(o *ReportLostCopy) ([]string, *Error) {
	if err := checkText("The note", o.Note); err != nil {
		return nil, err
	}
	v, ok := s.t.volumes.Get(o.Volume)
	lost := false
	switch {
	case o.At.Node == "":
	case o.Pool != "":
		s.instance().damageCopiesIn(o.At.Node, o.Pool, o.Since)
		s.distrustFormerFiles(o.At.Node, o.Pool, o.Since)
		return nil, nil
	case o.Snapshot != "":
		lost = s.backup().loseSnapshotCopy(o.Snapshot, o.At, o.Note) || s.loseSnapshot(SnapshotID(o.Snapshot), o.At.Node, o.Note)
	case ok && v.File.Edition == o.Edition && v.File.SizeGiB > 0 && !v.File.Remove && !v.Backend().ClusterWide():
		lost = s.loseCopy(v, o.At, o.Since, o.Note)
	}
	if !lost {
		return nil, Errorf(Stale, "The copy is no longer in use.")
	}
	return nil, nil
}

// loseSnapshot reports whether a volume's snapshot had its file on the node. The record keeps its
// file, so that an administrator can reset its status if that returns.
func (s volumeState) loseSnapshot(id SnapshotID, node NodeID, note string) bool {
	old, ok := s.t.snapshots.Get(id)
	if !ok || !s.t.allKnow(CommandSet20) || old.File.Node != node || old.Status != SnapshotAvailable || !old.Movable() {
		return false
	}
	n := old.Clone()
	n.Status, n.Fault = SnapshotError, clip("The snapshot on "+s.t.hostInText(node)+" is lost: "+note+".", maxText)
	s.saveSnapshot(n)
	if v, ok := s.t.volumes.Get(n.Volume); ok {
		s.announceVolume(v, "volume.copy_lost", true, clip("Its snapshot "+cmp.Or(n.Name, string(n.ID))+" is lost: "+note+".", maxText))
	}
	return true
}

// loseCopy reports whether the file at a location was one of a volume's complete copies.
func (s volumeState) loseCopy(old *Volume, at VolumePlace, since Time, note string) bool {
	v, lost := old.Clone(), "The copy on "+s.t.hostInText(at.Node)+" is lost: "+note
	where := lost + "."
	for _, a := range old.Attachments {
		if in, ok := s.t.instances.Get(a.Instance); ok && s.instance().loseVolumeCopy(in, old, at, note) {
			s.loseServersFile(old.ID, at, since, lost)
			return true
		}
	}
	switch {
	case at == old.File.Copy.At():
		s.leaveFormerCopy(v)
		where += " A new one will be made."
	case at != old.File.At():
		return false
	case old.File.Whole && !s.t.written(old):
		s.announceVolume(v, "volume.copy_lost", true, clip(where, maxText))
		s.volumeArrives(old)
		return true
	case old.File.Copy.Serves() && !s.t.written(old):
		s.recallVolume(v)
		s.exchange(v)
		s.leaveFormerCopy(v)
		where += " The volume continues from its second copy."
	default:
		s.markLost(v, since, lost)
		if where = v.Fault; v.Fault == old.Fault && v.Status == old.Status && v.File == old.File {
			return true
		}
	}
	s.announceVolume(v, "volume.copy_lost", true, clip(where, maxText))
	s.saveVolume(v)
	s.instance().outdateReplicasOf(v, ReplicaBuilding)
	return true
}

// loseServersFile marks the file of a volume whose server is marked as damaged for it. The server's mark
// ends with its rebuild or deletion, and the volume's does not.
func (s volumeState) loseServersFile(id VolumeID, at VolumePlace, since Time, why string) {
	if old, ok := s.t.volumes.Get(id); ok && old.File.At() == at && s.t.allKnow(commandSet18) {
		v := old.Clone()
		if s.markLost(v, since, why); v.File != old.File {
			s.saveVolume(v)
		}
	}
}

// distrustFormerFiles keeps a reverted move from going back to the files that it has left in a pool
// which has since lost their writes.
func (s volumeState) distrustFormerFiles(node NodeID, pool string, since Time) {
	for _, old := range collect(prefixed(&s.t.orphanedFiles, string(node)+sep)) {
		if f := *old; f.Whole && f.Created > since && f.Backend().Name() == pool && s.t.allKnow(commandSet18) {
			f.Whole = false
			s.putOrphanedFile(&f)
		}
	}
}
