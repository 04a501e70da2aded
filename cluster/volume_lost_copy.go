package cluster

import "strings"

// ReportLostCopy is a node's report that one of its files is missing, unreadable or out of date, as
// after the disk of a pool has been replaced. Another copy takes its place if there is one. It is
// refused with Stale if the state does not count on that file. See ProofCommands.
type ReportLostCopy struct {
	At       VolumePlace `json:"at"`
	Volume   VolumeID    `json:"volume,omitempty"`
	Edition  uint64      `json:"edition,omitempty"`  // VolumeFile.Edition
	Snapshot string      `json:"snapshot,omitempty"` // the ID of a ServerSnapshot, instead of Volume
	Note     string      `json:"note"`               // what is wrong, such as "its file is missing"

	// Pool stands instead of Volume for the kept and set-aside copies in that pool of At.Node. Those that
	// were consistent after Since are marked as damaged.
	Pool  string `json:"pool,omitempty"`
	Since Time   `json:"since,omitempty"`
}

// Kind implements Op.
func (*ReportLostCopy) Kind() Kind { return KindReportLostCopy }

const lostVolumeHint = " `kilonova volume recover` lists the copies that are left."

// Lost reports whether the volume's node has reported its file as lost, and no copy has taken its place.
func (v *Volume) Lost() bool { return strings.HasSuffix(v.Fault, lostVolumeHint) }

// lostFault returns the fault of a lost volume, from a sentence without its full stop.
func lostFault(why string) string {
	return clip(why, maxText-len(lostVolumeHint)-1) + "." + lostVolumeHint
}

// checkNotLost refuses to move a lost volume, as its destination would take an outdated file for a good one.
func (v *Volume) checkNotLost() *Error {
	if v.Lost() {
		return Errorf(Conflict, "Volume %s cannot move. %s", v.ID, v.Fault)
	}
	return nil
}

// noteFault records why something has failed, unless the volume is lost. That is then the cause, and
// says what helps.
func (v *Volume) noteFault(why string) {
	if !v.Lost() {
		v.Fault = why
	}
}

// poolFailed reports whether a living node cannot use a pool that only it has.
func (t *tables) poolFailed(node NodeID, b VolumeBackend) bool {
	if b.ClusterWide() || b.Default() {
		return false
	}
	n, ok := t.nodes.Get(node)
	return ok && !n.ReachesBackend(b) && t.allKnow(ProofCommands)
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
	if err := firstOf(s.t.checkUpgraded(ProofCommands, "Reporting a lost copy"), checkText("The note", o.Note)); err != nil {
		return nil, err
	}
	v, ok := s.t.volumes.Get(o.Volume)
	lost := false
	switch {
	case o.At.Node == "":
	case o.Pool != "":
		s.instance().damageCopiesIn(o.At.Node, o.Pool, o.Since)
		return nil, nil
	case o.Snapshot != "":
		lost = s.backup().loseSnapshotCopy(o.Snapshot, o.At, o.Note)
	case ok && v.File.Edition == o.Edition && v.File.SizeGiB > 0 && !v.File.Remove && !v.Backend().ClusterWide():
		lost = s.loseCopy(v, o.At, o.Note)
	}
	if !lost {
		return nil, Errorf(Stale, "The copy is no longer in use.")
	}
	return nil, nil
}

// loseCopy reports whether the file at a location was one of a volume's complete copies.
func (s volumeState) loseCopy(old *Volume, at VolumePlace, note string) bool {
	v, lost := old.Clone(), "The copy on "+s.node().nodeName(at.Node)+" is lost: "+note
	where := lost + "."
	for _, a := range old.Attachments {
		if in, ok := s.t.instances.Get(a.Instance); ok && s.instance().loseVolumeCopy(in, old, at, note) {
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
		where = lostFault(lost)
		if v.Fault = where; v.Status == VolumeAvailable {
			v.Status = VolumeError
		}
		if v.Fault == old.Fault && v.Status == old.Status {
			return true
		}
	}
	s.announceVolume(v, "volume.copy_lost", true, clip(where, maxText))
	s.saveVolume(v)
	return true
}
