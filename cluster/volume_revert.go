package cluster

import (
	"bytes"
	"cmp"
)

// The statuses of a volume and of its snapshot during a revert.
const (
	VolumeReverting   VolumeStatus   = "reverting"
	SnapshotRestoring SnapshotStatus = "restoring"
)

// RevertVolume gives a detached volume the content of its latest snapshot. The snapshot's node
// copies it to a new place, and one command then makes the copy the volume's file. Until then the
// old file is untouched, so a revert can be cancelled at any time. A local volume ends up on the
// snapshot's node.
type RevertVolume struct {
	ID       VolumeID   `json:"id"`
	Snapshot SnapshotID `json:"snapshot"`
}

// Kind implements Op.
func (*RevertVolume) Kind() Kind { return 420 }

func (s volumeState) revertVolume(o *RevertVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	if !ok {
		return nil, missingVolume(o.ID)
	}
	latest, err := s.t.revertTarget(old, o.Snapshot)
	if err != nil {
		return nil, err
	}
	if err := s.t.checkRevert(old, latest); err != nil {
		return nil, err
	}
	v, n := old.Clone(), latest.Clone()
	if n.File.Format == "" { // The snapshot has no file: the volume had not been written to yet.
		s.replaceFile(v, VolumePlace{Place: v.newPlace()}, 0, fromData(s.t.snapshotData(n)))
		v.Source = n.Source
		s.saveVolume(v)
		return []string{string(v.ID)}, nil
	}
	if n.Backend().NeedsOwner() && s.t.isDead(n.File.Node) {
		n.File.Node = s.chooseOwner(n.Backend(), n.File.Node)
	}
	node, ok := s.t.nodes.Get(n.File.Node)
	if !ok || s.t.isDead(node.ID) {
		return nil, Errorf(Conflict, "Volume %s cannot be reverted now: no node that can read snapshot %s is up.", v.ID, n.ID)
	}
	if n.File.RevertTo = ""; v.Backend() != n.Backend() {
		if !node.ReachesBackend(v.Backend()) {
			return nil, s.t.unreachable(node, v.Backend())
		}
		n.File.RevertTo = PoolRef(string(v.Backend().kind) + ":" + v.Backend().name)
	}
	n.File.RevertGiB = v.rewrittenGiB(node.ID, n.File.UsedGiB)
	if err := s.t.checkPoolSpace(v.Backend(), node, cmp.Or(n.File.RevertGiB, v.SizeGiB)); err != nil {
		return nil, err
	}
	n.Status, n.File.RevertPlace = SnapshotRestoring, v.newPlace()
	v.Status, v.Fault = VolumeReverting, ""
	n.Generation++
	v.Generation++
	s.saveVolume(v)
	s.saveSnapshot(n)
	return []string{string(v.ID)}, nil
}

// snapshotData describes the data of a volume's snapshot.
func (t *tables) snapshotData(n *VolumeSnapshot) Timeline {
	return n.Timeline.orFirst(t.clusterID(), string(n.Volume), n.Times.Created)
}

// revertBackend returns the storage to which a revert copies the snapshot.
func (n *VolumeSnapshot) revertBackend() VolumeBackend {
	if n.File.RevertTo != "" {
		return n.File.RevertTo.backend()
	}
	return n.Backend()
}

// revertTarget returns the snapshot with the given ID if it is the volume's latest.
func (t *tables) revertTarget(v *Volume, id SnapshotID) (*VolumeSnapshot, *Error) {
	var latest *VolumeSnapshot
	for n := range resolved(&t.snapshotsOf, &t.snapshots, string(v.ID)+sep) {
		if n.File.Remove || n.Project != v.Project {
			continue
		}
		if latest == nil || n.Times.Created > latest.Times.Created || n.Times.Created == latest.Times.Created && n.ID == id {
			latest = n
		}
	}
	switch {
	case latest == nil:
		return nil, Errorf(Invalid, "Volume %s has no snapshots.", v.ID)
	case latest.ID != id:
		return nil, Errorf(Invalid, "Volume %s can be reverted only to its latest snapshot, which is %s. "+
			"To use an earlier one, create a volume from it.", v.ID, latest.ID)
	}
	return latest, nil
}

// checkRevert applies Cinder's rules, and refuses a snapshot whose data cannot become the volume's.
func (t *tables) checkRevert(v *Volume, n *VolumeSnapshot) *Error {
	switch {
	case v.SizeGiB != n.SizeGiB:
		return Errorf(Invalid, "Volume %s has %d GiB and cannot be reverted to snapshot %s, which has %d GiB. "+
			"Create a volume from the snapshot instead.", v.ID, v.SizeGiB, n.ID, n.SizeGiB)
	case v.Status != VolumeAvailable:
		return Errorf(Conflict, "Invalid volume: Volume %s status must be available to revert, it is %s.", v.ID, v.Status)
	case len(v.Attachments) > 0:
		return Errorf(Conflict, "Invalid volume: Volume %s must be detached to revert.", v.ID)
	case n.Status != SnapshotAvailable:
		return Errorf(Conflict, "Invalid snapshot: Snapshot %s status must be available to revert, it is %s.", n.ID, n.Status)
	case n.File.Format == "" && (n.File.Node != "" || n.Fault != "" || n.Source.Copies()):
		return Errorf(Conflict, "Invalid snapshot: The data of snapshot %s is incomplete or lost.", n.ID)
	case v.Backend() != n.Backend() && !t.allKnow(commandSet16) || !bytes.Equal(v.Secret, n.Secret):
		return Errorf(Invalid, "Volume %s was retyped to another backend or encryption after snapshot %s was taken. "+
			"Create a volume from the snapshot instead.", v.ID, n.ID)
	case t.backingUp(v.ID, "") || t.backingUp(v.ID, n.ID):
		return Errorf(Conflict, "Invalid volume: Volume %s or its snapshot is being backed up.", v.ID)
	case v.File.Next.Node != "" || t.isCopied(v.ID, ""):
		return Errorf(Conflict, "Invalid volume: Volume %s is being moved or copied.", v.ID)
	}
	return nil
}

// revertReported handles the report of the snapshot's node that it has made the copy for a revert,
// or why it could not.
func (s volumeState) revertReported(old *VolumeSnapshot, r *SnapshotReport) {
	vol, ok := s.t.volumes.Get(old.Volume)
	if !ok || r.Generation != old.Generation && r.Error != "" {
		return
	}
	n := old.Clone()
	switch {
	case r.Error != "":
		s.abandonRevert(n, n.File.Node)
		s.failRevert(n.Volume, r.Error)
		s.saveSnapshot(n)
	case r.Reverted == n.File.RevertPlace:
		v := vol.Clone()
		s.replaceFile(v, VolumePlace{n.File.Node, r.Reverted}, n.SizeGiB, fromData(s.t.snapshotData(n)))
		n.Status, n.File.RevertPlace = SnapshotAvailable, 0
		n.Generation++
		s.saveSnapshot(n)
		s.saveVolume(v)
	}
}

// abandonRevert ends the revert from a snapshot that is being changed, and permits the node to
// remove what it has copied.
func (s volumeState) abandonRevert(n *VolumeSnapshot, node NodeID) {
	s.orphanFile(&Volume{ID: n.Volume, SizeGiB: cmp.Or(n.File.RevertGiB, n.SizeGiB)}, VolumePlace{node, n.File.RevertPlace}, n.revertBackend())
	n.File.RevertPlace = 0
	n.Generation++
	if n.Status == SnapshotRestoring {
		n.Status = SnapshotAvailable
	}
}

// failRevert puts a volume in error, as Cinder does. A client could not tell an available volume
// from a reverted one.
func (s volumeState) failRevert(id VolumeID, why string) {
	old, ok := s.t.volumes.Get(id)
	if !ok || old.Status != VolumeReverting {
		return
	}
	v := old.Clone()
	v.Status = VolumeError
	if v.File.LostAt == 0 {
		v.Fault = clip("The revert failed, and the volume keeps its data. An administrator can reset its state: "+why, maxText)
	}
	v.Generation++
	v.Revision, v.Times.Updated = s.t.meta.Index, s.t.meta.Time
	s.putVolume(v) // saveVolume would change the snapshot, which the caller is about to store.
}

// settleRevertOfVolume cancels a revert when another command changes the volume's status. Every
// change of a volume passes through it, so the other commands need not know of reverts.
func (s volumeState) settleRevertOfVolume(v *Volume) {
	if old, ok := s.t.volumes.Get(v.ID); !ok || old.Status != VolumeReverting || v.Status == VolumeReverting {
		return
	}
	for _, old := range collect(resolved(&s.t.snapshotsOf, &s.t.snapshots, string(v.ID)+sep)) {
		if old.File.RevertPlace != 0 {
			n := old.Clone()
			s.abandonRevert(n, n.File.Node)
			s.saveSnapshot(n)
		}
	}
}

// settleRevertOfSnapshot is settleRevertOfVolume for the changes of a snapshot.
func (s volumeState) settleRevertOfSnapshot(n *VolumeSnapshot) {
	if n.File.RevertPlace == 0 || n.Status == SnapshotRestoring && n.File.Node != "" {
		return
	}
	old, _ := lookup(&s.t.snapshots, n.ID)
	s.abandonRevert(n, old.File.Node)
	s.failRevert(n.Volume, "the snapshot was deleted, reset or lost")
}

// reverts checks that each volume that is reverting has exactly one snapshot that is restoring.
func (c *verifier) reverts() {
	t := tablesOf(c.v)
	restoring := map[VolumeID]int{}
	for n := range values(&t.snapshots) {
		if (n.File.RevertPlace != 0) != (n.Status == SnapshotRestoring) {
			c.fail("snapshot %s is %s, and its revert does not match that", n.ID, n.Status)
		}
		if n.File.RevertPlace != 0 {
			restoring[n.Volume]++
		}
	}
	for v := range values(&t.volumes) {
		if n := restoring[v.ID]; n > 1 || (n == 1) != (v.Status == VolumeReverting) || n == 1 && len(v.Attachments) > 0 {
			c.fail("volume %s is %s with %d attachments, and %d snapshots are being restored", v.ID, v.Status, len(v.Attachments), n)
		}
	}
}

// outdateCopies gives up the second copies of a volume whose content is about to be replaced.
func (s volumeState) outdateCopies(v *Volume) {
	s.leaveVolumeCopy(v)
	for _, r := range chosen(&s.t.orphanedFiles, func(r *OrphanedFile) bool { return r.Volume == v.ID && r.Whole }) {
		c := *r
		c.Whole = false
		s.putOrphanedFile(&c)
	}
}

// keepOneCopy stores a volume that a standby writes, which has and asks for no second copy.
func (s volumeState) keepOneCopy(v *Volume) {
	delete(v.Metadata, KeyReplicas)
	s.outdateCopies(v)
	s.saveVolume(v)
}
