package cluster

import (
	"cmp"
	"slices"
)

// maxServerSnapshots limits the snapshots of one server, whatever the quota.
const maxServerSnapshots = 64

// CreateServerSnapshot has a server's node take a snapshot. It replaces a failed snapshot of the
// same name. The result names the snapshot.
type CreateServerSnapshot struct {
	ID          string     `json:"id"`
	Server      InstanceID `json:"server"`
	Name        string     `json:"name"`
	Description string     `json:"description,omitempty"`
}

// DeleteServerSnapshot deletes a snapshot, or cancels its creation.
type DeleteServerSnapshot struct {
	ID string `json:"id"`
}

// ReportServerSnapshot is a node's report on its work at one location of a snapshot. It is Stale if
// that work is no longer wanted.
type ReportServerSnapshot struct {
	ID string      `json:"id"`
	At VolumePlace `json:"at"`

	// Started is committed before the node writes a new snapshot, and is accepted once. So a report
	// from before a restart cannot describe files that are being written again.
	Started bool `json:"started,omitempty"`

	// Error fails a creation. A move or a copy is only marked with it, and is retried.
	Error  string `json:"error,omitempty"`
	Detail string `json:"detail,omitempty"` // about Error, for administrators

	// Done says that the work is complete and durable. The other fields describe a new snapshot.
	Done     bool          `json:"done,omitempty"`
	Bytes    []int64       `json:"bytes,omitempty"` // of each disk
	Firmware FirmwareState `json:"firmware,omitzero"`
	Quiesced bool          `json:"quiesced,omitempty"`
	Overlay  bool          `json:"overlay,omitempty"` // the root disk needs ServerSnapshot.Base

	Removed bool `json:"removed,omitempty"` // the obsolete copy is gone
}

// Kind implements Op.
func (*CreateServerSnapshot) Kind() Kind { return 520 }
func (*DeleteServerSnapshot) Kind() Kind { return 521 }
func (*ReportServerSnapshot) Kind() Kind { return 522 }

var serverSnapshotTransition = transition{
	action: "snapshot", from: []VMState{VMActive, VMStopped, VMPaused, VMSuspended}, during: []TaskState{TaskNone},
}

// findServerSnapshot returns a snapshot that is not deleted.
func (t *tables) findServerSnapshot(id string) (*ServerSnapshot, *Error) {
	if err := t.checkUpgraded(commandSet15, "Snapshots of servers"); err != nil {
		return nil, err
	}
	n, ok := t.serverSnapshots.Get(id)
	if !ok || n.Status == ServerSnapshotDeleted {
		return nil, missing("Snapshot", clip(id, maxID))
	}
	return n, nil
}

// asBackupOf returns a backup that stands for a snapshot of the server in plans and descriptions.
func asBackupOf(server InstanceID, project ProjectID) *Backup {
	return &Backup{Kind: BackupOfServer, Project: project, Source: BackupSource{ID: string(server)}}
}

func (s backupState) createServerSnapshot(o *CreateServerSnapshot) ([]string, *Error) {
	if err := firstOf(s.t.checkUpgraded(commandSet15, "Snapshots of servers"), checkID("Snapshot", o.ID), checkName("The snapshot's name", o.Name),
		checkLines("The snapshot's description", o.Description, maxText)); err != nil {
		return nil, err
	}
	in, err := s.instance().permitted(o.Server, &serverSnapshotTransition)
	if err != nil {
		return nil, err
	}
	failed, err := s.checkNewServerSnapshot(o, in)
	if err != nil {
		return nil, err
	}
	source := asBackupOf(in.ID, in.Project)
	plan := s.t.planBackup(source)
	if why := cmp.Or(plan.failure, plan.wait, s.t.suspicion(in)); why != "" {
		return nil, Errorf(Conflict, "No snapshot can be taken now: %s.", why)
	}
	n := &ServerSnapshot{
		ID: o.ID, Name: o.Name, Description: o.Description, Project: in.Project, Server: in.ID,
		Status: ServerSnapshotCreating, Created: s.t.meta.Time, Saved: s.t.describeBackupSource(source),
		Files: ServerSnapshotFiles{At: VolumePlace{in.Node, 1}, Given: 1, Fingerprint: plan.fingerprint},
	}
	for _, d := range plan.Disks {
		disk := ServerSnapshotDisk{Name: d.Name, Bytes: d.Bytes, SizeGiB: max(1, giBFor(d.Bytes))}
		if v := d.Volume; v != nil {
			if s.t.backingUp(v.ID, "") && s.t.backupComesFirst(string(v.ID)) {
				return nil, Errorf(Conflict, "Volume %s is being backed up. Take the snapshot when that has ended.", v.ID)
			}
			disk.Type, disk.Secret = v.Type, v.Secret
			disk.setBackend(v.Backend())
		}
		n.Disks = append(n.Disks, disk)
	}
	if err := s.checkServerSnapshotFits(n); err != nil {
		return nil, err
	}
	if failed != nil {
		s.endServerSnapshot(failed, ServerSnapshotDeleted, "")
	}
	s.putServerSnapshot(n)
	return []string{n.ID}, nil
}

// checkNewServerSnapshot returns the failed snapshot that the new one replaces, if there is one.
func (s backupState) checkNewServerSnapshot(o *CreateServerSnapshot, in *Instance) (failed *ServerSnapshot, err *Error) {
	if _, exists := s.t.serverSnapshots.Get(o.ID); exists {
		return nil, Errorf(Conflict, "Snapshot %s exists already.", o.ID)
	}
	if s.instance().serves(in.Node) != nil {
		return nil, Errorf(Conflict, "The host of server %s is down.", in.ID)
	}
	if s.t.backupComesFirst(string(in.ID)) {
		return nil, Errorf(Conflict, "Server %s is being backed up. Take the snapshot when that has ended.", in.ID)
	}
	count := 0
	for n := range s.t.snapshotsOfServer(in.ID) {
		switch {
		case n.Name == o.Name && n.Status == ServerSnapshotError:
			failed = n
		case n.Name == o.Name:
			return nil, Errorf(Conflict, "Server %s already has a snapshot named %q.", in.ID, n.Name)
		case n.Status == ServerSnapshotCreating:
			return nil, Errorf(Conflict, "Snapshot %q of server %s is still being created.", n.Name, in.ID)
		default:
			count++
		}
	}
	if count >= maxServerSnapshots {
		return nil, Errorf(Conflict, "Server %s has %d snapshots, which is the limit. Delete one first.", in.ID, count)
	}
	return failed, nil
}

// backupComesFirst reports whether a backup of a server or a volume rules out a snapshot. A snapshot
// that copies a disk costs the backup an attempt, so frequent ones could otherwise make it fail.
func (t *tables) backupComesFirst(source string) bool {
	for b := range t.creatingFrom(source) {
		if b.Run.Attempts >= MaxBackupAttempts-1 || !t.allKnow(commandSet16) {
			return true
		}
	}
	return false
}

func (s backupState) checkServerSnapshotFits(n *ServerSnapshot) *Error {
	volumes, _ := n.charges()
	total, _ := n.SizeGiB()
	if err := firstOf(s.quota().checkStorageOf(n.Project, "", s.t.storageOf(n.Project, ""), Usage{Snapshots: 1, GiB: total}),
		s.quota().checkStorage(n.Project, volumes...)); err != nil {
		return err
	}
	return s.t.admitServerSnapshot(n)
}

func (s backupState) deleteServerSnapshot(o *DeleteServerSnapshot) ([]string, *Error) {
	n, err := s.t.findServerSnapshot(o.ID)
	if err != nil {
		return nil, err
	}
	if s.t.isRestored(BackupID(n.ID)) {
		return nil, Errorf(Conflict, "Snapshot %q is being read by a rollback or a clone.", n.Name)
	}
	s.endServerSnapshot(n, ServerSnapshotDeleted, "")
	return []string{n.ID}, nil
}

// endServerSnapshot fails or deletes a snapshot, and has its data removed.
func (s backupState) endServerSnapshot(old *ServerSnapshot, status ServerSnapshotStatus, fault string) {
	n := old.clone()
	n.Files.cancelMove()
	n.Files.dropCopies(func(SnapshotCopy) bool { return true })
	remover := s.poolRemover(n)
	if at := n.Files.At; at.Node != "" {
		n.Files.Obsolete = append(n.Files.Obsolete, ObsoleteSnapshotCopy{At: at, Pools: remover == ""})
	}
	if remover != "" {
		n.Files.Given++
		n.Files.Obsolete = append(n.Files.Obsolete, ObsoleteSnapshotCopy{At: VolumePlace{remover, n.Files.Given}, Pools: true})
	}
	n.Status, n.Fault, n.Files.At, n.Saved, n.Firmware = status, fault, VolumePlace{}, nil, FirmwareState{}
	for i := range n.Disks {
		n.Disks[i].Secret = nil
	}
	s.saveServerSnapshot(n)
}

// poolRemover returns a node that can remove a snapshot's disks in Ceph or on a SAN if its own node cannot, or "".
func (s backupState) poolRemover(n *ServerSnapshot) NodeID {
	own, exists := s.t.nodes.Get(n.Files.At.Node)
	for _, d := range n.Disks {
		if n.hasData() && d.Backend().ClusterWide() && (!exists || !own.ReachesBackend(d.Backend())) {
			return s.volume().chooseOwner(d.Backend(), "")
		}
	}
	return ""
}

func (s backupState) failServerSnapshot(n *ServerSnapshot, why, detail string) {
	fault := eventText("The snapshot failed: "+why+".", maxBackupFault)
	s.announceServerSnapshot(n, "server_snapshot.failed", true, cmp.Or(detail, fault))
	s.endServerSnapshot(n, ServerSnapshotError, fault)
	s.endScheduledSnapshot(n, fault)
}

func (s backupState) announceServerSnapshot(n *ServerSnapshot, action string, failed bool, message string) *LogEvent {
	e := &LogEvent{
		Action: action, Failed: failed, Message: message, ObjectType: "server_snapshot", Object: n.ID, ObjectName: n.Name,
	}
	s.event().setEventProject(e, n.Project)
	s.event().link(e, n.Server)
	if action == "server_snapshot.completed" || action == "server_snapshot.failed" {
		s.event().because(e, s.t.scheduleCause(n.Schedule))
	}
	s.event().announce(e)
	return e
}

func (s backupState) reportServerSnapshot(o *ReportServerSnapshot) ([]string, *Error) {
	old, ok := lookup(&s.t.serverSnapshots, o.ID)
	incoming, copying := old.Incoming(o.At.Node)
	var err *Error
	switch {
	case !ok || o.At.Node == "":
		err = Errorf(Stale, "Snapshot %.64s no longer exists.", o.ID)
	case o.Removed:
		n := old.clone()
		n.Files.Obsolete = slices.DeleteFunc(n.Files.Obsolete, func(c ObsoleteSnapshotCopy) bool { return c.At == o.At })
		s.saveServerSnapshot(n)
	case o.At == old.Files.Next:
		err = s.serverSnapshotMoved(old.clone(), o)
	case copying && o.At == incoming:
		s.serverSnapshotCopied(old.clone(), o)
	case o.At == old.Files.At && old.Status == ServerSnapshotCreating:
		s.serverSnapshotTaken(old.clone(), o)
	default:
		err = Errorf(Stale, "Snapshot %s was changed in the meantime.", old.ID)
	}
	if err != nil {
		return nil, err
	}
	return []string{o.ID}, nil
}

func (s backupState) serverSnapshotTaken(n *ServerSnapshot, o *ReportServerSnapshot) {
	switch invalid := checkRestoredFirmware(&o.Firmware); {
	case o.Error != "":
		s.failServerSnapshot(n, o.Error, o.Detail)
	case o.Started && n.Files.Started:
		s.failServerSnapshot(n, "the daemon on the server's host was restarted", "")
	case o.Started:
		n.Files.Started = true
		s.saveServerSnapshot(n)
	case invalid != nil:
		s.failServerSnapshot(n, invalid.Message, "")
	case !o.Done || len(o.Bytes) != len(n.Disks):
		s.failServerSnapshot(n, "the server's host did not report all disks", "")
	case n.outgrowsClone(o.Bytes):
		s.failServerSnapshot(n, "a disk is larger than the server's record says", "")
	default:
		for i, bytes := range o.Bytes {
			n.Disks[i].Bytes = bytes
		}
		if !o.Overlay {
			n.dropBase()
			s.dropBaseOfClone(n)
		}
		n.Status, n.Firmware, n.Quiesced = ServerSnapshotAvailable, o.Firmware, o.Quiesced
		s.announceServerSnapshot(n, "server_snapshot.completed", false, "The snapshot is available.")
		s.saveServerSnapshot(n)
		s.endScheduledSnapshot(n, "")
		s.resettleServerSnapshots(n.Server)
	}
}
