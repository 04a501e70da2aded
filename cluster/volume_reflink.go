package cluster

// Before command set 16, a node ends the mirror of a volume to copy it, unless Apply has
// recorded in the snapshot or the clone that it must use a reflink. Newer nodes choose the method
// themselves, and neither method ends a mirror.

// reflinks reports whether a node copies a volume with a reflink.
func (t *tables) reflinks(v *Volume, at NodeID) bool {
	if b := v.Backend(); b.named() {
		status, ok := t.poolStatus(b, at)
		return ok && status.Reflinks && !b.ClusterWide()
	}
	n, ok := t.nodes.Get(at)
	return ok && n.Host.Reflinks && !v.Backend().ClusterWide() && t.allKnow(commandSet14)
}

// mirrorable is atRest for a volume that only has to be left to its guest's mirror.
func (t *tables) mirrorable(v *Volume) bool {
	whole := v.File.SizeGiB == v.SizeGiB || v.Status == VolumeErrorExtending
	return whole && v.File.SizeGiB > 0 && !v.File.Remove && (t.allKnow(commandSet16) || !t.hypervisorReads(v))
}

// hypervisorReads reports whether a volume is being read for an image, or for a snapshot or a clone
// on a node without reflinks. The start of a new mirror would interrupt that.
func (t *tables) hypervisorReads(v *Volume) bool {
	return v.Upload != nil || t.isCopiedBy(v.ID, "", false)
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
