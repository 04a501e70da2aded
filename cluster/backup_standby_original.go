package cluster

// This file makes this cluster's own servers and volumes members of a standby, as in a failback.

// checkOverwrite refuses to overwrite this cluster's own data, unless the backup continues from an activation
// elsewhere and the operator has allowed it.
func (sb *Standby) checkOverwrite(project ProjectID, own, saved uint64) *Error {
	switch {
	case project != sb.Project || saved <= own:
		return idInUse()
	case !sb.Overwrite:
		return Errorf(Conflict, "This cluster still has it. Create the standby again with --overwrite, which discards what was written here after the takeover.")
	}
	return nil
}

func (s backupState) holdOwnServer(sb *Standby, b *Backup) *Error {
	saved := b.Saved.Server
	old, ok := s.t.instances.Get(saved.ID)
	if !ok {
		return missingInstance(saved.ID)
	}
	if err := firstOf(sb.checkOverwrite(old.Project, old.Takeovers, saved.Takeovers), s.t.checkConsent(sb, b, string(old.ID))); err != nil {
		return err
	}
	switch {
	case old.Mode.TakenOver != "" && old.Status.Task == TaskPoweringOff:
		return Errorf(Stale, "It is being stopped.")
	case old.Node == "" || !old.DisksAtRest() || old.Mode.Restore != "" || old.RunsFromBackup() || old.Mode.Reclaim != 0 || s.t.movesDisks(old.ID):
		return Errorf(Conflict, "This cluster's own server is not stopped on a host. Stop it, or delete it so that it is copied in full.")
	}
	if kept, err := s.saveOriginal(old); !kept {
		return err
	}
	err := s.newMember(sb, BackupOfServer, string(old.ID), old.Spec.Name, true)
	s.instance().saveInstance(old.Clone())
	return err
}

func (s backupState) holdOwnVolume(sb *Standby, b *Backup, saved *SavedVolume) *Error {
	old, ok := s.t.volumes.Get(saved.ID)
	if !ok {
		return missingVolume(saved.ID)
	}
	if err := firstOf(sb.checkOverwrite(old.Project, old.Takeovers, saved.Takeovers), s.t.checkConsent(sb, b, string(old.ID))); err != nil {
		return err
	}
	if s.t.backingUp(old.ID, "") && s.t.allKnow(commandSet18) {
		return Errorf(Stale, "It is being backed up.")
	}
	if err := s.t.checkOverwritable(old); err != nil {
		return err
	}
	if old.Status != VolumeAvailable && old.Status != VolumeInUse && old.Status != VolumeError {
		return Errorf(Conflict, "This cluster's own volume is %s.", old.Status)
	}
	for _, a := range old.Attachments {
		if in, ok := s.t.instances.Get(a.Instance); !ok || !in.IsStandby() && (in.Mode.TakenOver == "" || !in.DisksAtRest() || a.Boot) {
			return Errorf(Conflict, "This cluster's own volume is attached to server %s. Detach it, or delete that server.", a.Instance)
		}
	}
	if kept, err := s.saveOriginal(old); !kept {
		return err
	}
	err := s.newMember(sb, BackupOfVolume, string(old.ID), old.Name, true)
	s.volume().saveVolume(old.Clone())
	return err
}
