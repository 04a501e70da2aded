package cluster

import (
	"bytes"
	"cmp"
	"slices"
)

// RollBackServer gives a server the disks and the firmware state of one of its snapshots. It is a
// restore in place (see ReplaceServer) that reads the snapshot. The result names the server.
type RollBackServer struct {
	ID       string `json:"id"` // of the restore
	Snapshot string `json:"snapshot"`
	By       By     `json:"by,omitzero"`
}

// CloneServer creates a server from a snapshot. It is RestoreServerBackup with the snapshot's ID in
// place of the backup's. The result names the new server.
type CloneServer struct {
	As RestoreServerBackup `json:"as"`

	// Take begins a temporary snapshot, which is the one that is cloned. The new server exists at
	// once. Its restore waits until the snapshot is available, and fails with it.
	Take *CreateServerSnapshot `json:"take,omitempty"`
}

// Kind implements Op.
func (*RollBackServer) Kind() Kind { return 523 }
func (*CloneServer) Kind() Kind    { return 524 }

// backupOfSnapshot is the kind of what ServerSnapshot.AsBackup returns. It is never stored.
const backupOfSnapshot BackupKind = "snapshot"

var rollbackTransition = transition{
	action: "rollbackSnapshot", words: "roll back", event: "compute_rollback_snapshot", task: replaceTransition.task,
	from: []VMState{VMActive, VMStopped, VMPaused, VMSuspended, VMRescued, VMError}, during: []TaskState{TaskNone},
}

// AsBackup describes an available snapshot as the source of a restore. The result is in no catalog.
func (n *ServerSnapshot) AsBackup() *Backup {
	b := asBackupOf(n.Server, n.Project)
	b.ID, b.Kind, b.Status, b.Saved = BackupID(n.ID), backupOfSnapshot, BackupAvailable, n.Saved
	b.Times.Data = n.Created
	for _, d := range n.Disks {
		b.Stored.Disks = append(b.Stored.Disks, BackupDisk{d.Name, d.Bytes})
	}
	return b
}

// noun is what messages call the source of a restore.
func (b *Backup) noun() string {
	if b.Kind == backupOfSnapshot {
		return "snapshot"
	}
	return "backup"
}

// restoreSource returns the backup that a restore reads, or what stands for its snapshot.
func (t *tables) restoreSource(r *BackupRestore) (*Backup, bool) {
	if !r.FromSnapshot {
		return t.backups.Get(r.Backup)
	}
	n, ok := t.serverSnapshots.Get(string(r.Backup))
	if !ok || !n.restorable() {
		return nil, false
	}
	return n.AsBackup(), true
}

// snapshotObstacle says why a restore can no longer read its snapshot, or returns "".
func (t *tables) snapshotObstacle(r *BackupRestore) string {
	n, ok := t.serverSnapshots.Get(string(r.Backup))
	switch {
	case ok && n.Temporary && n.Status == ServerSnapshotError:
		return n.Fault
	case ok && n.Temporary && n.Status == ServerSnapshotCreating && n.Files.At.Node != "" && t.isDead(n.Files.At.Node):
		return "the original's host is down or was removed"
	case !ok || !n.restorable():
		return "the snapshot was deleted or lost"
	case r.Node != "" && n.hasFiles() && r.Node != n.Files.At.Node:
		return "the server was placed on another host than the snapshot"
	}
	return ""
}

// restorableSnapshot returns a snapshot if a new restore with the given ID may read it.
func (t *tables) restorableSnapshot(id, restore string, by By) (*ServerSnapshot, *Error) {
	n, err := t.findServerSnapshot(id)
	if err = firstOf(err, checkID("Restore", restore), checkText("The request", by.Request)); err != nil {
		return nil, err
	}
	switch {
	case !n.restorable():
		return nil, Errorf(Conflict, "Snapshot %q is not available: its status is %s.", n.Name, n.Status)
	case t.isRestored(BackupID(n.ID)):
		return nil, Errorf(Conflict, "Snapshot %q is being read by another rollback or clone.", n.Name)
	case n.hasFiles() && t.isDead(n.Files.At.Node):
		return nil, Errorf(Conflict, "Snapshot %q is on a host that is down.", n.Name)
	case n.Files.Next.Node != "":
		return nil, Errorf(Conflict, "Snapshot %q is still being moved to its server's host. Try again later.", n.Name)
	}
	return n, t.checkNewRestore(restore)
}

func (s backupState) rollBackServer(o *RollBackServer) ([]string, *Error) {
	n, err := s.t.restorableSnapshot(o.Snapshot, o.ID, o.By)
	if err != nil {
		return nil, err
	}
	in, err := s.instance().permitted(n.Server, &rollbackTransition)
	if err != nil {
		return nil, err
	}
	if err := firstOf(s.checkRollback(n, in), s.t.checkRollbackVolumes(n, in)); err != nil {
		return nil, err
	}
	ids, err := s.replaceWith(n.AsBackup(), in, &ReplaceServer{Restore: RestoreRequest{ID: o.ID, By: o.By}}, &rollbackTransition)
	if err == nil {
		s.beginReplicaRestore(o.ID, n)
	}
	return ids, err
}

func (s backupState) checkRollback(n *ServerSnapshot, in *Instance) *Error {
	switch {
	case in.Spec.Locked != "":
		return Errorf(Conflict, "Instance %s is locked", in.ID)
	case in.Op != nil || in.Mode.Await != "" || in.Mode.Reclaim != 0:
		return Errorf(Conflict, "Instance %s is in another operation", in.ID)
	case s.instance().serves(in.Node) != nil:
		return Errorf(Conflict, "The host of server %s is down.", in.ID)
	case n.hasFiles() && n.Files.At.Node != in.Node:
		return Errorf(Conflict, "Snapshot %q is not on its server's host yet.", n.Name)
	}
	for range s.t.creatingFrom(string(in.ID)) {
		return Errorf(Conflict, "Server %s is being backed up.", in.ID)
	}
	for other := range s.t.snapshotsOfServer(in.ID) {
		if other.Status == ServerSnapshotCreating {
			return Errorf(Conflict, "Snapshot %q of server %s is still being created.", other.Name, in.ID)
		}
	}
	return nil
}

// checkRollbackVolumes refuses a rollback unless each volume of the snapshot can take its data back.
func (t *tables) checkRollbackVolumes(n *ServerSnapshot, in *Instance) *Error {
	for i := range n.Saved.Volumes {
		saved := &n.Saved.Volumes[i]
		v, attached := t.replacedVolume(in.ID, saved)
		if !attached || v.ID != saved.ID {
			return Errorf(Conflict, "Volume %s was detached or deleted after snapshot %q was taken. "+
				"Attach it again, or clone the snapshot to a new server.", cmp.Or(saved.Name, string(saved.ID)), n.Name)
		}
		if !t.fitsSnapshot(n, saved.ID, v) {
			return Errorf(Conflict, "Volume %s was retyped to another backend or encryption after snapshot %q was taken. "+
				"Clone the snapshot to a new server instead.", v.ID, n.Name)
		}
	}
	return nil
}

// fitsSnapshot reports whether the data of a saved volume can become that of v as it is. Older nodes
// cannot copy it into or out of Ceph.
func (t *tables) fitsSnapshot(n *ServerSnapshot, saved VolumeID, v *Volume) bool {
	d := n.Disks[n.DiskIndex(string(saved))]
	return (t.allKnow(commandSet16) || d.Pool == v.Traits.Pool) && bytes.Equal(d.Secret, v.Secret)
}

func (s backupState) cloneServer(o *CloneServer) ([]string, *Error) {
	as := o.As
	if o.Take != nil {
		if err := s.takeTemporarySnapshot(o.Take); err != nil {
			return nil, err
		}
		as.Restore.Backup = BackupID(o.Take.ID)
	}
	n, err := s.t.restorableSnapshot(string(as.Restore.Backup), as.Restore.ID, as.Restore.By)
	if err != nil {
		return nil, err
	}
	if as.Project != n.Project || len(as.Server.Volumes) != len(n.Saved.Volumes) {
		return nil, Errorf(Invalid, "A clone must be in the snapshot's project, and needs one new volume for each of the snapshot's.")
	}
	// A server group could forbid the snapshot's host, so a clone joins none.
	if as.Spec.Scheduling = (Scheduling{Zone: as.Spec.Scheduling.Zone}); n.hasFiles() {
		// Only that node can read the files. followPlacement lifts the constraint.
		as.Spec.Scheduling.Host = s.node().nodeName(n.Files.At.Node)
	}
	as.Server.Volumes = slices.Clone(as.Server.Volumes)
	for i, saved := range n.Saved.Volumes {
		if nv := &as.Server.Volumes[i]; nv.New != nil { // The LUKS container is copied as it is.
			nv.New = nv.New.Clone()
			nv.New.Secret = n.Disks[n.DiskIndex(string(saved.ID))].Secret
		}
	}
	ids, err := s.restoreAsNewServer(n.AsBackup(), &as)
	if err != nil {
		return nil, err
	}
	for i, saved := range n.Saved.Volumes {
		if v, _ := s.t.volumes.Get(as.Server.Volumes[i].New.ID); !s.t.fitsSnapshot(n, saved.ID, v) {
			return nil, Errorf(Conflict, "The volume type %q no longer has the backend that volume %s had.", saved.Type.Name, saved.ID)
		}
	}
	return ids, nil
}

// noteSnapshotRestore records the beginning or the result of a rollback or a clone in its snapshot.
func (s backupState) noteSnapshotRestore(r *BackupRestore, fault string) {
	if old, ok := s.t.serverSnapshots.Get(string(r.Backup)); ok && old.Status == ServerSnapshotAvailable {
		n := old.clone()
		n.Fault = fault
		s.saveServerSnapshot(n)
	}
}

// endSnapshotRestore is endRestore for a rollback or a clone.
func (s backupState) endSnapshotRestore(r *BackupRestore, failure, detail string) {
	n, ok := s.t.serverSnapshots.Get(string(r.Backup))
	if !ok {
		return
	}
	if s.resettleServerSnapshots(n.Server); r.Replica.Of != "" {
		return
	}
	defer s.deleteIfTemporary(n.ID)
	action, what := "server_snapshot.rolled_back", "The rollback of server "+string(r.Server.ID)
	if r.Server.ID != n.Server {
		action, what = "server_snapshot.cloned", "The clone to server "+string(r.Server.ID)
	}
	if failure == "" {
		s.event().link(s.announceServerSnapshot(n, action, false, what+" is complete."), r.Server.ID)
		return
	}
	s.event().link(s.announceServerSnapshot(n, action, true, what+" failed: "+cmp.Or(detail, failure)), r.Server.ID)
	s.noteSnapshotRestore(r, eventText(what+" failed: "+failure, maxBackupFault))
}
