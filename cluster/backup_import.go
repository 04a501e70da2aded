package cluster

import "cmp"

// ImportBackup adds a backup that a target holds to the catalog. Backup is the description in its
// manifest, and its project need not exist.
type ImportBackup struct {
	Target string `json:"target"`
	Backup Backup `json:"backup"`

	// Requested is set for Cinder's import_record, which may give the backup another ID and another
	// project. That project must exist and have enough quota. Without Requested, a manifest that
	// the catalog knows is refused as Conflict.
	Requested bool `json:"requested,omitempty"`
}

// ForgetBackup removes a backup from the catalog because its manifest is gone from its target. It is
// for the backups that a restored cluster inherited, which the original may have deleted since,
// and for those of a read-only target.
type ForgetBackup struct {
	ID BackupID `json:"id"`
}

// Kind implements Op.
func (*ImportBackup) Kind() Kind { return 404 }
func (*ForgetBackup) Kind() Kind { return 405 }

// Inherited reports whether the backup was in the state from which this cluster was restored.
func (v *View) Inherited(b *Backup) bool { return tablesOf(v).inherited(b) }

func (t *tables) inherited(b *Backup) bool {
	return t.meta.Restored != nil && b.Stored.Manifest != "" && b.Times.Finished <= t.meta.Restored.At &&
		b.Saved.Cluster != t.authority.ClusterID
}

// sharesManifest reports whether another backup that is to stay has the same data. Only an import
// makes such a backup.
func (t *tables) sharesManifest(b *Backup) bool {
	for other := range t.findBackups(BackupQuery{Source: b.Source.ID, Target: b.Target}) {
		if other.ID != b.ID && other.Stored.Manifest == b.Stored.Manifest && other.Status != BackupDeleting {
			return true
		}
	}
	return false
}

func checkImportedBackup(b *Backup) *Error {
	description := backupDescription{backupDescriptionVersion, b}
	if err := description.check(); err != nil {
		return invalidBackup("%v", err)
	}
	if err := cmp.Or(b.Saved.Server, &SavedServer{}).Timeline.check(); err != nil {
		return err
	}
	for _, v := range b.Saved.Volumes {
		if err := firstOf(checkID("Volume", v.ID), v.Timeline.check(), checkMap("The volume's metadata", v.Metadata, maxListed, maxText),
			checkMap("The volume's image metadata", v.ImageMetadata, maxProperties, maxLongText)); err != nil {
			return err
		}
	}
	return firstOf(
		checkID("Manifest", b.Stored.Manifest),
		checkOptionalID("Project", b.Project),
		checkOptionalID("Project", b.Stored.Project),
		checkOptionalID("Backup", b.Cinder.Parent),
		checkID("Source", b.Source.ID),
		checkText("The source's name", b.Source.Name),
		checkAmount("The backup's size", b.SizeGiB, 0, maxAmount),
		checkBackupDisks(b.Stored.Disks),
	)
}

func (s backupState) importBackup(o *ImportBackup) ([]string, *Error) {
	b := o.Backup
	if err := checkImportedBackup(&b); err != nil {
		return nil, err
	}
	if err := b.checkConsistent(); err != nil && s.t.allKnow(commandSet18) {
		return nil, err
	}
	target, ok := s.t.backupTargets.Get(o.Target)
	if !ok {
		return nil, missingBackupTarget(o.Target)
	}
	if _, exists := s.t.backups.Get(b.ID); exists {
		return nil, Errorf(Conflict, "Backup %s exists already.", b.ID)
	}
	if err := firstOf(
		s.t.checkNotDeleted(o),
		s.t.checkProtectionGate(b.Protection != BackupProtection{} || len(b.Excluded) > 0 || b.IsCopy()),
	); err != nil {
		return nil, err
	}
	_, doomed := s.t.abandonedManifests.Get(key(target.ID, b.Stored.Manifest))
	var damaged *Backup
	for other := range s.t.findBackups(BackupQuery{Source: b.Source.ID, Target: target.ID}) {
		same := other.Stored.Manifest == b.Stored.Manifest
		if same && other.Stored.Damaged {
			damaged = other
		}
		doomed = doomed || same && other.Status == BackupDeleting || other.Run.Manifest == b.Stored.Manifest
		if same && !o.Requested {
			return nil, Errorf(Conflict, "Backup %s has this data already.", other.ID)
		}
	}
	if doomed {
		return nil, Errorf(Conflict, "The data of backup %s is incomplete or being deleted.", b.ID)
	}
	if o.Requested {
		if err := firstOf(s.identity().checkProjectIs(b.Project), s.checkBackupQuota(&b)); err != nil {
			return nil, err
		}
	}
	b.Target, b.Status, b.Fault, b.Run = target.ID, BackupAvailable, "", BackupRun{Progress: BackupProgress{Percent: 100}}
	b.Stored.Damaged, b.Stored.VerifyRequested, b.Stored.Unreadable, b.Times.Verified = false, false, 0, 0
	until := b.Protection.Until
	if b.Protection, b.Stored.Test = (BackupProtection{}), (RestoreTestResult{}); until > s.t.meta.Time {
		s.setDeadline(&b, min(until.Std().Sub(s.t.meta.Time.Std()), MaxProtection))
	}
	if damaged != nil {
		b.Status, b.Fault, b.Stored.Damaged, b.Times.Verified = BackupError, damaged.Fault, true, damaged.Times.Verified
	}
	s.t.dropOwnReferences(&b)
	s.outdateConsent(&b)
	s.saveBackup(&b)
	s.noticeTakeover(&b)
	return []string{string(b.ID)}, nil
}

func (s backupState) forgetBackup(o *ForgetBackup) ([]string, *Error) {
	b, ok := s.t.backups.Get(o.ID)
	if !ok {
		return nil, missingBackup(o.ID)
	}
	if target, _ := lookup(&s.t.backupTargets, b.Target); !target.ReadOnly && !s.t.inherited(b) {
		return nil, Errorf(Conflict, "Backup %s was taken by this cluster.", b.ID)
	}
	if s.t.hasOverlays(b.ID) {
		return nil, Errorf(Conflict, "A server runs from backup %s.", b.ID)
	}
	s.announceBackup(b, "backup.deleted", false, "Its target no longer has it.")
	s.dropBackup(b)
	return []string{string(b.ID)}, nil
}
