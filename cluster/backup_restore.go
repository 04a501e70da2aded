package cluster

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/tidwall/btree"
)

// This file follows a restore from its beginning to its end.
//
// One node writes every disk to a place that nothing else uses: a new place of each volume, and a
// new epoch of a server's own disks. One command then switches to all of them. Until then the old
// data is untouched, so a restore can be abandoned at any time, and any command that changes its
// server or its volumes abandons it.

// maxRestores limits the restores in progress, because every command passes over them all.
const maxRestores = 512

// BackupRestore is a restore in progress, or an abandoned one whose node has yet to clean up.
type BackupRestore struct {
	ID      string           `json:"id"`
	Backup  BackupID         `json:"backup"`
	Node    NodeID           `json:"node,omitempty"` // empty while the server waits for one
	Volumes []RestoredVolume `json:"volumes,omitempty"`
	Server  RestoredServer   `json:"server,omitzero"`
	RoomGiB int64            `json:"room_gib,omitempty"` // reserved on Node
	Attempt int              `json:"attempt,omitempty"`  // the highest that Node has reported

	PoolRoom PoolSpace `json:"pool_room,omitempty"` // as RoomGiB, in named pools

	// FromSnapshot says that Backup is the ID of a ServerSnapshot.
	FromSnapshot bool `json:"from_snapshot,omitempty"`

	Replica ReplicaRestore `json:"replica,omitzero"`

	// Instant lets the server start before its disks are written, and
	// Overlay is set once it may have. InFull says why it cannot although that was asked for.
	Instant bool            `json:"instant,omitempty"`
	Overlay *OverlayRestore `json:"overlay,omitempty"`
	InFull  string          `json:"in_full,omitempty"`
	Trial   bool            `json:"trial,omitempty"` // it is for a restore test or a drill

	// Abandoned permits Node to delete the server's new disks. The new places of the volumes are
	// orphaned files, which stay until Node reports that it has stopped writing.
	Abandoned bool `json:"abandoned,omitempty"`
}

// RestoredVolume is a volume that a restore writes.
type RestoredVolume struct {
	Disk   string   `json:"disk"` // the name in the backup
	Volume VolumeID `json:"volume"`
	Place  uint64   `json:"place"`

	New    bool         `json:"new,omitempty"`    // the restore created it
	Lost   bool         `json:"lost,omitempty"`   // it was in error before
	Attach AttachmentID `json:"attach,omitempty"` // its server gets it at the end

	UsedGiB int64 `json:"used_gib,omitempty"` // reserved in place of SizeGiB, in a rollback

	// These give the storage of Place, even after the volume is deleted.
	SizeGiB int64   `json:"size_gib"`
	Shared  bool    `json:"shared,omitempty"`
	Pool    string  `json:"pool,omitempty"`
	Storage PoolRef `json:"storage,omitempty"` // as VolumeTraits.Storage
}

// RestoredServer is the server that a restore writes. It is zero in the restore of a volume.
type RestoredServer struct {
	ID    InstanceID `json:"id,omitempty"`
	Epoch uint64     `json:"epoch,omitempty"` // that its own disks are made for

	// Replaces is the epoch of a server that keeps running on its old disks meanwhile. It is 0 for
	// one that has no node: a new or shelved server, or one whose node was removed.
	Replaces uint64 `json:"replaces,omitempty"`

	// These are what the server boots with afterwards.
	Image  ImageID     `json:"image,omitempty"`
	Boot   *BootSource `json:"boot,omitempty"`
	Images []BootImage `json:"images,omitempty"`

	// KeepsRoot means that the root volume is not restored, and so neither is the firmware state.
	KeepsRoot bool `json:"keeps_root,omitempty"`
}

// RestoreRequest is what all commands that begin a restore have in common.
type RestoreRequest struct {
	ID     string   `json:"id"` // of the restore
	Backup BackupID `json:"backup"`
	By     By       `json:"by,omitzero"`

	// AnyProject permits a destination outside the backup's project. It is for administrators.
	AnyProject bool `json:"any_project,omitempty"`

	// Instant starts a server from its backup at once, if its disks and its hypervisor allow that.
	Instant bool `json:"instant,omitempty"`
}

// ReportBackupRestore is the report of a restore's node. It is Stale if the restore has ended, and if
// it was abandoned and Discarded is not set.
type ReportBackupRestore struct {
	ID   string `json:"id"`
	Node NodeID `json:"node"`

	// Attempt counts the daemons that have worked on the restore. Each commits its number before it
	// writes, which makes the reports of earlier ones Stale.
	Attempt int `json:"attempt,omitempty"`

	Percent int    `json:"percent,omitempty"`
	Error   string `json:"error,omitempty"`  // abandons the restore; for its user
	Detail  string `json:"detail,omitempty"` // about Error, for administrators

	// Damaged says that Error is damage in the backup. Its verification is then requested, which marks
	// the damaged chunks so that later backups store them again.
	Damaged bool `json:"damaged,omitempty"`

	// Done says that all disks are complete and durable. Firmware goes with it.
	Done     bool          `json:"done,omitempty"`
	Firmware FirmwareState `json:"firmware,omitzero"`

	// Started says that the overlays of an instant restore exist. Firmware goes with it, and from then on
	// Error only says what the restore is waiting for. InFull says why the node cannot start a server so.
	Started bool   `json:"started,omitempty"`
	InFull  string `json:"in_full,omitempty"`

	// Discarded says that the node has stopped writing and has deleted the server's new disks.
	Discarded bool `json:"discarded,omitempty"`
}

// Kind implements Op.
func (*ReportBackupRestore) Kind() Kind { return 403 }

type backupRestoreTables struct {
	backupRestores btree.Map[string, *BackupRestore]
	restoresOn     btree.Map[string, string] // by node
}

func (backupRestoreTables) commands() []commandDef {
	return []commandDef{
		op("RestoreVolumeBackup", backupState.restoreVolumeBackup).
			guards(commandSet14, keepsCopies, ignoresLock),
		op("RestoreServerBackup", backupState.restoreServerBackup).
			guards(commandSet14, keepsCopies, ignoresLock),
		op("ReplaceServer", backupState.replaceServer).
			guards(commandSet14, keepsCopies, obeysLock),
		op("TakeServerPlace", transactional(backupState.takeServerPlace)).
			guards(commandSet16, keepsCopies, obeysLock),
		op("ReportBackupRestore", backupState.reportBackupRestore).
			guards(ungated, reportedByHost, ignoresLock),
		op("CancelRestore", backupState.cancelRestore).
			guards(commandSet17, keepsCopies, obeysLock),
		op("ImportBackup", backupState.importBackup).
			guards(commandSet14, keepsCopies, ignoresLock),
		op("ForgetBackup", backupState.forgetBackup).
			guards(ungated, keepsCopies, noServer),
	}
}

func (backupRestoreTables) tables() []tableDef {
	return []tableDef{
		stored(160, func(t *tables) *btree.Map[string, *BackupRestore] { return &t.backupRestores }, backupState.putBackupRestore),
		derived("restores by node", func(t *tables) *btree.Map[string, string] { return &t.restoresOn }),
	}
}

// BackupRestore finds a restore by its ID.
func (v *View) BackupRestore(id string) (*BackupRestore, bool) {
	return tablesOf(v).backupRestores.Get(id)
}

// RestoresAreFull reports whether another restore would be refused, but only until one has ended by itself.
func (v *View) RestoresAreFull() bool {
	if tablesOf(v).backupRestores.Len() < maxRestores {
		return false
	}
	for r := range values(&tablesOf(v).backupRestores) {
		if !v.CopiesNothing(r) {
			return true
		}
	}
	return false
}

// BackupRestoresOn yields the restores that a node has to carry out or to clean up.
func (v *View) BackupRestoresOn(node NodeID) iter.Seq[*BackupRestore] {
	return resolved(&tablesOf(v).restoresOn, &tablesOf(v).backupRestores, string(node)+sep)
}

func (r *BackupRestore) space() Space { return Space{r.RoomGiB, r.PoolRoom} }

func (r *BackupRestore) setSpace(s Space) { r.RoomGiB, r.PoolRoom = s.DiskGiB, s.Pools }

func (s backupState) putBackupRestore(r *BackupRestore) {
	if old, had := s.t.backupRestores.Get(r.ID); had {
		s.dropBackupRestore(old)
	}
	s.t.backupRestores.Set(r.ID, r)
	s.touchRestore(r.ID)
	s.t.restoresOn.Set(key(string(r.Node), r.ID), r.ID)
	s.volume().reserve(r.Node, r.space(), 1)
}

func (s backupState) dropBackupRestore(r *BackupRestore) {
	s.t.backupRestores.Delete(r.ID)
	s.t.restoresOn.Delete(key(string(r.Node), r.ID))
	s.volume().reserve(r.Node, r.space(), -1)
}

// isRestored reports whether a restore reads the backup.
func (t *tables) isRestored(id BackupID) bool {
	for r := range values(&t.backupRestores) {
		if r.Backup == id && !r.Abandoned {
			return true
		}
	}
	return false
}

// restoreWrites reports whether the node of an abandoned restore may still write to an orphaned file.
func (t *tables) restoreWrites(f *OrphanedFile) bool {
	for r := range resolved(&t.restoresOn, &t.backupRestores, string(f.Node)+sep) {
		if slices.ContainsFunc(r.Volumes, func(d RestoredVolume) bool { return d.Volume == f.Volume && d.Place == f.Place }) {
			return true
		}
	}
	return false
}

// restorableBackup returns the backup of a request if it can be restored into the project.
func (t *tables) restorableBackup(o *RestoreRequest, kind BackupKind, into ProjectID) (*Backup, *Error) {
	if err := firstOf(checkID("Restore", o.ID), checkText("The request", o.By.Request)); err != nil {
		return nil, err
	}
	b, ok := t.backups.Get(o.Backup)
	switch {
	case !ok || b.Project != into && !o.AnyProject:
		return nil, missingBackup(o.Backup)
	case b.Kind != kind:
		return nil, invalidBackup("Backup %s is the backup of a %s, not of a %s.", b.ID, b.Kind, kind)
	case b.Status != BackupAvailable && b.Status != BackupRestoring || b.Saved == nil:
		return nil, invalidBackup("Backup status must be available")
	}
	return b, t.checkNewRestore(o.ID)
}

func (t *tables) checkNewRestore(id string) *Error {
	switch _, exists := t.backupRestores.Get(id); {
	case exists:
		return Errorf(Conflict, "Restore %s exists already.", id)
	case t.meta.Restored.Held():
		return Errorf(Conflict, "No backup can be restored until the restore of the cluster is confirmed.")
	case t.backupRestores.Len() >= maxRestores:
		return Errorf(Conflict, "%d restores are in progress, which is the limit. Try again later.", maxRestores)
	}
	return nil
}

// beginRestore stores a restore whose volumes and server are marked already.
func (s backupState) beginRestore(r *BackupRestore, backup *Backup) {
	r.FromSnapshot = backup.Kind == backupOfSnapshot
	s.planInstantRestore(r)
	if s.putBackupRestore(r); r.FromSnapshot {
		s.noteSnapshotRestore(r, "")
		return
	}
	b := *backup
	b.Status, b.Fault, b.Run.Progress.Percent = BackupRestoring, "", 0
	s.saveBackup(&b)
}

// endRestore updates the backup of a restore that was just completed or abandoned.
func (s backupState) endRestore(r *BackupRestore, failure, detail string) {
	if r.FromSnapshot {
		s.endSnapshotRestore(r, failure, detail)
		return
	}
	s.endFill(r, failure)
	old, ok := s.t.backups.Get(r.Backup)
	if !ok {
		return
	}
	b := *old
	destination := "server " + string(r.Server.ID)
	if r.Server.ID == "" {
		destination = "volume " + string(r.Volumes[0].Volume)
	}
	message := "Restored to " + destination + "."
	if failure != "" {
		message = eventText("The restore to "+destination+" failed: "+failure, maxBackupFault)
		if b.Status != BackupError && !r.Trial {
			b.Fault = message
		}
	}
	if !s.t.isRestored(b.ID) {
		if b.Run.Progress.Percent = 100; b.Status == BackupRestoring {
			b.Status = BackupAvailable
		}
	}
	if detail != "" { // Only administrators can read the message of this event.
		message = "The restore to " + destination + " failed: " + detail
	}
	if !r.Trial { // A trial has its own result, and is no event in the backup's project.
		s.event().link(s.announceBackup(&b, "backup.restored", failure != "", message), r.Server.ID)
	}
	s.saveBackup(&b)
}

func (s backupState) reportBackupRestore(o *ReportBackupRestore) ([]string, *Error) {
	r, ok := s.t.backupRestores.Get(o.ID)
	if !ok || r.Node == "" || r.Node != o.Node || r.Abandoned != o.Discarded || !r.Abandoned && o.Attempt < r.Attempt {
		return nil, Errorf(Stale, "Restore %.64s has ended.", o.ID)
	}
	if s.t.awaitsSnapshot(r) {
		return nil, Errorf(Stale, "Restore %s waits for its snapshot.", r.ID)
	}
	switch {
	case o.Discarded:
		s.dropBackupRestore(r)
	case r.Replica.Of != "":
		s.reportReplicaRestore(r, o)
	case s.reportInstantRestore(r, o):
	case o.Error != "":
		s.abandonRestore(r, o.Error, o.Detail)
		s.requestVerification(r.Backup, o.Damaged)
	case o.Done:
		if err := checkRestoredFirmware(&o.Firmware); err != nil {
			s.abandonRestore(r, err.Message, "")
			break
		}
		s.dropBackupRestore(r)
		s.switchVolumes(r)
		s.switchServer(r, o.Firmware)
		s.endRestore(r, "", "")
	default:
		if o.Attempt > r.Attempt {
			next := *r
			next.Attempt = o.Attempt
			s.putBackupRestore(&next)
		}
		s.showRestoreProgress(r, min(max(o.Percent, 0), 99))
	}
	return []string{r.ID}, nil
}

func (s backupState) requestVerification(id BackupID, damaged bool) {
	if old, ok := s.t.backups.Get(id); ok && damaged && old.Verifiable() {
		b := *old
		b.Stored.VerifyRequested = true
		s.saveBackup(&b)
	}
}

func (s backupState) showRestoreProgress(r *BackupRestore, percent int) {
	if old, ok := s.t.backups.Get(r.Backup); ok {
		b := *old
		b.Run.Progress.Percent = percent
		s.putBackup(&b)
	}
	if old, ok := s.t.instances.Get(r.Server.ID); ok && r.Overlay == nil {
		in := old.Clone()
		in.Status.Progress = percent
		s.instance().saveInstance(in)
	}
}

// abandonRestore ends a restore without success. Its server and volumes keep what they had.
func (s backupState) abandonRestore(old *BackupRestore, why, detail string) {
	why = eventText(why, maxBackupFault)
	r := *old
	r.Abandoned = true
	s.releaseRestoredServer(&r, why)
	for _, d := range r.Volumes {
		s.releaseRestoredVolume(&r, d, why)
		if r.Node == "" {
			continue
		}
		backend, gib := d.Backend(), cmp.Or(d.UsedGiB, d.SizeGiB)
		s.volume().orphanFile(&Volume{ID: d.Volume, SizeGiB: gib}, VolumePlace{r.Node, d.Place}, backend)
		r.setSpace(r.space().Beyond(SpaceIn(backend, gib))) // The orphaned file reserves it from here on.
	}
	if s.dropBackupRestore(old); s.node().hasNode(r.Node) {
		s.putBackupRestore(&r)
	}
	s.endRestore(&r, why, detail)
}

// settleRestores runs after each command. It abandons the restores whose premises the command has
// changed, so that no other command needs to know of restores.
func (s backupState) settleRestores() {
	maps.DeleteFunc(s.unsettledRestores, func(id string, _ bool) bool {
		_, ok := s.t.backupRestores.Get(id)
		return !ok
	})
	if s.t.backupRestores.Len() == 0 {
		return
	}
	for _, r := range collect(values(&s.t.backupRestores)) {
		// The other kinds have premises whose changes nothing notes.
		if plain := !r.Abandoned && r.Overlay == nil && !r.FromSnapshot && r.Replica.Of == ""; plain && !s.unsettledRestores[r.ID] {
			continue
		}
		delete(s.unsettledRestores, r.ID)
		if r.Abandoned {
			if !s.node().hasNode(r.Node) {
				s.dropBackupRestore(r)
			}
		} else if r.Overlay != nil {
			s.settleOverlays(r)
		} else if why := s.t.restoreObstacle(r); why != "" {
			s.abandonRestore(r, why, "")
		} else if r.Node == "" {
			s.followPlacement(r)
		}
	}
}

// touchRestore notes a change of a restore, or of its server or a volume. The ID may be empty.
func (s backupState) touchRestore(id string) {
	if id != "" {
		s.unsettledRestores[id] = true
	}
}

func (s backupState) touchAllRestores() {
	for r := range values(&s.t.backupRestores) {
		s.touchRestore(r.ID)
	}
}

// restoreObstacle says why a restore cannot continue, or returns "".
func (t *tables) restoreObstacle(r *BackupRestore) string {
	if r.Replica.Of != "" {
		return t.replicaRestoreObstacle(r)
	}
	if r.FromSnapshot {
		if why := t.snapshotObstacle(r); why != "" {
			return why
		}
	} else if _, ok := t.backups.Get(r.Backup); !ok {
		return "the backup was removed from the catalog"
	}
	if r.Node != "" && t.isDead(r.Node) {
		return "its host is down or was removed"
	}
	return cmp.Or(t.serverObstacle(r), t.volumeObstacle(r))
}
