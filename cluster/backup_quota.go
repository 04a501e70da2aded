package cluster

// This file charges backups to their project's quotas. A manual backup counts towards QuotaBackups,
// and with its size towards QuotaBackupGigabytes. The backups that a member's schedule has of one
// source share most of their data, so only the largest is charged, and only for its size.

// charged reports whether the backup counts towards its project's quotas. Those of a schedule that
// an administrator created do not.
func (b *Backup) charged() bool { return b.Project != "" && (b.Schedule == "" || b.Charged) }

// chargeGroup is the prefix in backupLists of the scheduled backups that are charged together with b.
func (b *Backup) chargeGroup() string {
	return key(backupsByCharge, string(b.Project), b.Schedule, b.Source.ID, "")
}

// groupCharge returns the size of the largest backup in b's charge group, or 0 if that is empty.
func (t *tables) groupCharge(b *Backup) int64 {
	for largest := range resolved(&t.backupLists, &t.backups, b.chargeGroup()) {
		return largest.SizeGiB
	}
	return 0
}

// addedCharge returns what b adds to its project's usage. b must not be in backupLists.
func (t *tables) addedCharge(b *Backup) BackupTotal {
	switch {
	case !b.charged():
		return BackupTotal{}
	case b.Schedule == "":
		return BackupTotal{Backups: 1, GiB: b.SizeGiB}
	}
	return BackupTotal{GiB: max(0, b.SizeGiB-t.groupCharge(b))}
}

// checkBackupQuota refuses a backup that is not stored yet and does not fit its project's quotas.
func (s backupState) checkBackupQuota(b *Backup) *Error {
	used, _ := s.t.backupTotals.Get(key(backupsByProject, string(b.Project)))
	more := s.t.addedCharge(b)
	if more.Backups > 0 && s.quota().exceeds(b.Project, QuotaBackups, used.Backups, more.Backups) {
		return Errorf(OverQuota, "BackupLimitExceeded: Maximum number of backups allowed (%d) exceeded", s.quota().limit(b.Project, QuotaBackups)).
			usedUp("backups")
	}
	// Protection keeps more backups than a member's retention may.
	if b.Charged && s.t.allKnow(commandSet15) && len(collect(prefixed(&s.t.backupLists, b.chargeGroup()))) >= maxBackupsKept {
		return Errorf(OverQuota, "A member's schedule can have at most %d backups of one server or volume.", maxBackupsKept)
	}
	return s.checkBackupGigabytes(b.Project, more.GiB)
}

// checkBackupGrowth refuses a new size of a stored backup that does not fit its project's quota.
func (s backupState) checkBackupGrowth(b *Backup, sizeGiB int64) *Error {
	switch {
	case !b.charged():
		return nil
	case b.Schedule == "":
		return s.checkBackupGigabytes(b.Project, sizeGiB-b.SizeGiB)
	}
	return s.checkBackupGigabytes(b.Project, sizeGiB-s.t.groupCharge(b))
}

// checkBackupGigabytes accepts whatever adds nothing, even over the quota, so that a schedule keeps
// replacing its old backups.
func (s backupState) checkBackupGigabytes(p ProjectID, more int64) *Error {
	used, _ := s.t.backupTotals.Get(key(backupsByProject, string(p)))
	if more > 0 && s.quota().exceeds(p, QuotaBackupGigabytes, used.GiB, more) {
		return Errorf(OverQuota, "VolumeBackupSizeExceedsAvailableQuota: Requested backup exceeds allowed Backup gigabytes quota. "+
			"Requested %dG, quota is %dG and %dG has been consumed.", more, s.quota().limit(p, QuotaBackupGigabytes), used.GiB).
			lacksGiB(more, s.quota().limit(p, QuotaBackupGigabytes)-used.GiB)
	}
	return nil
}

// checkDeletedGigabytes refuses a manual backup while the project's deleted ones exceed its quota by
// themselves. They are not charged, so a member could otherwise fill a target by creating and deleting.
func (s backupState) checkDeletedGigabytes(b *Backup) *Error {
	if !b.charged() || b.Schedule != "" || !s.t.allKnow(commandSet19) {
		return nil
	}
	deleted, _ := s.t.backupTotals.Get(key(deletedManual, string(b.Project)))
	kept := deleted.GiB
	if kept > 0 && s.quota().exceeds(b.Project, QuotaBackupGigabytes, 0, kept) {
		return Errorf(OverQuota, "The project's deleted backups still take %dG, which is more than its quota of %dG. "+
			"Wait until they expire, or ask an administrator to purge them.", kept, s.quota().limit(b.Project, QuotaBackupGigabytes))
	}
	return nil
}
