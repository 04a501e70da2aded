package cluster

// A hypervisor ends the mirror of a disk before it copies the disk, so a snapshot or a clone makes
// the instance's replica stale. A reflink leaves the mirror alone. Apply decides which of the two
// the node uses and records that in the snapshot or the clone, because the replica may stay current
// only if the node has no other choice.

// reflinks reports whether a node copies a volume with a reflink.
func (t *tables) reflinks(v *Volume, at NodeID) bool {
	if b := v.Backend(); b.named() {
		status, ok := t.poolStatus(b, at)
		return ok && status.Reflinks && !b.ClusterWide()
	}
	n, ok := t.nodes.Get(at)
	return ok && n.Host.Reflinks && !v.Backend().ClusterWide() && t.allKnow(SnapshotCommands)
}

// mirrorable is atRest for a volume that only has to be left to its guest's mirror.
func (t *tables) mirrorable(v *Volume) bool {
	whole := v.File.SizeGiB == v.SizeGiB || v.Status == VolumeErrorExtending
	return whole && v.File.SizeGiB > 0 && v.Upload == nil && !v.File.Remove && !t.isCopiedBy(v.ID, "", false)
}

// alignReflinks clears Reflink in snapshots that are taken together with one that does not have it.
// The hypervisor then copies all of them in one job.
func (s volumeState) alignReflinks(made []*VolumeSnapshot) {
	copied := map[SnapshotPurpose]bool{}
	for _, n := range made {
		if n.For.Together && n.Status == SnapshotCreating && !n.File.Reflink {
			copied[*n.For] = true
		}
	}
	for i, n := range made {
		if n.File.Reflink && copied[*n.For] {
			made[i] = n.Clone()
			made[i].File.Reflink = false
			s.putSnapshot(made[i])
		}
	}
}
