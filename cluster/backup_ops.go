package cluster

import (
	"cmp"
	"maps"
	"time"
)

// CreateBackup asks for a backup of a volume, of a server or of the cluster's state. Exactly one of
// Volume, Server and Cluster is set. The backup belongs to the project of its source, so the
// proposer checks that the caller may use the source.
type CreateBackup struct {
	ID       BackupID   `json:"id"`
	User     UserID     `json:"user,omitempty"`
	Target   string     `json:"target,omitempty"` // an ID or a name; empty means the default
	Schedule string     `json:"schedule,omitempty"`
	Volume   VolumeID   `json:"volume,omitempty"`
	Snapshot SnapshotID `json:"snapshot,omitempty"` // of Volume, to be read in its place
	Server   InstanceID `json:"server,omitempty"`
	Cluster  bool       `json:"cluster,omitempty"`

	Name        string            `json:"name,omitempty"`
	Description string            `json:"description,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`

	// These are Cinder's parameters.
	Force       bool   `json:"force,omitempty"` // the volume may be in use
	Incremental bool   `json:"incremental,omitempty"`
	Container   string `json:"container,omitempty"`
	Zone        string `json:"zone,omitempty"`

	Protect time.Duration `json:"protect,omitempty"`
	Exclude []string      `json:"exclude,omitempty"` // see Backup.Excluded; other disks are ignored
}

// UpdateBackup changes the fields that are set.
type UpdateBackup struct {
	ID          BackupID           `json:"id"`
	Name        *string            `json:"name,omitempty"`
	Description *string            `json:"description,omitempty"`
	Metadata    *map[string]string `json:"metadata,omitempty"`

	// Status resets the status to available or error. Only a backup that was completed can become
	// available. Error cancels one that is being created.
	Status BackupStatus `json:"status,omitempty"`
}

// DeleteBackup deletes a backup that is available or in error, and has no dependent backups. Force
// lifts both conditions, and cancels a backup that is being created. A backup that is protected, or
// that a restore reads, is never deleted.
type DeleteBackup struct {
	ID    BackupID `json:"id"`
	Force bool     `json:"force,omitempty"`

	// Purge leaves no time to recover the backup, which may be deleted already.
	Purge bool `json:"purge,omitempty"`

	// Keep is how long the backup can be recovered if its target's policy names no time. Ordinary expiry sets none.
	Keep time.Duration `json:"keep,omitempty"`

	// ByMember keeps the backup of an administrator's schedule for a week. Only logs before set 19 have it.
	ByMember bool `json:"by_member,omitempty"`
}

func (*CreateBackup) Kind() Kind { return 386 }
func (*UpdateBackup) Kind() Kind { return 387 }
func (*DeleteBackup) Kind() Kind { return 388 }

func missingBackup(id BackupID) *Error { return missing("Backup", clip(string(id), maxID)) }

func invalidBackup(format string, args ...any) *Error {
	return Errorf(Invalid, "Invalid backup: "+format, args...)
}

// checkBackup validates the attributes that a user chooses.
func checkBackup(b *Backup) *Error {
	return firstOf(
		checkID("Backup", b.ID),
		checkOptionalID("User", b.User),
		checkOptionalID("Schedule", b.Schedule),
		checkText("The backup's name", b.Name),
		checkLines("The backup's description", b.Description, maxText),
		checkMap("The backup's metadata", b.Metadata, maxListed, maxText),
		checkText("The backup's container", b.Cinder.Container),
		checkText("The backup's availability zone", b.Cinder.Zone),
		checkProtection("The protection", b.Protection.For),
		checkExcluded(b.Excluded),
		checkOptionalID("Backup", b.Source.Original),
		checkOptionalID("Schedule", b.Source.Series),
	)
}

func (t *tables) checkNewBackupID(id BackupID) *Error {
	_, exists := t.backups.Get(id)
	if _, deleted := t.deletedBackups.Get(id); exists || deleted {
		return Errorf(Conflict, "Backup %s exists already.", id)
	}
	return nil
}

func (s backupState) createBackup(o *CreateBackup) ([]string, *Error) {
	return s.beginBackup(o, true)
}

// beginBackup is createBackup. A backup that keeps a site's data in a takeover passes the quota, because
// a project may have more servers than that allows backups.
func (s backupState) beginBackup(o *CreateBackup, withinQuota bool) ([]string, *Error) {
	now := s.t.meta.Time
	b := &Backup{
		ID: o.ID, User: o.User, Schedule: o.Schedule, Name: o.Name, Description: o.Description, Metadata: maps.Clone(o.Metadata),
		Cinder: CinderBackup{Container: o.Container, Zone: o.Zone}, Status: BackupCreating,
		Run: BackupRun{Since: now}, Times: BackupTimes{Created: now, Data: now}, Protection: BackupProtection{For: o.Protect},
	}
	if err := firstOf(
		s.t.checkProtectionGate(o.Protect != 0 || len(o.Exclude) > 0),
		checkBackup(b), s.t.resolveBackupSource(b, o), s.t.checkNewBackupID(b.ID),
	); err != nil {
		return nil, err
	}
	if b.Kind == BackupOfServer {
		b.Excluded = s.t.excludedDisks(b, o.Exclude)
	}
	target, ok := s.t.backupTarget(o.Target)
	if !ok {
		return nil, missingBackupTarget(o.Target)
	}
	if err := s.t.checkWritable(target.ID); err != nil {
		return nil, err
	}
	if o.Cluster {
		if err := target.checkMayHoldState(); err != nil {
			return nil, err
		}
	}
	b.Target, b.Charged = target.ID, s.t.chargesBackups(o.Schedule)
	plan := s.t.planBackup(b)
	switch {
	case plan.failure != "":
		return nil, Errorf(Conflict, "The backup cannot be taken: %s.", plan.failure)
	case s.t.meta.Restored.Held():
		return nil, Errorf(Conflict, "No backup can be taken until the restore of the cluster is confirmed.")
	}
	b.SizeGiB, b.Run.Node, b.Run.Waiting = plan.sizeGiB, plan.Node, plan.wait
	if err := firstOf(s.checkBackupQuota(b), s.checkDeletedGigabytes(b)); err != nil && withinQuota {
		return nil, err
	}
	if o.Incremental {
		if err := s.t.chooseIncrementalParent(b); err != nil {
			return nil, err
		}
	}
	s.saveBackup(b)
	return []string{string(b.ID)}, nil
}

// resolveBackupSource sets the kind, the project and the source of a new backup.
func (t *tables) resolveBackupSource(b *Backup, o *CreateBackup) *Error {
	switch {
	case o.Volume != "" && o.Server == "" && !o.Cluster:
		return t.resolveBackupVolume(b, o)
	case o.Volume != "" || o.Snapshot != "" || o.Incremental || o.Cluster == (o.Server != ""):
		return Errorf(Invalid, "A backup needs exactly one source: a volume, a server or the cluster.")
	case o.Cluster && t.authority == nil:
		return Errorf(NotFound, "There is no cluster yet")
	case o.Cluster:
		b.Kind, b.Source = BackupOfCluster, BackupSource{ID: t.authority.ClusterID}
		return nil
	}
	in, ok := t.instances.Get(o.Server)
	if !ok {
		return missingInstance(o.Server)
	}
	b.Kind, b.Project, b.Source = BackupOfServer, in.Project, BackupSource{ID: string(in.ID), Name: in.Spec.Name}
	return nil
}

func (t *tables) resolveBackupVolume(b *Backup, o *CreateBackup) *Error {
	v, ok := t.volumes.Get(o.Volume)
	if !ok {
		return missingVolume(o.Volume)
	}
	b.Kind, b.Project = BackupOfVolume, v.Project
	b.Source = BackupSource{ID: string(v.ID), Name: v.Name, Snapshot: o.Snapshot}
	if o.Snapshot == "" {
		switch {
		case o.Schedule != "": // The plan decides whether the backup begins, waits or fails.
		case v.Status != VolumeAvailable && v.Status != VolumeInUse:
			return invalidVolume("Volume to be backed up must be available or in-use, but the current status is %q.", v.Status)
		case v.Status == VolumeInUse && !o.Force:
			return invalidVolume("Backing up an in-use volume must use the force flag.")
		}
		return nil
	}
	n, ok := t.snapshots.Get(o.Snapshot)
	switch {
	case !ok || n.Project != v.Project:
		return missingSnapshot(o.Snapshot)
	case n.Volume != v.ID:
		return invalidVolume("Snapshot %s is not a snapshot of volume %s.", n.ID, v.ID)
	case n.Status != SnapshotAvailable:
		return Errorf(Invalid, "Invalid snapshot: Snapshot to be backed up must be available, but the current status is %q.", n.Status)
	}
	b.Times.Data = n.Times.Created
	return nil
}

// checkBackupUnused refuses to delete or forget a backup that a restore reads.
func (t *tables) checkBackupUnused(b *Backup) *Error {
	if t.isRestored(b.ID) {
		return invalidBackup("Backup %s is being restored.", b.ID)
	}
	if t.isAwaitedBackup(b.ID) {
		return invalidBackup("Backup %s is about to be restored, because the host of its server is being replaced.", b.ID)
	}
	return nil
}

func (s backupState) updateBackup(o *UpdateBackup) ([]string, *Error) {
	old, ok := s.t.backups.Get(o.ID)
	if !ok {
		return nil, missingBackup(o.ID)
	}
	b := *old
	set(&b.Name, o.Name)
	set(&b.Description, o.Description)
	if o.Metadata != nil {
		b.Metadata = maps.Clone(*o.Metadata)
	}
	if err := checkBackup(&b); err != nil {
		return nil, err
	}
	if o.Status != "" {
		if err := firstOf(oneOf("Backup status", o.Status, BackupAvailable, BackupError), s.t.checkBackupUnused(old)); err != nil {
			return nil, err
		}
	}
	const reset = "An administrator reset the status."
	switch {
	case o.Status == "" || o.Status == b.Status:
	case o.Status == BackupAvailable && !b.Verifiable():
		return nil, invalidBackup("Backup %s is incomplete or being deleted, so it cannot become available.", b.ID)
	case o.Status == BackupAvailable:
		b.Status, b.Fault = BackupAvailable, ""
	case b.Status == BackupDeleting:
		return nil, invalidBackup("Backup %s is being deleted.", b.ID)
	case b.Status == BackupCreating:
		s.failBackup(&b, reset)
	default:
		b.Status, b.Fault = BackupError, reset
	}
	s.saveBackup(&b)
	return []string{string(b.ID)}, nil
}

func (s backupState) deleteBackup(o *DeleteBackup) ([]string, *Error) {
	if err := s.t.checkProtectionGate(o.Purge); err != nil {
		return nil, err
	}
	if deleted, ok := s.t.deletedBackups.Get(o.ID); ok && o.Purge {
		s.purgeBackup(deleted)
		return []string{string(o.ID)}, nil
	}
	old, ok := s.t.backups.Get(o.ID)
	if !ok {
		return nil, missingBackup(o.ID)
	}
	if err := firstOf(s.t.checkUnprotected(old), s.t.checkBackupUnused(old), checkProtection("The time to keep the backup", o.Keep)); err != nil {
		return nil, err
	}
	b := *old
	switch {
	case b.Status == BackupDeleting:
	case !o.Force && b.Status == BackupCreating:
		return nil, invalidBackup("Backup status must be available or error")
	case !o.Force && s.t.hasDependentBackups(b.ID):
		return nil, invalidBackup("Incremental backups exist for this backup.")
	case b.Stored.Manifest == "":
		s.abandonAttempt(&b)
		s.dropBackup(old)
	case s.t.sharesManifest(old):
		s.dropBackup(old)
	default:
		if err := s.t.checkWritable(b.Target); err != nil {
			return nil, err
		}
		if o.Purge || !s.keepDeleted(old, o) {
			b.Status, b.Fault = BackupDeleting, ""
			s.saveBackup(&b)
		}
	}
	return []string{string(b.ID)}, nil
}

func (s backupState) announceBackup(b *Backup, action string, failed bool, message string) *LogEvent {
	e := &LogEvent{
		Action: action, Failed: failed, Message: message, ObjectType: "backup", Object: string(b.ID), ObjectName: b.Name,
	}
	if b.Status == BackupCreating && b.Run.Node != "" {
		e.Node = s.node().nodeName(b.Run.Node)
	}
	s.event().setEventProject(e, b.Project)
	s.event().link(e, s.t.serversOf(b)...)
	if action == "backup.completed" || action == "backup.failed" {
		s.event().because(e, cmp.Or(s.t.scheduleCause(b.Schedule), s.t.requestOf(b.User)))
	}
	s.event().announce(e)
	return e
}
