package cluster

import (
	"cmp"
	"iter"
	"slices"
	"time"
)

// This file keeps deleted backups recoverable. They have a table of their own, so that no list, usage
// or retention sees them, and their manifests stay until their deadline.

// BackupDeleted is the status of a backup that can still be recovered. Only View.DeletedBackup and a
// BackupQuery for this status find it.
const BackupDeleted BackupStatus = "deleted"

// KeepsDeleted returns how long a backup that somebody deletes can be recovered.
func (p BackupTargetPolicy) KeepsDeleted() time.Duration {
	if p.KeepDeleted == 0 && !p.KeepNone {
		return 7 * Day
	}
	return p.KeepDeleted
}

// BackupDeletion returns the command with which a person deletes a backup.
func (v *View) BackupDeletion(b *Backup) *DeleteBackup {
	target, _ := lookup(&tablesOf(v).backupTargets, b.Target)
	return &DeleteBackup{ID: b.ID, Keep: target.Policy.KeepsDeleted()}
}

// RecoverBackup undoes the deletion of a backup.
type RecoverBackup struct {
	ID BackupID `json:"id"`

	// OverQuota permits a backup that does not fit its project's quotas. It is for administrators.
	OverQuota bool `json:"over_quota,omitempty"`
}

// Kind implements Op.
func (*RecoverBackup) Kind() Kind { return 396 }

// DeletedBackup finds a deleted backup that can still be recovered.
func (v *View) DeletedBackup(id BackupID) (*Backup, bool) { return tablesOf(v).deletedBackups.Get(id) }

// findDeletedBackups is findBackups for the status deleted, which has no index.
func (t *tables) findDeletedBackups(q BackupQuery) iter.Seq[*Backup] {
	found := chosen(&t.deletedBackups, func(b *Backup) bool { return q.selects(b) && (q.After == nil || b.age() > q.After.age()) })
	slices.SortFunc(found, func(a, b *Backup) int {
		return cmp.Or(cmp.Compare(b.Times.Created, a.Times.Created), cmp.Compare(b.ID, a.ID))
	})
	return slices.Values(found)
}

func (s backupState) putDeletedBackup(b *Backup) {
	if old, replaced := s.t.deletedBackups.Set(b.ID, b); replaced {
		s.countDeletedBackup(old, -1)
	}
	s.countDeletedBackup(b, 1)
	s.t.backupDeadlines.Set(b.deadlineKey(), b.ID)
}

func (s backupState) dropDeletedBackup(b *Backup) {
	if old, found := s.t.deletedBackups.Delete(b.ID); found {
		s.countDeletedBackup(old, -1)
	}
	s.t.backupDeadlines.Delete(b.deadlineKey())
}

func (s backupState) countDeletedBackup(b *Backup, times int64) {
	if b.Schedule == "" {
		s.addBackupTotal(key(deletedManual, string(b.Project)), BackupTotal{GiB: b.SizeGiB}, times)
	}
}

// keepDeleted moves a backup to the deleted ones if it is to be kept, and reports whether it did.
// A damaged backup is never kept, because it may stop the target's garbage collection.
func (s backupState) keepDeleted(old *Backup, o *DeleteBackup) bool {
	target, _ := lookup(&s.t.backupTargets, old.Target)
	keep := cmp.Or(target.Policy.KeepDeleted, o.Keep)
	byDefault := keep == 0 && o.ByMember && !old.charged() && s.t.allKnow(commandSet16)
	if byDefault {
		keep = 7 * Day
	}
	if keep == 0 || old.Stored.Damaged {
		return false
	}
	s.dropBackup(old)
	b := *old
	b.Status, b.Fault, b.Stored.VerifyRequested = BackupDeleted, "", false
	b.Revision, b.Times.Updated = s.t.meta.Index, s.t.meta.Time
	b.Protection.KeptByDefault = byDefault
	s.setDeadline(&b, keep)
	s.putDeletedBackup(&b)
	return true
}

// purgeBackup hands a deleted backup to the collector, which removes its manifest.
func (s backupState) purgeBackup(deleted *Backup) {
	s.dropDeletedBackup(deleted)
	b := *deleted
	b.Status, b.Protection = BackupDeleting, BackupProtection{}
	s.saveBackup(&b)
}

func (s backupState) recoverBackup(o *RecoverBackup) ([]string, *Error) {
	deleted, ok := s.t.deletedBackups.Get(o.ID)
	if !ok {
		return nil, missingBackup(o.ID)
	}
	b := *deleted
	b.Status, b.Protection = BackupAvailable, BackupProtection{Recovered: o.OverQuota || b.charged()}
	if err := s.checkBackupQuota(&b); err != nil && !o.OverQuota {
		return nil, err
	}
	s.dropDeletedBackup(deleted)
	s.saveBackup(&b)
	return []string{string(b.ID)}, nil
}

// checkNotDeleted refuses to import what a deleted backup has, whose manifest will be removed.
func (t *tables) checkNotDeleted(o *ImportBackup) *Error {
	_, found := t.deletedBackups.Get(o.Backup.ID)
	if !found && o.Requested { // Only such an import chooses another ID.
		found = len(chosen(&t.deletedBackups, func(b *Backup) bool {
			return b.Target == o.Target && b.Stored.Manifest == o.Backup.Stored.Manifest
		})) > 0
	}
	if found {
		return Errorf(Conflict, "The data of backup %s belongs to a deleted backup. Recover that one instead.", o.Backup.ID)
	}
	return nil
}
