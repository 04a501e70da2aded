package cluster

import "slices"

// deletable are the statuses in which Cinder deletes a volume.
var deletable = []VolumeStatus{VolumeAvailable, VolumeError, VolumeErrorDeleting, VolumeErrorExtending, VolumeErrorRestoring, VolumeDeleting, VolumeImporting}

func (s volumeState) deleteVolume(o *DeleteVolume) ([]string, *Error) {
	v, ok := s.t.volumes.Get(o.ID)
	if !ok {
		return nil, missingVolume(o.ID)
	}
	if err := s.t.checkNotStandby(BackupOfVolume, string(o.ID)); err != nil {
		return nil, err
	}
	var snapshots []*VolumeSnapshot
	for n := range resolved(&s.t.snapshotsOf, &s.t.snapshots, string(o.ID)+sep) {
		if !n.File.Remove {
			snapshots = append(snapshots, n)
		}
	}
	others := slices.ContainsFunc(snapshots, func(n *VolumeSnapshot) bool { return n.Project != v.Project })
	blocked := len(snapshots) > 0 && !v.File.Remove && (!o.Cascade || others && !o.Force)
	if !o.Force && !v.File.Remove {
		err := v.checkUngrouped("deleted")
		for _, n := range snapshots {
			err = firstOf(err, n.checkUngrouped("deleted with its volume"))
		}
		if err != nil {
			return nil, err
		}
	}
	switch {
	case blocked && others && len(v.Attachments) == 0 && s.t.allKnow(commandSet17):
		return nil, invalidVolume("Volume %s must not be disassociated from snapshots after volume transfer: its former project still has "+
			"a snapshot, an image or a template of it. Ask that project or an administrator to delete it.", v.ID)
	case len(v.Attachments) > 0 || blocked || !o.Force && !slices.Contains(deletable, v.Status):
		return nil, invalidVolume("Volume status must be available or error or error_restoring or error_extending or error_managing and must " +
			"not be migrating, attached, belong to a group, have snapshots, awaiting a transfer, or be disassociated from snapshots after " +
			"volume transfer.")
	case s.t.isCopied(v.ID, ""):
		return nil, invalidVolume("Volume %s is being copied to another one.", v.ID)
	}
	for _, n := range snapshots {
		if s.t.isCopied("", n.ID) {
			return nil, Errorf(Invalid, "Invalid snapshot: Snapshot %s is being copied to a volume.", n.ID)
		}
	}
	for _, n := range snapshots {
		s.endSnapshot(n)
	}
	s.endVolume(v)
	return []string{string(o.ID)}, nil
}

func (s volumeState) hasSnapshots(id VolumeID) bool {
	for n := range resolved(&s.t.snapshotsOf, &s.t.snapshots, string(id)+sep) {
		if !n.File.Remove {
			return true
		}
	}
	return false
}

// isCopied tells whether the file of a volume, or of a snapshot, is being copied to a new volume or snapshot.
func (t *tables) isCopied(id VolumeID, snapshot SnapshotID) bool {
	return t.isCopiedBy(id, snapshot, true)
}

// isCopiedBy is isCopied, which counts reflinks only if asked to.
func (t *tables) isCopiedBy(id VolumeID, snapshot SnapshotID, reflinks bool) bool {
	var node NodeID
	var b VolumeBackend
	if v, ok := t.volumes.Get(id); ok {
		node, b = v.File.Node, v.Backend()
		for n := range resolved(&t.snapshotsOf, &t.snapshots, string(id)+sep) {
			if n.Status == SnapshotCreating && n.File.Format == "" && !t.leftBehind(n, node) && (reflinks || !n.File.Reflink) {
				return true
			}
		}
	} else if n, ok := t.snapshots.Get(snapshot); ok {
		node, b = n.File.Node, n.Backend()
	}
	if !b.ClusterWide() {
		return node != "" && t.isCopiedOn(node, id, snapshot, reflinks)
	}
	for n := range values(&t.nodes) { // whoever tends the copy
		if (!b.BuiltIn() || n.SharesVolumes()) && t.isCopiedOn(n.ID, id, snapshot, reflinks) {
			return true
		}
	}
	return false
}

// leftBehind tells whether a snapshot was being made on a node that died, when the volume's file became the copy on another one. Nothing reads that.
func (t *tables) leftBehind(n *VolumeSnapshot, file NodeID) bool {
	return !n.Backend().ClusterWide() && n.File.Node != file
}

func (t *tables) isCopiedOn(node NodeID, id VolumeID, snapshot SnapshotID, reflinks bool) bool {
	for v := range resolved(&t.volumesOn, &t.volumes, string(node)+sep) {
		making := v.Source.Copies() && v.File.SizeGiB == 0 && !v.File.Remove && v.Fault == ""
		if making && v.Source.Volume == id && v.Source.Snapshot == snapshot && (reflinks || !v.Source.Reflink) {
			return true
		}
	}
	return false
}

// endVolume has a volume go: at once when nothing of it is anywhere, else when its node has removed the file. Asked for
// again, the node tries again.
func (s volumeState) endVolume(v *Volume) {
	if v.File.Next.Node != "" {
		v = v.Clone()
		s.recallVolume(v)
		s.saveVolume(v)
	}
	if v.File.Node == "" && (v.File.SizeGiB == 0 || !v.Backend().NeedsOwner()) {
		s.dropVolume(v)
		return
	}
	c := v.Clone()
	if c.File.Node == "" {
		c.File.Node = s.chooseOwner(v.Backend(), "")
	}
	c.File.Remove, c.Status, c.Upload, c.Transfer, c.Fault = true, VolumeDeleting, nil, nil, ""
	c.Generation++
	s.saveVolume(c)
}

// chooseOwner is a node other than but that can work on a backend; "" when there is none.
func (s volumeState) chooseOwner(b VolumeBackend, but NodeID) NodeID {
	for n := range values(&s.t.nodes) {
		if n.ID != but && n.ReachesBackend(b) && n.Host.Ready {
			return n.ID
		}
	}
	return ""
}

// removeVolumesFrom takes a node that is removed from what is known of volumes and snapshots. What was only there is lost.
func (s volumeState) removeVolumesFrom(n *Node) {
	s.failGroupSnapshotsOn(n.ID)
	s.recallSnapshotsFrom(n.ID)
	for _, v := range collect(resolved(&s.t.volumesTo, &s.t.volumes, string(n.ID)+sep)) {
		c := v.Clone()
		s.recallVolume(c)
		s.saveVolume(c)
	}
	for _, v := range collect(resolved(&s.t.copiesOn, &s.t.volumes, string(n.ID)+sep)) {
		c := v.Clone()
		s.leaveCopiesOn(c, n.ID)
		s.saveVolume(c)
	}
	for _, v := range collect(resolved(&s.t.volumesOn, &s.t.volumes, string(n.ID)+sep)) {
		c := v.Clone()
		switch {
		case v.Backend().NeedsOwner():
			c.File.Node = s.chooseOwner(v.Backend(), n.ID)
		case v.File.Remove:
			s.dropVolume(v)
			continue
		default:
			s.loseFile(c, "The node "+s.t.hostInText(n.ID)+", which had the volume, was removed from the cluster.")
		}
		c.Generation++
		s.saveVolume(c)
	}
	for _, old := range collect(resolved(&s.t.snapshotsOn, &s.t.snapshots, string(n.ID)+sep)) {
		c := old.Clone()
		switch {
		case old.Backend().NeedsOwner():
			c.File.Node = s.chooseOwner(old.Backend(), n.ID)
		case old.File.Remove:
			s.dropSnapshot(old)
			continue
		default:
			c.File.Node, c.File.Format = "", ""
			c.Status, c.Fault = SnapshotError, "The node "+s.t.hostInText(n.ID)+", which had the snapshot, was removed from the cluster."
		}
		c.Generation++
		s.saveSnapshot(c)
		s.settleImage(c.For)
	}
	for _, r := range collect(prefixed(&s.t.orphanedFiles, string(n.ID)+sep)) {
		s.dropOrphanedFile(r)
		s.handOverOrphan(r)
	}
}

// loseFile puts a volume in error whose bytes are gone, unless it has a copy. Should it get a file again, that has a place of its own.
func (s volumeState) loseFile(v *Volume, why string) {
	s.recallVolume(v)
	if s.fallBack(v, why) {
		return
	}
	s.leaveVolumeCopy(v)
	if s.dropFile(v, 0, why); v.File.Given > 0 {
		s.setFile(v, VolumePlace{Place: v.newPlace()}, 0, fromNothing)
	}
}

// countVolumesOn counts what would be lost with a node.
func (s volumeState) countVolumesOn(id NodeID) (n int) {
	for v := range resolved(&s.t.volumesOn, &s.t.volumes, string(id)+sep) {
		if !v.Backend().ClusterWide() && !v.File.Remove {
			n++
		}
	}
	for snap := range resolved(&s.t.snapshotsOn, &s.t.snapshots, string(id)+sep) {
		if !snap.Backend().ClusterWide() && !snap.File.Remove {
			n++
		}
	}
	return n
}

// leaveOnDeadNode stores a volume in error and without a file, which is part of a kept copy by now.
func (s volumeState) leaveOnDeadNode(v *Volume, why string) {
	s.recallVolume(v)
	s.leaveVolumeCopy(v)
	s.leaveFile(v, v.File.At())
	s.dropFile(v, v.File.Edition, why)
	s.setFile(v, VolumePlace{Place: v.newPlace()}, 0, fromNothing)
	v.Generation++
	s.saveVolume(v)
}
