package cluster

import (
	"fmt"
	"iter"
)

// This file applies the commands about the work of a target's collector.

// AbandonedManifest names the manifest that a failed attempt may have written. Only this record, or
// a backup that is being deleted, permits the removal of a manifest.
type AbandonedManifest struct {
	Target   string    `json:"target"`
	Manifest string    `json:"manifest"`
	Project  ProjectID `json:"project,omitempty"`
	At       Time      `json:"at"`
}

// MaintainBackupTarget asks the collector to verify all backups, to collect garbage, or both.
type MaintainBackupTarget struct {
	ID      string `json:"id"`
	Verify  bool   `json:"verify,omitempty"`
	Collect bool   `json:"collect,omitempty"`

	// Now makes the collection delete unused chunks without their day of waiting.
	Now bool `json:"now,omitempty"`
}

// AssignBackupCollector replaces a target's collector. It is Stale unless From is the collector.
type AssignBackupCollector struct {
	ID   string `json:"id"`
	From NodeID `json:"from,omitempty"`
	To   NodeID `json:"to"`
}

// ReportBackupTarget is the collector's report. It is Stale from any other node.
type ReportBackupTarget struct {
	ID   string `json:"id"`
	Node NodeID `json:"node"`

	// Checked says that the collector has tried the target. Fault is then empty if it works.
	Checked  bool   `json:"checked,omitempty"`
	Fault    string `json:"fault,omitempty"`
	Adopted  bool   `json:"adopted,omitempty"`
	Disk     string `json:"disk,omitempty"`
	DataDisk bool   `json:"data_disk,omitempty"`

	// Verified and Collected are the times at which a run began, or 0.
	Verified  Time `json:"verified,omitempty"`
	Collected Time `json:"collected,omitempty"`

	// These go with Collected.
	StoredBytes  int64  `json:"stored_bytes,omitempty"`
	FreedBytes   int64  `json:"freed_bytes,omitempty"`
	CollectError string `json:"collect_error,omitempty"` // why it failed
	WaitingBytes int64  `json:"waiting_bytes,omitempty"`
	Versioned    bool   `json:"versioned,omitempty"`

	Removed []string `json:"removed,omitempty"` // abandoned manifests that are gone for good
}

// VerifyBackup asks the collector to verify one backup.
type VerifyBackup struct {
	ID BackupID `json:"id"`
}

// ReportBackupVerified records the result of a verification. A damaged backup goes to error, and
// one that is intact again becomes available. It is Stale unless Node is the target's collector.
type ReportBackupVerified struct {
	ID     BackupID `json:"id"`
	Node   NodeID   `json:"node"`
	Damage string   `json:"damage,omitempty"`

	DescriptionDamaged bool `json:"description_damaged,omitempty" since:"20"` // see StoredBackup

	// Unreadable says why the verification has no result.
	Unreadable string `json:"unreadable,omitempty"`
}

// ReportBackupDeleted records that the manifest of a backup that is being deleted is gone, or why it
// could not be removed.
type ReportBackupDeleted struct {
	ID    BackupID `json:"id"`
	Error string   `json:"error,omitempty"`
}

func (*VerifyBackup) Kind() Kind         { return 392 }
func (*ReportBackupVerified) Kind() Kind { return 393 }
func (*ReportBackupDeleted) Kind() Kind  { return 394 }

// AbandonedManifests yields the abandoned manifests of a target.
func (v *View) AbandonedManifests(target string) iter.Seq[*AbandonedManifest] {
	return prefixed(&tablesOf(v).abandonedManifests, target+sep)
}

// ManifestAbandoned reports whether a manifest belongs to a failed attempt and may be removed.
func (v *View) ManifestAbandoned(target, manifest string) bool {
	_, ok := tablesOf(v).abandonedManifests.Get(key(target, manifest))
	return ok
}

// BackupsToDelete yields the backups of a target whose manifests its collector has to remove.
func (v *View) BackupsToDelete(target string) iter.Seq[*Backup] {
	return resolved(&tablesOf(v).backupWork, &tablesOf(v).backups, key(workDelete, target, ""))
}

// BackupsToVerify yields the backups of a target for which VerifyBackup is unanswered.
func (v *View) BackupsToVerify(target string) iter.Seq[*Backup] {
	return resolved(&tablesOf(v).backupWork, &tablesOf(v).backups, key(workVerify, target, ""))
}

// Verifiable reports whether the backup has a manifest that is meant to stay.
func (b *Backup) Verifiable() bool { return b.Stored.Manifest != "" && b.Status != BackupDeleting }

func (s backupState) putAbandonedManifest(m *AbandonedManifest) {
	s.t.abandonedManifests.Set(key(m.Target, m.Manifest), m)
}

func (s backupState) maintainBackupTarget(o *MaintainBackupTarget) ([]string, *Error) {
	old, ok := s.t.backupTargets.Get(o.ID)
	if !ok {
		return nil, missingBackupTarget(o.ID)
	}
	if err := s.t.checkTargetOptionGate(o.Now); err != nil {
		return nil, err
	}
	t := *old
	if o.Verify {
		t.Health.VerifyRequested = s.t.meta.Time
	}
	if o.Collect {
		if err := s.t.checkWritable(t.ID); err != nil {
			return nil, err
		}
		t.Health.CollectRequested, t.Health.CollectNow = s.t.meta.Time, t.Health.CollectNow || o.Now
	}
	s.saveBackupTarget(t)
	return []string{t.ID}, nil
}

func (s backupState) assignBackupCollector(o *AssignBackupCollector) ([]string, *Error) {
	old, ok := s.t.backupTargets.Get(o.ID)
	switch {
	case !ok:
		return nil, missingBackupTarget(o.ID)
	case old.Collector != o.From:
		return nil, Errorf(Stale, "The backup target %s has another collector.", old.Name)
	case !s.node().hasNode(o.To):
		return nil, missing("Node", clip(string(o.To), maxID))
	}
	t := *old
	t.Collector = o.To
	s.saveBackupTarget(t)
	s.touchBackupsOn(o.From)
	s.touchBackupsOn("")
	return []string{t.ID}, nil
}

func (t *tables) collectedBy(target string, node NodeID) (*BackupTarget, *Error) {
	found, ok := t.backupTargets.Get(target)
	if !ok {
		return nil, missingBackupTarget(target)
	}
	if node == "" || found.Collector != node {
		return nil, Errorf(Stale, "The backup target %s has another collector.", found.Name)
	}
	return found, nil
}

func (s backupState) reportBackupTarget(o *ReportBackupTarget) ([]string, *Error) {
	old, err := s.t.collectedBy(o.ID, o.Node)
	if err != nil {
		return nil, err
	}
	t := *old
	h := &t.Health
	if o.Checked {
		h.Fault, h.Adopted, h.Disk = eventText(o.Fault, maxBackupFault), o.Adopted, clip(o.Disk, maxBackupLocation)
		h.DataDisk = o.DataDisk
	}
	switch {
	case h.Fault != "" && old.Health.Fault == "":
		s.announceBackupTarget(&t, "backup_target.failed", true, "%s", h.Fault)
	case h.Fault == "" && old.Health.Fault != "":
		s.announceBackupTarget(&t, "backup_target.recovered", false, "")
	}
	if o.Verified != 0 {
		if h.LastVerified = o.Verified; h.VerifyRequested <= o.Verified {
			h.VerifyRequested = 0
		}
		h.VerifyFault = s.t.verifyFault(&t)
		s.announceBackupTarget(&t, "backup_target.verified", h.VerifyFault != "", "%s", h.VerifyFault)
	}
	if o.Collected != 0 {
		s.recordCollection(&t, o)
	}
	for _, manifest := range o.Removed {
		s.t.abandonedManifests.Delete(key(t.ID, manifest))
	}
	s.saveBackupTarget(t)
	return []string{t.ID}, nil
}

func (s backupState) recordCollection(t *BackupTarget, o *ReportBackupTarget) {
	h := &t.Health
	if h.CollectRequested <= o.Collected {
		h.CollectRequested, h.CollectNow = 0, false
	}
	if h.CollectFault = eventText(o.CollectError, maxBackupFault); h.CollectFault != "" {
		s.announceBackupTarget(t, "backup_target.collected", true, "%s", h.CollectFault)
		return
	}
	h.LastCollected, h.StoredBytes, h.WaitingBytes, h.Versioned = o.Collected, o.StoredBytes, o.WaitingBytes, o.Versioned
	s.t.countBackupDay(h, 0)
	text := fmt.Sprintf("Freed %d bytes; %d bytes are stored.", o.FreedBytes, o.StoredBytes)
	if o.WaitingBytes > 0 {
		text += fmt.Sprintf(" Of these, %d bytes are unused and will be freed later.", o.WaitingBytes)
	}
	if o.Versioned {
		text += " The bucket keeps deleted data until its old versions expire."
	}
	s.announceBackupTarget(t, "backup_target.collected", false, "%s", text)
}

func (s backupState) verifyBackup(o *VerifyBackup) ([]string, *Error) {
	old, ok := s.t.backups.Get(o.ID)
	if !ok {
		return nil, missingBackup(o.ID)
	}
	if !old.Verifiable() {
		return nil, Errorf(Conflict, "Backup %s has no data to verify: its status is %s.", o.ID, old.Status)
	}
	b := *old
	b.Stored.VerifyRequested = true
	s.saveBackup(&b)
	return []string{string(b.ID)}, nil
}

func (s backupState) reportBackupVerified(o *ReportBackupVerified) ([]string, *Error) {
	old, ok := s.t.backups.Get(o.ID)
	if !ok {
		return nil, missingBackup(o.ID)
	}
	if _, err := s.t.collectedBy(old.Target, o.Node); err != nil {
		return nil, err
	}
	if !old.Verifiable() {
		return nil, Errorf(Stale, "Backup %s is being deleted.", o.ID)
	}
	b := *old
	if o.Unreadable != "" {
		return s.recordUnreadable(&b, o.Unreadable)
	}
	b.Stored.VerifyRequested, b.Stored.Damaged, b.Times.Verified = false, o.Damage != "", s.t.meta.Time
	b.Stored.Unreadable, b.Stored.DescriptionDamaged = 0, o.DescriptionDamaged
	if old.Stored.Damaged && !b.Stored.Damaged && s.t.allKnow(commandSet16) {
		b.Protection.Locked, b.Protection.LockedUntil = false, 0 // The chunks that were stored again have no lock.
	}
	switch {
	case b.Stored.Damaged:
		b.Status, b.Fault = BackupError, s.t.backupFault(&b, "The backup is damaged: "+o.Damage)
		if !old.Stored.Damaged {
			s.changeBackupHealth(b.Target, func(h *BackupTargetHealth) { h.LastDamage = s.t.meta.Time })
			s.announceBackup(&b, "backup.damaged", true, b.Fault)
			s.verifyRelated(&b)
		}
	case b.Stored.DescriptionDamaged:
		if old.Stored.Damaged && b.Status == BackupError {
			b.Status = BackupAvailable
		}
		b.Fault = "The description of its project is damaged. Its disks can be restored, but a restore of the project needs another backup's description."
		if !old.Stored.DescriptionDamaged {
			s.changeBackupHealth(b.Target, func(h *BackupTargetHealth) { h.LastDamage = s.t.meta.Time })
			s.announceBackup(&b, "backup.damaged", true, b.Fault)
		}
	case old.Stored.Damaged && b.Status == BackupError: // A later backup stored the chunks again.
		b.Status, b.Fault = BackupAvailable, ""
		s.announceBackup(&b, "backup.verified", false, "The backup is intact again.")
	case old.Stored.DescriptionDamaged:
		b.Fault = ""
		s.announceBackup(&b, "backup.verified", false, "The backup is intact again.")
	case old.Stored.VerifyRequested:
		s.announceBackup(&b, "backup.verified", false, "")
	}
	s.saveBackup(&b)
	return []string{string(b.ID)}, nil
}

// verifyRelated requests the verification of what may share a backup's damage: its copies, and its target
// unless that is never verified. A request that is pending stays as it is, so that its round can end.
func (s backupState) verifyRelated(damaged *Backup) {
	if !s.t.allKnow(commandSet18) {
		return
	}
	if t, ok := s.t.backupTargets.Get(damaged.Target); ok && t.VerifyInterval() > 0 && t.Health.VerifyRequested == 0 {
		s.changeBackupHealth(t.ID, func(h *BackupTargetHealth) { h.VerifyRequested = s.t.meta.Time })
	}
	for _, b := range collect(resolved(&s.t.backupLists, &s.t.backups, damaged.sameAgePrefix())) {
		s.requestVerification(b.ID, b.ID != damaged.ID && b.sameContent(damaged) && !b.Stored.Damaged)
	}
}

// recordUnreadable records a verification that could not read a backup. The backup keeps its status,
// because its data may well be intact.
func (s backupState) recordUnreadable(b *Backup, why string) ([]string, *Error) {
	if err := s.t.checkUpgraded(commandSet15, "This option of a backup target"); err != nil {
		return nil, err
	}
	if b.Stored.VerifyRequested {
		s.announceBackup(b, "backup.verified", true, s.t.backupFault(b, "The backup could not be read: "+why))
	}
	b.Stored.VerifyRequested, b.Stored.Unreadable = false, s.t.meta.Time
	s.saveBackup(b)
	s.changeBackupHealth(b.Target, func(h *BackupTargetHealth) {
		h.VerifyFault = eventText(fmt.Sprintf("Backup %s could not be read: %s", b.ID, why), maxBackupFault)
	})
	return []string{string(b.ID)}, nil
}

func (s backupState) reportBackupDeleted(o *ReportBackupDeleted) ([]string, *Error) {
	old, ok := s.t.backups.Get(o.ID)
	switch {
	case !ok:
		return nil, missingBackup(o.ID)
	case old.Status != BackupDeleting:
		return nil, Errorf(Stale, "Backup %s is not being deleted.", o.ID)
	case o.Error == "":
		s.announceBackup(old, "backup.deleted", false, "")
		s.dropBackup(old)
	default:
		b := *old
		b.Status, b.Fault = BackupError, s.t.backupFault(&b, "The backup could not be deleted: "+o.Error)
		s.announceBackup(&b, "backup.deleted", true, b.Fault)
		s.saveBackup(&b)
	}
	return []string{string(o.ID)}, nil
}

// BackupParent returns the backup from which b may take the unchanged parts of its disks: the newest
// available one of the same server or volume on the same target. Backups share chunks, so after
// damage was found, it must have been begun or verified since then.
func (v *View) BackupParent(b *Backup) (*Backup, bool) {
	target, _ := lookup(&tablesOf(v).backupTargets, b.Target)
	for other := range v.Backups(BackupQuery{Source: b.Source.ID, Project: b.Project, Target: b.Target}) {
		usable := other.Status == BackupAvailable || other.Status == BackupRestoring
		if usable && other.Source.Snapshot == "" && !other.Stored.Damaged {
			return other, max(other.Times.Data, other.Times.Verified) > target.Health.LastDamage
		}
	}
	return nil, false
}
