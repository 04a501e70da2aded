package cluster

// This file has the snapshots that CloneServer takes for itself. The clone is planned from what the
// server's record says, before its node has read the disks.

// restorable reports whether a restore may have the snapshot as its source.
func (n *ServerSnapshot) restorable() bool {
	return n.Status == ServerSnapshotAvailable || n.Temporary && n.Status == ServerSnapshotCreating
}

// AwaitsSnapshot reports whether a restore must not begin yet, because its snapshot is not available.
func (v *View) AwaitsSnapshot(r *BackupRestore) bool { return tablesOf(v).awaitsSnapshot(r) }

func (t *tables) awaitsSnapshot(r *BackupRestore) bool {
	n, _ := lookup(&t.serverSnapshots, string(r.Backup))
	return n.Temporary && n.Status != ServerSnapshotAvailable && !r.Abandoned
}

func (s backupState) takeTemporarySnapshot(o *CreateServerSnapshot) *Error {
	if _, err := s.createServerSnapshot(o); err != nil {
		return err
	}
	made, _ := s.t.serverSnapshots.Get(o.ID)
	n := made.clone()
	n.Temporary = true
	s.putServerSnapshot(n)
	return nil
}

// outgrowsClone reports whether a disk has turned out to be larger than its clone was planned for.
func (n *ServerSnapshot) outgrowsClone(bytes []int64) bool {
	for i, d := range n.Disks {
		if n.Temporary && giBFor(bytes[i]) > d.SizeGiB {
			return true
		}
	}
	return false
}

// dropBaseOfClone records that the root disk of a waiting clone will be complete without its image.
func (s backupState) dropBaseOfClone(n *ServerSnapshot) {
	for _, old := range chosen(&s.t.backupRestores, func(r *BackupRestore) bool { return string(r.Backup) == n.ID && !r.Abandoned }) {
		clone, _ := s.t.instances.Get(old.Server.ID)
		r, in := *old, clone.Clone()
		r.Server.Images, in.Images = withoutBootDisk(r.Server.Images), withoutBootDisk(in.Images)
		s.putBackupRestore(&r)
		s.instance().saveInstance(in)
	}
}

func (s backupState) deleteIfTemporary(id string) {
	if n, ok := s.t.serverSnapshots.Get(id); ok && n.Temporary && n.Status != ServerSnapshotDeleted {
		s.endServerSnapshot(n, ServerSnapshotDeleted, "")
	}
}
