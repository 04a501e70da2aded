package cluster

import "slices"

func (s backupState) deleteBackupTarget(o *DeleteBackupTarget) ([]string, *Error) {
	t, ok := s.t.backupTargets.Get(o.ID)
	if !ok {
		return nil, missingBackupTarget(o.ID)
	}
	if err := s.t.checkNoStandby(t.ID); err != nil {
		return nil, err
	}
	backups := collect(s.t.findBackups(BackupQuery{Target: t.ID}))
	if len(backups) > 0 && !o.Force && !t.ReadOnly {
		return nil, Errorf(Conflict, "The backup target %s has %d backups. Delete them first, or force the removal, "+
			"which forgets them and leaves their data in place.", t.Name, len(backups))
	}
	deleted := collect(s.t.findBackups(BackupQuery{Target: t.ID, Status: BackupDeleted}))
	if !o.Force && slices.ContainsFunc(deleted, func(b *Backup) bool { return !b.Protection.KeptByDefault }) {
		return nil, Errorf(Conflict, "The backup target %s has %d deleted backups that can still be recovered. Purge them first, "+
			"or force the removal, which forgets them.", t.Name, len(deleted))
	}
	schedules := s.t.schedulesTo(t.ID)
	if len(schedules) > 0 && !o.Force {
		return nil, Errorf(Conflict, "The backup schedule %s writes to the target %s. Change or delete the schedule first, "+
			"or force the removal, which deletes it.", schedules[0].Name, t.Name)
	}
	for _, b := range backups {
		if b.Protected() && !t.ReadOnly && !o.ForgetProtected {
			return nil, Errorf(Conflict, "The backup target %s has protected backups, which cannot be read once the cluster forgets "+
				"its recovery key. Only root on a node can force its removal.", t.Name)
		}
		if err := s.t.checkBackupUnused(b); err != nil {
			return nil, err
		}
	}
	for _, b := range backups {
		s.dropBackup(b)
	}
	for _, b := range deleted {
		s.dropDeletedBackup(b)
	}
	for _, m := range collect(prefixed(&s.t.abandonedManifests, t.ID+sep)) {
		s.t.abandonedManifests.Delete(key(m.Target, m.Manifest))
	}
	s.dropBackupSchedules(schedules)
	s.t.backupTargets.Delete(t.ID)
	var oldest *BackupTarget
	for other := range values(&s.t.backupTargets) {
		if !other.ReadOnly && (oldest == nil || other.Created < oldest.Created) {
			oldest = other
		}
	}
	if t.Default && oldest != nil {
		next := *oldest
		next.Default = true
		s.saveBackupTarget(next)
	}
	return []string{t.ID}, nil
}
