package cluster

import (
	"cmp"
	"fmt"
	"slices"
)

// This file applies the runs of backup schedules and their retention. The leader proposes each
// step. Apply accepts a step only from the state that it was planned for, so no step happens twice.

// ScheduledRun is one run of a schedule. It requests a backup of each source, in the order of their
// IDs.
type ScheduledRun struct {
	Number uint64 `json:"number,omitempty"`
	Began  Time   `json:"began,omitempty"`
	Open   bool   `json:"open,omitempty"`  // not all backups have been requested
	After  string `json:"after,omitempty"` // the ID of the last source that was handled

	Failures int    `json:"failures,omitempty"` // backups that were refused or failed since the run or its last retry began
	Fault    string `json:"fault,omitempty"`    // the first of them

	Retries int  `json:"retries,omitempty"`  // how often the run was opened again
	RetryAt Time `json:"retry_at,omitempty"` // when it will be; 0 if no retry is planned

	Tests bool `json:"tests,omitempty"` // its backups of servers get a restore test
}

// RunSummary describes the failures of the schedule's last run, or returns "" if it has none.
func (b *BackupSchedule) RunSummary() string {
	switch {
	case b.Run.Failures <= 1:
		return b.Run.Fault
	case b.Snapshots:
		return fmt.Sprintf("%d snapshots failed. %s", b.Run.Failures, b.Run.Fault)
	}
	return fmt.Sprintf("%d backups failed. %s", b.Run.Failures, b.Run.Fault)
}

// BeginScheduledRun begins a run, and drops the schedule's failed backups that have no data. For a
// run on request, only ID is set. Otherwise the command is Stale unless Due and Revision are the
// schedule's NextRun and Revision, and Next replaces NextRun.
type BeginScheduledRun struct {
	ID       string `json:"id"`
	Revision uint64 `json:"revision,omitempty"`
	Due      Time   `json:"due,omitempty"`
	Next     Time   `json:"next,omitempty"`
	Fault    string `json:"fault,omitempty"` // why there is no next time
}

// AdvanceScheduledRun requests the backups of a run's next sources. It is Stale unless Number and
// After are those of the open run, and Revision is the schedule's.
type AdvanceScheduledRun struct {
	ID       string            `json:"id"`
	Revision uint64            `json:"revision"`
	Number   uint64            `json:"number"`
	After    string            `json:"after,omitempty"`
	Name     string            `json:"name,omitempty"` // of the backups
	Backups  []ScheduledBackup `json:"backups,omitempty"`
	Done     bool              `json:"done,omitempty"`
}

// ScheduledBackup is a source of a schedule, and the ID for its backup.
type ScheduledBackup struct {
	ID     BackupID   `json:"id,omitempty"`
	Kind   BackupKind `json:"kind"`
	Source string     `json:"source"` // for a copy, the ID of its original
}

// PruneScheduledBackups deletes backups that a schedule's retention does not keep. It is Stale unless
// Revision is the schedule's. It skips a backup that the schedule did not make, that cannot be
// deleted now, or that no newer backup of the schedule supersedes; see mayPrune and
// mayExpireOrphan. For a schedule of snapshots, Backups has the IDs of snapshots.
type PruneScheduledBackups struct {
	ID       string     `json:"id"`
	Revision uint64     `json:"revision"`
	Backups  []BackupID `json:"backups,omitempty"`

	// Unpruned is the schedule's count that the last command of a pass answers, and otherwise 0.
	Unpruned uint64 `json:"unpruned,omitempty"`
}

func (*BeginScheduledRun) Kind() Kind     { return 412 }
func (*AdvanceScheduledRun) Kind() Kind   { return 413 }
func (*PruneScheduledBackups) Kind() Kind { return 414 }

// PendingSources returns the sources that a schedule's open run has not handled, in order.
func (v *View) PendingSources(b *BackupSchedule) []ScheduledBackup {
	var all []ScheduledBackup
	add := func(kind BackupKind, id string) {
		if source := (ScheduledBackup{Kind: kind, Source: id}); id > b.Run.After && tablesOf(v).schedules(b, source) {
			all = append(all, source)
		}
	}
	switch {
	case b.Of.Target != "":
		for original := range v.Backups(BackupQuery{Target: b.Of.Target}) {
			add(original.Kind, string(original.ID))
		}
	case b.Of.Cluster:
		add(BackupOfCluster, v.Authority().ClusterID)
	case b.Of.Server != "":
		add(BackupOfServer, string(b.Of.Server))
	default: // The empty project yields the records of all projects.
		for in := range v.InstancesOf(b.Project, nil) {
			add(BackupOfServer, string(in.ID))
		}
		for vol := range v.VolumesIn(b.Project) {
			add(BackupOfVolume, string(vol.ID))
		}
	}
	slices.SortFunc(all, func(a, b ScheduledBackup) int { return cmp.Compare(a.Source, b.Source) })
	return all
}

// Schedules reports whether a run of a schedule would request a backup of a source now.
func (v *View) Schedules(b *BackupSchedule, source ScheduledBackup) bool {
	return tablesOf(v).schedules(b, source)
}

// schedules reports whether a schedule saves a source. A tag and a project omit the servers and
// volumes that are deleted or never had data.
func (t *tables) schedules(b *BackupSchedule, source ScheduledBackup) bool {
	if b.Of.Target != "" {
		return t.needsCopy(b, BackupID(source.Source))
	}
	if _, held := t.standbyMembers.Get(source.Source); held || slices.Contains(b.Settings().Exclude, source.Source) {
		return false
	}
	whole := b.Of.Project || b.Of.AllProjects
	covers := func(p ProjectID) bool { return p == b.Project || b.Of.AllProjects && !t.isTrialProject(p) }
	switch source.Kind {
	case BackupOfServer:
		in, ok := t.instances.Get(InstanceID(source.Source))
		if !ok || !covers(in.Project) || in.Wanted == WantDeleted || in.Mode.Reclaim != 0 || t.passesOver(b, in) {
			return false
		}
		return in.ID == b.Of.Server || in.Times.Launched != 0 && (whole || b.Of.Tag != "" && slices.Contains(in.Spec.Tags, b.Of.Tag))
	case BackupOfVolume:
		v, ok := t.volumes.Get(VolumeID(source.Source))
		if !ok || !whole || b.Snapshots || !covers(v.Project) ||
			slices.Contains([]VolumeStatus{VolumeCreating, VolumeDeleting, VolumeErrorDeleting}, v.Status) ||
			v.Status == VolumeError && v.File.SizeGiB == 0 {
			return false
		}
		return !slices.ContainsFunc(v.Attachments, func(a Attachment) bool {
			in, ok := t.instances.Get(a.Instance)
			return ok && t.passesOver(b, in) || t.schedules(b, ScheduledBackup{Kind: BackupOfServer, Source: string(a.Instance)})
		})
	}
	return source.Kind == BackupOfCluster && b.Of.Cluster
}

// passesOver reports whether a schedule leaves out a server whose data lives on in another server or
// cluster. A disabled schedule runs only on request, as for the last backups of a switch of sites.
func (t *tables) passesOver(b *BackupSchedule, in *Instance) bool {
	return (in.Mode.TakenOver != "" && !b.Disabled || t.hasSuccessor(in)) && t.allKnow(commandSet18)
}

// passesOverAny reports whether passesOver explains why a schedule of a server or a tag has nothing to save.
func (t *tables) passesOverAny(b *BackupSchedule) bool {
	for in := range values(&t.instances) {
		if (in.ID == b.Of.Server || in.Project == b.Project && slices.Contains(in.Spec.Tags, b.Of.Tag)) && t.passesOver(b, in) {
			return true
		}
	}
	return false
}

// scheduleToChange returns a copy of a schedule that satisfies is.
func (t *tables) scheduleToChange(id string, is func(*BackupSchedule) bool) (*BackupSchedule, *Error) {
	old, ok := t.backupSchedules.Get(id)
	switch {
	case !ok:
		return nil, missingBackupSchedule(id)
	case t.meta.Restored.Held():
		return nil, Errorf(Conflict, "No backup schedule runs until the restore of the cluster is confirmed.")
	case !is(old):
		return nil, Errorf(Stale, "The backup schedule %s was changed in the meantime.", old.Name)
	}
	return new(*old), nil
}

func (s backupState) beginScheduledRun(o *BeginScheduledRun) ([]string, *Error) {
	b, err := s.t.scheduleToChange(o.ID, func(b *BackupSchedule) bool {
		return o.Due == 0 || o.Due == b.NextRun && o.Revision == b.Revision && !b.Run.Open
	})
	switch {
	case err != nil:
		return nil, err
	case b.Run.Open:
		return nil, Errorf(Conflict, "The backup schedule %s is running already.", b.Name)
	case o.Next != 0 && o.Next <= o.Due:
		return nil, Errorf(Invalid, "The next run of a backup schedule must follow the present one.")
	case o.Due != 0:
		b.NextRun = o.Next
	}
	b.Run = ScheduledRun{Number: b.Run.Number + 1, Began: s.t.meta.Time, Open: true, Tests: b.testsAreDue(s.t.meta.Time)}
	if b.Run.Tests {
		b.LastTest = s.t.meta.Time
	}
	if s.t.allKnow(CommandSet20) {
		b.recordRun()
	}
	for _, failed := range collect(resolved(&s.t.backupLists, &s.t.backups, key(failedBackups, b.ID, ""))) {
		s.dropBackup(failed)
	}
	if o.Fault != "" {
		s.failScheduledRun(b, o.Fault)
	}
	s.putBackupSchedule(b)
	return []string{b.ID}, nil
}

func (s backupState) advanceScheduledRun(o *AdvanceScheduledRun) ([]string, *Error) {
	b, err := s.t.scheduleToChange(o.ID, func(b *BackupSchedule) bool {
		return b.Revision == o.Revision && b.Run.Open && b.Run.Number == o.Number && b.Run.After == o.After
	})
	if err := firstOf(err, checkAmount("The number of backups", int64(len(o.Backups)), 0, MaxScheduledBatch)); err != nil {
		return nil, err
	}
	for _, next := range o.Backups {
		if next.Source > b.Run.After && checkID("Source", next.Source) == nil {
			b.Run.After = next.Source
			s.requestScheduledBackup(b, next, o.Name)
		}
	}
	b.Run.Open = !o.Done
	switch {
	case b.Run.Open || b.Run.After != "" || s.t.passesOverAny(b):
	case b.Of.Server != "":
		s.failScheduledRun(b, fmt.Sprintf("The server %s was deleted.", b.Of.Server))
	case b.Of.Tag != "":
		s.failScheduledRun(b, fmt.Sprintf("No server of the project has the tag %s.", b.Of.Tag))
	}
	if o.Done {
		b.Unpruned++ // a lower retention may expire backups even if none completes
	}
	s.putBackupSchedule(b)
	return []string{b.ID}, nil
}

// requestScheduledBackup creates one backup of a run, unless the source's last one is under way. The
// new backup replaces the schedule's failed ones. The caller stores b.
func (s backupState) requestScheduledBackup(b *BackupSchedule, next ScheduledBackup, name string) {
	if !s.t.schedules(b, next) || b.Run.Retries > 0 && s.t.savedByRun(b, next.Source) {
		return
	}
	if b.Of.Target != "" {
		s.requestCopy(b, next)
		return
	}
	if b.Snapshots {
		s.requestScheduledSnapshot(b, next, clip(name, maxName))
		return
	}
	for _, earlier := range collect(s.t.findBackups(BackupQuery{Source: next.Source, Schedule: b.ID})) {
		switch {
		case earlier.Status == BackupCreating:
			s.announceSchedule(b, "backup_schedule.skipped", false, "The previous backup of "+earlier.subject()+" is still under way.",
				s.t.serversOf(earlier)...)
			return
		case earlier.Status == BackupError && earlier.Stored.Manifest == "":
			s.dropBackup(earlier)
		}
	}
	o := &CreateBackup{ID: next.ID, User: b.User, Target: b.Target, Schedule: b.ID, Name: clip(name, maxName), Force: true}
	o.Protect, o.Exclude = b.Settings().Protect, b.Settings().Exclude
	switch next.Kind {
	case BackupOfServer:
		o.Server = InstanceID(next.Source)
	case BackupOfVolume:
		o.Volume = VolumeID(next.Source)
	default:
		o.Cluster = true
	}
	if _, err := s.createBackup(o); err != nil {
		source := cmp.Or(s.t.describeObject(string(next.Kind), next.Source).name, next.Source)
		s.failScheduledBackup(b, fmt.Sprintf("The backup of %s %s was refused. %s", next.Kind, source, err.Message))
	}
}

// failScheduledRun records a failure. Only the first one of each try is an event, so that a large
// project over its quota does not flood the log. The caller stores b.
func (s backupState) failScheduledRun(b *BackupSchedule, fault string) {
	if b.Run.Failures++; b.Run.Failures == 1 {
		b.Run.Fault = eventText(fault, maxBackupFault)
		s.announceSchedule(b, "backup_schedule.failed", true, fault)
	}
}

func (s backupState) announceSchedule(b *BackupSchedule, action string, failed bool, message string, servers ...InstanceID) {
	e := &LogEvent{Action: action, Failed: failed, Message: message, ObjectType: "backup_schedule", Object: b.ID, ObjectName: b.Name}
	s.event().setEventProject(e, b.Project)
	s.event().link(e, append(servers, b.Of.Server)...)
	s.event().announce(e)
}

// endScheduledBackup tells its schedule, if it has one, that a backup has completed or failed.
func (s backupState) endScheduledBackup(ended *Backup) {
	old, ok := s.t.backupSchedules.Get(ended.Schedule)
	if !ok {
		return
	}
	b := *old
	switch {
	case ended.Status == BackupAvailable:
		if b.Unpruned++; b.Run.Tests && ended.Kind == BackupOfServer {
			s.testNewest(ended)
		}
	case ended.IsCopy():
		s.failScheduledBackup(&b, "The copy of a backup of "+ended.subject()+" failed. "+ended.Fault)
	default:
		s.failScheduledBackup(&b, "The backup of "+ended.subject()+" failed. "+ended.Fault)
	}
	s.putBackupSchedule(&b)
}

// chargesBackups reports whether a schedule's backups count towards the quotas of its project.
func (t *tables) chargesBackups(schedule string) bool {
	b, ok := t.backupSchedules.Get(schedule)
	return ok && !b.Managed
}

func (s backupState) pruneScheduledBackups(o *PruneScheduledBackups) ([]string, *Error) {
	b, err := s.t.scheduleToChange(o.ID, func(b *BackupSchedule) bool { return b.Revision == o.Revision })
	if err := firstOf(err, checkAmount("The number of backups", int64(len(o.Backups)), 0, MaxScheduledBatch)); err != nil {
		return nil, err
	}
	for _, id := range o.Backups {
		if b.Snapshots {
			s.pruneScheduledSnapshot(b, string(id))
		} else if expired, ok := s.t.backups.Get(id); ok && expired.Schedule == b.ID && !expired.Protection.Recovered {
			s.pruneScheduledBackup(b, expired)
		}
	}
	if o.Unpruned == b.Unpruned {
		b.Unpruned = 0
		s.putBackupSchedule(b)
	}
	return []string{b.ID}, nil
}

// pruneScheduledBackup deletes a backup if that is allowed. It can be recovered if it expires because somebody
// has shortened the retention or deleted its source.
func (s backupState) pruneScheduledBackup(b *BackupSchedule, expired *Backup) {
	orphaned := s.t.isOrphaned(expired)
	if !s.t.mayPrune(expired) && (!orphaned || !s.t.mayExpireOrphan(b, expired)) {
		return
	}
	deletion := &DeleteBackup{ID: expired.ID}
	if orphaned || b.Shortened != 0 && expired.Times.Created <= b.Shortened {
		target, _ := lookup(&s.t.backupTargets, expired.Target)
		deletion.Keep = target.Policy.KeepsDeleted()
	}
	_, _ = s.deleteBackup(deletion) // the next pass tries a refused one again
}
