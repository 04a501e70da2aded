package cluster

import "fmt"

// This file copies backups to a second target. A copy is a backup of its own, with the source and the
// times of its original, so retention, protection, verification and restores treat it like any other.

// IsCopy reports whether the backup was copied from another target.
func (b *Backup) IsCopy() bool { return b.Source.Original != "" }

// sameContent reports whether two backups of one source are copies of each other, directly or not.
func (b *Backup) sameContent(other *Backup) bool {
	return b.Times.Created == other.Times.Created && b.Times.Data == other.Times.Data && b.Name == other.Name
}

// needsCopy reports whether a schedule has yet to copy a backup.
func (t *tables) needsCopy(s *BackupSchedule, id BackupID) bool {
	original, ok := t.backups.Get(id)
	if !ok || original.Target != s.Of.Target || original.Status != BackupAvailable && original.Status != BackupRestoring {
		return false
	}
	for b := range resolved(&t.backupLists, &t.backups, original.sameAgePrefix()) {
		if b.Target == s.Target && b.sameContent(original) && (b.Status == BackupCreating || b.Verifiable() && !b.Stored.Damaged) {
			return false
		}
	}
	return true
}

// sameAgePrefix is the prefix in backupLists of the backups that have b's source and time of creation.
func (b *Backup) sameAgePrefix() string {
	return key(backupsBySource, b.Source.ID, sortable(^uint64(b.Times.Created)), "")
}

// checkCopySchedule checks the two targets of a schedule that copies backups.
func (t *tables) checkCopySchedule(s *BackupSchedule) *Error {
	from, ok := t.backupTargets.Get(s.Of.Target)
	to, _ := lookup(&t.backupTargets, s.Target)
	switch {
	case s.Of.Target == "":
		return nil
	case !ok:
		return missingBackupTarget(s.Of.Target)
	case from.ID == to.ID:
		return Errorf(Invalid, "A schedule cannot copy the target %s to itself. Name the second target.", from.Name)
	case from.RecoveryKey != to.RecoveryKey:
		return Errorf(Invalid, "The target %s has another recovery key than %s. Add a target for the copies", to.Name, from.Name).
			WithHint(" with 'kilonova backup target add --for-copies-of %s'.", from.Name).WithRemedy(RemedyAddOffSite, "")
	}
	return nil
}

// requestCopy creates one copy of a run, in place of any that has failed. The caller stores schedule.
func (s backupState) requestCopy(schedule *BackupSchedule, next ScheduledBackup) {
	original, _ := s.t.backups.Get(BackupID(next.Source))
	for _, earlier := range collect(resolved(&s.t.backupLists, &s.t.backups, original.sameAgePrefix())) {
		if earlier.Schedule == schedule.ID && earlier.Status == BackupError && earlier.Stored.Manifest == "" {
			s.dropBackup(earlier)
		}
	}
	b := &Backup{
		ID: next.ID, Kind: original.Kind, Project: original.Project, User: original.User, Target: schedule.Target, Schedule: schedule.ID,
		Name: original.Name, Description: original.Description, Metadata: original.Metadata, Source: original.Source,
		Excluded: original.Excluded, SizeGiB: original.SizeGiB, Status: BackupCreating, Run: BackupRun{Since: s.t.meta.Time},
		Times:      BackupTimes{Created: original.Times.Created, Data: original.Times.Data},
		Protection: BackupProtection{For: schedule.Settings().Protect},
	}
	if b.Source.Original = original.ID; !original.IsCopy() {
		b.Source.Series = original.Schedule
	}
	target, _ := s.t.backupTargets.Get(schedule.Target)
	err := firstOf(checkBackup(b), s.t.checkNewBackupID(b.ID))
	if b.Kind == BackupOfCluster {
		err = firstOf(err, target.checkMayHoldState())
	}
	if err != nil {
		s.failScheduledBackup(schedule, fmt.Sprintf("The copy of backup %s was refused. %s", original.ID, err.Message))
		return
	}
	plan := s.t.planBackup(b)
	b.Run.Node, b.Run.Waiting = plan.Node, plan.wait
	s.saveBackup(b)
}

// planCopy plans a backup that reads no disk. The collector of its target takes it.
func (p *backupPlanner) planCopy(b *Backup) {
	if original, ok := p.t.backups.Get(b.Source.Original); !ok || !original.Verifiable() {
		p.fail("the backup to copy was deleted")
	}
	p.sizeGiB = b.SizeGiB
}
