package cluster

import (
	"cmp"
	"slices"
)

// bornKey sorts what a project has newest first, then by ID downwards, as projectKey does instances.
func bornKey(p ProjectID, created Time, id string) string {
	return key(string(p), sortable(^uint64(created)), invert(id))
}

func attachmentKey(a *Attachment) string { return key(string(a.Instance), sortable(uint64(a.Number))) }

// takenGiB is the room that a volume takes on the node of its file, on the one that it is being brought to, and on that of its copy. What is shared takes none of a node's own.
func (v *Volume) takenGiB() int64 {
	if v.Backend().ClusterWide() || v.File.Node == "" {
		return 0
	}
	return max(v.SizeGiB, v.File.SizeGiB)
}

func (v *Volume) space() Space { return SpaceIn(v.Backend(), v.takenGiB()) }

// putVolume stores a volume. Its ID and time of creation never change.
func (s volumeState) putVolume(v *Volume) {
	old, had := s.t.volumes.Get(v.ID)
	if had {
		s.unindexVolume(old)
		s.former.noteVolume(old, v)
		s.backup().touchRestore(old.Restore)
	}
	s.instance().touch(v)
	s.backup().touchBackupsOfVolume(v)
	if v.Source.Copies() {
		s.instance().touchOriginal(v.Source.Volume)
	}
	s.t.volumes.Set(v.ID, v)
	s.t.indexForLists(v)
	s.t.volumesIn.Set(bornKey(v.Project, v.Times.Created, string(v.ID)), v.ID)
	s.t.volumesIn.Set(bornKey("", v.Times.Created, string(v.ID)), v.ID)
	s.t.volumesOn.Set(key(string(v.File.Node), string(v.ID)), v.ID)
	if to := v.File.Next.Node; to != "" {
		s.t.volumesTo.Set(key(string(to), string(v.ID)), v.ID)
	}
	for _, to := range []NodeID{v.File.Copy.Node, v.File.Copy.Next.Node} {
		if to != "" {
			s.t.copiesOn.Set(key(string(to), string(v.ID)), v.ID)
		}
		s.reserve(to, v.space(), 1)
	}
	s.touchCopy(v)
	if v.Traits.Multiattach {
		s.t.multiattach.Set(string(v.ID), v.ID)
	}
	if v.File.Unchecked != (UncheckedFile{}) {
		s.t.unchecked.Set(string(v.ID), v.ID)
	}
	if v.hasFormerLossMark() || v.hasFormerRemovalMark() {
		s.t.formerLossMarks.Set(string(v.ID), v.ID)
	}
	for i := range v.Attachments {
		s.t.volumesOf.Set(attachmentKey(&v.Attachments[i]), v.ID)
		if v.Attachments[i].State != Attached {
			s.t.moving.Set(key(string(v.Attachments[i].Instance), string(v.ID)), v.ID)
		}
		if v.AsksCopy() {
			s.t.asking.Set(key(string(v.Attachments[i].Instance), string(v.ID)), v.ID)
		}
	}
	if v.Transfer != nil {
		s.t.transfers.Set(string(v.Transfer.ID), v.ID)
	}
	if v.Group != "" {
		s.t.groupVolumes.Set(key(string(v.Group), string(v.ID)), v.ID)
	}
	s.quota().store(v.Project, v.charge(), 1)
	s.quota().remeterVolume(v)
	s.reserve(v.File.Node, v.space().Add(v.retypeTaken()), 1)
	s.reserve(v.File.Next.Node, v.space(), 1)
}

func (s volumeState) dropVolume(v *Volume) {
	if stored, ok := s.t.volumes.Delete(v.ID); ok {
		s.backup().touchRestore(stored.Restore)
	}
	s.t.volumeNotes.Delete(string(v.ID))
	s.unindexVolume(v)
	s.settleVolumeGroup(v.Group)
}

func (s volumeState) unindexVolume(v *Volume) {
	s.backup().touchBackupsOfVolume(v)
	s.instance().touch(v)
	s.t.volumesIn.Delete(bornKey(v.Project, v.Times.Created, string(v.ID)))
	s.t.volumesIn.Delete(bornKey("", v.Times.Created, string(v.ID)))
	s.t.volumesOn.Delete(key(string(v.File.Node), string(v.ID)))
	s.t.groupVolumes.Delete(key(string(v.Group), string(v.ID)))
	s.t.multiattach.Delete(string(v.ID))
	s.t.formerLossMarks.Delete(string(v.ID))
	s.t.unchecked.Delete(string(v.ID))
	s.t.unindexForLists(v)
	s.t.volumesTo.Delete(key(string(v.File.Next.Node), string(v.ID)))
	for _, to := range []NodeID{v.File.Copy.Node, v.File.Copy.Next.Node} {
		s.t.copiesOn.Delete(key(string(to), string(v.ID)))
		s.reserve(to, v.space(), -1)
	}
	for i := range v.Attachments {
		s.t.volumesOf.Delete(attachmentKey(&v.Attachments[i]))
		s.t.moving.Delete(key(string(v.Attachments[i].Instance), string(v.ID)))
		s.t.asking.Delete(key(string(v.Attachments[i].Instance), string(v.ID)))
	}
	if v.Transfer != nil {
		s.t.transfers.Delete(string(v.Transfer.ID))
	}
	s.quota().store(v.Project, v.charge(), -1)
	s.quota().remeterVolume(v)
	s.reserve(v.File.Node, v.space().Add(v.retypeTaken()), -1)
	s.reserve(v.File.Next.Node, v.space(), -1)
}

// saveVolume stores a changed volume.
func (s volumeState) saveVolume(v *Volume) {
	s.backup().holdVolume(v)
	s.settleRetype(v)
	s.settleRevertOfVolume(v)
	if old, ok := s.t.volumes.Get(v.ID); ok && old.Upload != nil && v.Upload == nil {
		s.instance().discardCapture(old.Upload.Image) // which is active if all went well
	}
	if v.Fault == "" && s.t.isLost(v) && !v.File.Remove { // A loss is explained for as long as it lasts.
		old, _ := lookup(&s.t.volumes, v.ID)
		v.Fault = old.Fault
	}
	v.Revision, v.Times.Updated = s.t.meta.Index, s.t.meta.Time
	s.putVolume(v)
	s.settleVolumeGroup(v.Group)
}

func (r *OrphanedFile) space() Space { return SpaceIn(r.Backend(), r.SizeGiB) }

func (s volumeState) putOrphanedFile(r *OrphanedFile) {
	if old, had := s.t.orphanedFiles.Set(orphanedFileKey(r), r); had {
		s.reserve(old.Node, old.space(), -1)
	}
	s.reserve(r.Node, r.space(), 1)
}

func (s volumeState) dropOrphanedFile(r *OrphanedFile) {
	s.t.orphanedFiles.Delete(orphanedFileKey(r))
	s.reserve(r.Node, r.space(), -1)
}

// taken is the room that a snapshot takes on the node of its file.
func (n *VolumeSnapshot) taken() Space {
	if n.File.RevertPlace != 0 { // The volume's new file is beside it.
		return n.space().Add(SpaceIn(n.revertBackend(), cmp.Or(n.File.RevertGiB, n.SizeGiB)))
	}
	return n.space()
}

func (s volumeState) putSnapshot(n *VolumeSnapshot) {
	if old, had := s.t.snapshots.Get(n.ID); had {
		s.unindexSnapshot(old)
	}
	s.instance().touchOriginal(n.Volume)
	s.t.snapshots.Set(n.ID, n)
	if n.Fault != "" {
		s.t.faultySnapshots.Set(key(string(n.Project), string(n.ID)), n.ID)
	}
	s.t.snapshotsIn.Set(bornKey(n.Project, n.Times.Created, string(n.ID)), n.ID)
	s.t.snapshotsIn.Set(bornKey("", n.Times.Created, string(n.ID)), n.ID)
	s.t.snapshotsOn.Set(key(string(n.File.Node), string(n.ID)), n.ID)
	s.t.snapshotsOf.Set(key(string(n.Volume), string(n.ID)), n.ID)
	if n.File.Next != "" {
		s.t.snapshotsTo.Set(key(string(n.File.Next), string(n.ID)), n.ID)
		s.reserve(n.File.Next, n.space(), 1)
	}
	if id := n.GroupSnapshot(); id != "" {
		s.t.groupedSnapshots.Set(key(string(id), string(n.ID)), n.ID)
	}
	s.quota().store(n.Project, n.charge(), 1)
	s.reserve(n.File.Node, n.taken(), 1)
}

func (s volumeState) dropSnapshot(n *VolumeSnapshot) {
	s.t.snapshots.Delete(n.ID)
	s.t.volumeNotes.Delete(string(n.ID))
	s.unindexSnapshot(n)
	s.dropStoredData(n)
	s.settleGroupSnapshot(n.GroupSnapshot())
}

func (s volumeState) unindexSnapshot(n *VolumeSnapshot) {
	s.backup().touchBackupsOf(string(n.Volume))
	s.t.snapshotsIn.Delete(bornKey(n.Project, n.Times.Created, string(n.ID)))
	s.t.snapshotsIn.Delete(bornKey("", n.Times.Created, string(n.ID)))
	s.t.snapshotsOn.Delete(key(string(n.File.Node), string(n.ID)))
	s.t.faultySnapshots.Delete(key(string(n.Project), string(n.ID)))
	s.t.snapshotsOf.Delete(key(string(n.Volume), string(n.ID)))
	if n.File.Next != "" {
		s.t.snapshotsTo.Delete(key(string(n.File.Next), string(n.ID)))
		s.reserve(n.File.Next, n.space(), -1)
	}
	s.t.groupedSnapshots.Delete(key(string(n.GroupSnapshot()), string(n.ID)))
	s.quota().store(n.Project, n.charge(), -1)
	s.reserve(n.File.Node, n.taken(), -1)
}

func (s volumeState) saveSnapshot(n *VolumeSnapshot) {
	s.settleRevertOfSnapshot(n)
	s.settleSnapshotMove(n)
	n.Revision, n.Times.Updated = s.t.meta.Index, s.t.meta.Time
	s.putSnapshot(n)
	s.settleGroupSnapshot(n.GroupSnapshot())
}

// volumesOf gives an instance's volumes, in the order in which they were attached. Unlike the view's it may be written through.
func (s volumeState) volumesOf(id InstanceID) []*Volume {
	return slices.Collect(resolved(&s.t.volumesOf, &s.t.volumes, string(id)+sep))
}
