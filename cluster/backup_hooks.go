package cluster

func (backupState) verify(c *verifier) {
	if !c.saved {
		c.backupTargets()
		c.backups()
		c.restores()
		c.restoredRecords()
		c.backupSchedules()
		c.serverSnapshots()
		c.standbyRecords()
	}
}

func (backupState) settleSteps() []settleStep {
	return []settleStep{
		settleAt(stageCascade, backupState.settleServerSnapshots), // A restore ends with its snapshot.
		settleAt(stageCascade, backupState.settleRestores),
		settleAt(stageConverge, backupState.settleServerSnapshots).evenIfRefused(),
		settleAt(stageConverge, backupState.settleBackups).evenIfRefused(),
		settleAt(stageConverge, backupState.resumeSnapshotMoves),
	}
}

func (s backupState) nodeChanged(c nodeChange) {
	s.touchSnapshotCopiesOn(c.node.ID)
	if c.kind == nodeLeaving {
		s.removeBackupsFrom(c.node.ID)
		s.removeServerSnapshotsFrom(c)
		s.removeStandbysFrom(c.node.ID)
	}
}

func (s backupState) checkProjectEmpty(p ProjectID) *Error {
	for range s.t.findBackups(BackupQuery{Project: p}) {
		return Errorf(Conflict, "Project %s still owns backups", p)
	}
	for n := range s.t.snapshotsOfServer("") {
		if n.Project == p {
			return Errorf(Conflict, "Project %s still owns snapshots of servers", p)
		}
	}
	return s.t.checkNoStandby(string(p))
}

func (s backupState) dropProjects(gone deletedProjects) {
	for _, p := range gone.all {
		s.dropBackupSchedules(collect(s.t.backupSchedulesOf(p.ID)))
		s.t.handovers.Delete(p.ID)
	}
}

func (backupState) eventObjects() map[string]eventObjectType {
	return map[string]eventObjectType{
		"backup": objectType(true, func(t *tables, id BackupID) (*Backup, bool) { return t.backups.Get(id) },
			func(x *Backup) (BackupID, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet14),
		"backup_schedule": objectType(true, func(t *tables, id string) (*BackupSchedule, bool) { return t.backupSchedules.Get(id) },
			func(x *BackupSchedule) (string, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet14),
		"server_snapshot": objectType(true, func(t *tables, id string) (*ServerSnapshot, bool) { return t.serverSnapshots.Get(id) },
			func(x *ServerSnapshot) (string, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet15),
		"standby": objectType(false, (*tables).standby,
			func(x *Standby) (string, string, ProjectID) { return x.ID, "", x.Project }).since(commandSet17),
		"backup_target": objectType(false, (*tables).backupTarget,
			func(x *BackupTarget) (string, string, ProjectID) { return x.ID, x.Name, "" }),
	}
}
