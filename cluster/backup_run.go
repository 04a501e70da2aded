package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file follows a backup from its creation until it is available or has failed.
//
// A backup locks nothing. Each attempt records a fingerprint of its source, and any command that
// changes the fingerprint ends the attempt. A guest, a move or a revert can write to a disk only after
// such a command, so an attempt whose report Apply accepts has read the data of one moment.

// MaxBackupAttempts is how often a backup is tried before it fails.
const MaxBackupAttempts = 5

// maxBackupDisks is above the number of disks that a server can have.
const maxBackupDisks = 4096

// BackupRun is the work of taking a backup. Only Attempts and Progress remain afterwards.
type BackupRun struct {
	Node     NodeID `json:"node,omitempty"`    // that takes it; empty while it waits for its source
	Waiting  string `json:"waiting,omitempty"` // why Node is empty
	Avoid    NodeID `json:"avoid,omitempty"`   // a node that stopped answering
	Since    Time   `json:"since,omitempty"`   // when Node last changed, or an attempt began or ended
	Attempts int    `json:"attempts,omitempty"`

	// Manifest identifies the attempt in progress, and is empty between attempts.
	Manifest    string `json:"manifest,omitempty"`
	Fingerprint Hash   `json:"fingerprint,omitzero"`

	Progress BackupProgress `json:"progress,omitzero"`
}

// BackupProgress is how far an attempt has come.
type BackupProgress struct {
	Percent       int   `json:"percent,omitempty"`
	ReadBytes     int64 `json:"read_bytes,omitempty"`
	UploadedBytes int64 `json:"uploaded_bytes,omitempty"`
}

// StartBackup begins an attempt. It is Stale unless the backup is assigned to Node, is between
// attempts, and has had as many as Attempts says. Manifest is the ID under which the attempt writes to
// the repository. It begins with the backup's ID, and differs from those of earlier attempts.
type StartBackup struct {
	ID       BackupID `json:"id"`
	Node     NodeID   `json:"node"`
	Attempts int      `json:"attempts,omitempty"`
	Manifest string   `json:"manifest"`
}

// ReportBackup reports the progress or the end of an attempt. It is Stale if the attempt has ended.
type ReportBackup struct {
	ID       BackupID       `json:"id"`
	Manifest string         `json:"manifest"`
	Progress BackupProgress `json:"progress,omitzero"`

	// Done says that the manifest is durable.
	Done     bool         `json:"done,omitempty"`
	Disks    []BackupDisk `json:"disks,omitempty"`
	Quiesced bool         `json:"quiesced,omitempty"`

	// LockedUntil goes with Done if the objects are locked for the whole protection.
	LockedUntil Time `json:"locked_until,omitempty"`

	// Error fails the backup, or with Retry only the attempt.
	Error string `json:"error,omitempty"`
	Retry bool   `json:"retry,omitempty"`
}

// ExpireBackup is the leader's decision that a backup has waited long enough: for its source if Node
// is empty, or else for that node, which does not answer. The backup goes to another node if one can
// take it, and fails otherwise. It is Stale unless Node and Since are those of the backup's run.
type ExpireBackup struct {
	ID    BackupID `json:"id"`
	Node  NodeID   `json:"node,omitempty"`
	Since Time     `json:"since"`
}

func (*StartBackup) Kind() Kind  { return 389 }
func (*ReportBackup) Kind() Kind { return 390 }
func (*ExpireBackup) Kind() Kind { return 391 }

// creatingBackup returns a copy of a backup that is being created and satisfies is.
func (t *tables) creatingBackup(id BackupID, is func(*BackupRun) bool) (*Backup, *Error) {
	old, ok := t.backups.Get(id)
	if !ok {
		return nil, missingBackup(id)
	}
	b := *old
	if b.Status != BackupCreating || !is(&b.Run) {
		return nil, Errorf(Stale, "Backup %s was changed in the meantime.", id)
	}
	return &b, nil
}

func (s backupState) startBackup(o *StartBackup) ([]string, *Error) {
	b, err := s.t.creatingBackup(o.ID, func(r *BackupRun) bool {
		return r.Node != "" && r.Node == o.Node && r.Manifest == "" && r.Attempts == o.Attempts
	})
	if err := firstOf(err, checkID("Manifest", o.Manifest)); err != nil {
		return nil, err
	}
	if _, used := s.t.abandonedManifests.Get(key(b.Target, o.Manifest)); used || !strings.HasPrefix(o.Manifest, string(b.ID)) {
		return nil, Errorf(Invalid, "The manifest ID %s cannot be used for backup %s.", o.Manifest, b.ID)
	}
	plan := s.t.planBackup(b)
	if plan.Node != o.Node {
		s.settleBackup(b) // The proposer finds the backup without its manifest.
		return []string{string(b.ID)}, nil
	}
	if err := s.checkBackupGrowth(b, plan.sizeGiB); err != nil {
		s.failBackup(b, "The "+string(b.Kind)+" has grown since the backup was requested. "+err.Message)
		s.saveBackup(b)
		return []string{string(b.ID)}, nil
	}
	b.SizeGiB, b.Saved = plan.sizeGiB, s.t.describeBackupSource(b)
	b.Run.Attempts++
	b.Run.Since, b.Run.Manifest, b.Run.Fingerprint = s.t.meta.Time, o.Manifest, plan.fingerprint
	if b.Source.Snapshot == "" && !b.IsCopy() {
		b.Times.Data = s.t.meta.Time
	}
	if b.Protection.For != 0 {
		s.setDeadline(b, b.Protection.For)
	}
	s.saveBackup(b)
	return []string{string(b.ID)}, nil
}

func (s backupState) reportBackup(o *ReportBackup) ([]string, *Error) {
	b, err := s.t.creatingBackup(o.ID, func(r *BackupRun) bool { return r.Manifest != "" && r.Manifest == o.Manifest })
	if err := firstOf(err, checkBackupDisks(o.Disks)); err != nil {
		return nil, err
	}
	b.Run.Progress = BackupProgress{min(max(o.Progress.Percent, 0), 99), max(o.Progress.ReadBytes, 0), max(o.Progress.UploadedBytes, 0)}
	switch {
	case o.Error != "" && o.Retry:
		s.retryBackup(b, o.Error)
		s.touchBackup(b.ID)
	case o.Error != "":
		s.failBackup(b, o.Error)
	case o.Done:
		s.completeBackup(b, o)
	}
	s.saveBackup(b)
	return []string{string(b.ID)}, nil
}

func checkBackupDisks(disks []BackupDisk) *Error {
	for _, d := range disks {
		if err := firstOf(checkID("Disk", d.Name), checkAmount("The size of a disk", d.Bytes, 0, maxAmount*gib)); err != nil {
			return err
		}
	}
	return checkAmount("The number of disks", int64(len(disks)), 0, maxBackupDisks)
}

func (s backupState) completeBackup(b *Backup, o *ReportBackup) {
	progress := b.Run.Progress
	progress.Percent = 100
	message := fmt.Sprintf("Saved %s: read %d bytes and uploaded %d.", b.subject(), progress.ReadBytes, progress.UploadedBytes)
	if s.t.allKnow(CommandSet20) {
		message = strings.TrimSuffix(message, ".") + " bytes."
	}
	if b.IsCopy() {
		message = fmt.Sprintf("Copied a backup of %s: uploaded %d bytes.", b.subject(), progress.UploadedBytes)
	}
	s.announceBackup(b, "backup.completed", false, message)
	b.Protection.Locked, b.Protection.LockedUntil = o.LockedUntil != 0, o.LockedUntil
	b.Stored = StoredBackup{Manifest: b.Run.Manifest, Project: b.Project, Disks: o.Disks, Quiesced: o.Quiesced}
	b.Status, b.Times.Finished = BackupAvailable, s.t.meta.Time
	b.Run = BackupRun{Attempts: b.Run.Attempts, Progress: progress}
	s.changeBackupHealth(b.Target, func(h *BackupTargetHealth) {
		h.LastBackup = s.t.meta.Time
		h.StoredBytes += progress.UploadedBytes
		s.t.countBackupDay(h, progress.UploadedBytes)
	})
	s.markBackedUp(b)
	s.endScheduledBackup(b)
}

func (s backupState) changeBackupHealth(target string, change func(*BackupTargetHealth)) {
	if old, ok := s.t.backupTargets.Get(target); ok {
		t := *old
		change(&t.Health)
		s.saveBackupTarget(t)
	}
}

func (b *Backup) subject() string { return string(b.Kind) + " " + cmp.Or(b.Source.Name, b.Source.ID) }

// abandonAttempt ends the attempt in progress, if there is one. The caller stores b.
func (s backupState) abandonAttempt(b *Backup) {
	if b.Run.Manifest != "" {
		s.putAbandonedManifest(&AbandonedManifest{Target: b.Target, Manifest: b.Run.Manifest, Project: b.Project, At: s.t.meta.Time})
		b.Run.Manifest, b.Run.Fingerprint, b.Run.Progress, b.Run.Since = "", Hash{}, BackupProgress{}, s.t.meta.Time
	}
}

// retryBackup ends the attempt in progress, and fails the backup if it was the last. The caller stores b.
func (s backupState) retryBackup(b *Backup, why string) {
	s.abandonAttempt(b)
	if b.Run.Attempts >= MaxBackupAttempts {
		s.failBackup(b, fmt.Sprintf("The backup failed %d times. The last time, %s.", b.Run.Attempts, strings.TrimSuffix(why, ".")))
	}
}

// failBackup puts a backup that is being created in error. The caller stores b.
func (s backupState) failBackup(b *Backup, why string) {
	s.abandonAttempt(b)
	b.Fault = s.t.backupFault(b, why)
	action := "save "
	if b.IsCopy() {
		action = "copy a backup of "
	}
	s.announceBackup(b, "backup.failed", true, "Could not "+action+b.subject()+". "+b.Fault)
	b.Status, b.Saved, b.Times.Finished, b.Protection = BackupError, nil, s.t.meta.Time, BackupProtection{}
	b.Run = BackupRun{Attempts: b.Run.Attempts}
	s.changeBackupHealth(b.Target, func(h *BackupTargetHealth) { h.LastFailure = s.t.meta.Time })
	s.endScheduledBackup(b)
}

func (s backupState) expireBackup(o *ExpireBackup) ([]string, *Error) {
	b, err := s.t.creatingBackup(o.ID, func(r *BackupRun) bool { return r.Node == o.Node && r.Since == o.Since })
	if err != nil {
		return nil, err
	}
	b.Run.Avoid = o.Node
	silent := "node " + s.t.hostInText(o.Node) + " does not answer"
	switch {
	case o.Node == "":
		s.failBackup(b, "The backup waited too long: "+b.Run.Waiting+".")
	case s.t.planBackup(b).Node == o.Node:
		s.failBackup(b, "The backup cannot be taken: "+silent+".")
	default:
		s.retryBackup(b, silent)
		s.touchBackup(b.ID)
	}
	s.saveBackup(b)
	return []string{string(b.ID)}, nil
}

func (s backupState) touchBackup(id BackupID) { s.unsettledBackups = append(s.unsettledBackups, id) }

// touchBackupsOf notes that the present command changed a server or a volume.
func (s backupState) touchBackupsOf(source string) {
	if s.t.backupWork.Len() > 0 {
		s.unsettledBackups = slices.AppendSeq(s.unsettledBackups, prefixed(&s.t.backupWork, key(workSource, source, "")))
	}
}

// touchBackupsOfInstance notes a change of an instance, which matters to its volumes too.
func (s backupState) touchBackupsOfInstance(id InstanceID) {
	s.touchServerSnapshots(id)
	if s.t.backupWork.Len() == 0 {
		return
	}
	s.touchBackupsOf(string(id))
	for _, v := range s.volume().volumesOf(id) {
		s.touchBackupsOfVolume(v)
	}
}

// touchBackupsOfVolume notes a change of a volume, which matters to its servers too.
func (s backupState) touchBackupsOfVolume(v *Volume) {
	s.touchBackupsOf(string(v.ID))
	for i := range v.Attachments {
		s.touchBackupsOf(string(v.Attachments[i].Instance))
		s.touchServerSnapshots(v.Attachments[i].Instance)
	}
}

func (s backupState) touchBackupsOn(node NodeID) {
	s.unsettledBackups = slices.AppendSeq(s.unsettledBackups, prefixed(&s.t.backupWork, key(workTake, string(node), "")))
}

// settleBackups runs after each command, for the backups whose sources the command changed.
func (s backupState) settleBackups() {
	slices.Sort(s.unsettledBackups)
	for _, id := range slices.Compact(s.unsettledBackups) {
		if old, ok := s.t.backups.Get(id); ok && old.Status == BackupCreating {
			b := *old
			s.settleBackup(&b)
		}
	}
	s.unsettledBackups = s.unsettledBackups[:0]
}

// settleBackup ends an attempt whose source has changed, and assigns the backup to the node that can
// take it now. b is a copy of the stored record.
func (s backupState) settleBackup(b *Backup) {
	plan, before := s.t.planBackup(b), b.Run
	switch {
	case plan.failure != "":
		s.failBackup(b, "The backup cannot be taken: "+plan.failure+".")
	case b.Run.Manifest == "":
	case !s.node().hasNode(b.Run.Node):
		s.retryBackup(b, "its node was removed from the cluster")
	case plan.fingerprint != b.Run.Fingerprint:
		s.retryBackup(b, "an operation on the "+string(b.Kind)+" interrupted it")
	default:
		return
	}
	if b.Status == BackupCreating {
		if b.Run.Node != plan.Node {
			b.Run.Since = s.t.meta.Time
		}
		b.Run.Node, b.Run.Waiting = plan.Node, plan.wait
	}
	if b.Run != before || b.Status != BackupCreating {
		s.saveBackup(b)
	}
}

// removeBackupsFrom takes the work of a node that is removed away from it.
func (s backupState) removeBackupsFrom(node NodeID) {
	s.touchBackupsOn(node)
	for _, old := range chosen(&s.t.backupTargets, func(t *BackupTarget) bool { return t.Collector == node || t.Home == node }) {
		t := *old
		if t.Collector == node {
			t.Collector = ""
		}
		if t.Home == node {
			t.Home = ""
		}
		s.saveBackupTarget(t)
	}
}

// forgetUnfinishedBackups drops the backups that were being created when a restored state was saved.
// The former cluster may have completed them, so their manifests must not count as abandoned.
func (s backupState) forgetUnfinishedBackups() {
	for _, b := range collect(resolved(&s.t.backupWork, &s.t.backups, workTake+sep)) {
		s.dropBackup(b)
	}
}
