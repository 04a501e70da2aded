package cluster

import (
	"iter"
	"strings"

	"github.com/tidwall/btree"
)

// Limits of backup schedules.
const (
	maxBackupSchedules = 100  // of one project, and of the cluster's state
	maxBackupsKept     = 1000 // by one rule of a retention
	MaxScheduledBatch  = 32   // backups that one command creates or deletes

	// maxMemberBackupsKept limits the sum of the rules of a member's schedule, because no quota
	// limits the number of its backups.
	maxMemberBackupsKept = 100
)

// BackupSchedule creates backups at set times and deletes old ones. Apply never reads Calendar and
// TimeZone, because the hosts' time zone databases may differ: commands carry the times.
type BackupSchedule struct {
	ID       string           `json:"id"`
	Revision uint64           `json:"revision,omitempty"` // of the settings; runs do not change it
	Name     string           `json:"name"`               // unique in its project
	Project  ProjectID        `json:"project,omitempty"`  // empty if it saves the cluster's state or all projects
	User     UserID           `json:"user,omitempty"`
	Target   string           `json:"target"` // the ID of a BackupTarget
	Of       ScheduledSources `json:"of"`
	Calendar string           `json:"calendar"`
	TimeZone string           `json:"time_zone,omitempty"`
	Keep     BackupRetention  `json:"keep,omitzero"`
	Disabled bool             `json:"disabled,omitempty"`
	Created  Time             `json:"created,omitempty"`

	// Managed says that an administrator created it. Members cannot change it, and its backups do not
	// count towards the project's quotas.
	Managed bool `json:"managed,omitempty"`

	NextRun Time         `json:"next_run,omitempty"` // 0 if it is disabled
	Run     ScheduledRun `json:"run,omitzero"`       // the last one

	// Shortened is when its retention last became shorter. The backups from before then can be recovered after they expire.
	Shortened Time `json:"shortened,omitempty" since:"20"`

	// RecentRuns are the times at which its last Keep.Last runs began, the earliest first.
	RecentRuns []Time `json:"recent_runs,omitempty" since:"20"`

	// Unpruned counts the events since the retention was last applied that may have expired a backup.
	Unpruned uint64 `json:"unpruned,omitempty"`

	Options  *ScheduleOptions `json:"options,omitempty"`   // see Settings
	LastTest Time             `json:"last_test,omitempty"` // when the last run with restore tests began

	// Snapshots says that it takes snapshots of servers instead of backups, and so has no Target.
	Snapshots bool `json:"snapshots,omitempty"`
}

// ScheduledSources says what a schedule saves. Exactly one field is set.
type ScheduledSources struct {
	Server  InstanceID `json:"server,omitempty"`
	Tag     string     `json:"tag,omitempty"`     // the project's servers that have it
	Project bool       `json:"project,omitempty"` // its servers, and its volumes that none of them has
	Cluster bool       `json:"cluster,omitempty"`

	// AllProjects is like Project for every project, including those that are created later.
	AllProjects bool `json:"all_projects,omitempty"`

	// Target is the ID of a target whose backups are copied.
	Target string `json:"target,omitempty"`
}

// BackupRetention is how many backups of each source a schedule keeps. The zero value keeps all.
type BackupRetention struct {
	Last    int `json:"last,omitempty"`
	Daily   int `json:"daily,omitempty"`
	Weekly  int `json:"weekly,omitempty"`
	Monthly int `json:"monthly,omitempty"`

	Hourly int `json:"hourly,omitempty"`
	Yearly int `json:"yearly,omitempty"`
}

// shorterThan reports whether a retention may expire a backup that another keeps. An empty one keeps all.
func (r BackupRetention) shorterThan(o BackupRetention) bool {
	return r != BackupRetention{} && (o == BackupRetention{} || r.Last < o.Last || r.Hourly < o.Hourly || r.Daily < o.Daily ||
		r.Weekly < o.Weekly || r.Monthly < o.Monthly || r.Yearly < o.Yearly)
}

// PutBackupSchedule creates a schedule, or replaces its settings if Revision is the stored one.
// NextRun is used only if the schedule is new, is being enabled or gets other times.
type PutBackupSchedule struct {
	Schedule BackupSchedule `json:"schedule"`
}

// DeleteBackupSchedule deletes a schedule. Its backups stay until they are deleted by hand.
type DeleteBackupSchedule struct {
	ID string `json:"id"`
}

func (*PutBackupSchedule) Kind() Kind    { return 410 }
func (*DeleteBackupSchedule) Kind() Kind { return 411 }

type backupScheduleTables struct {
	backupSchedules btree.Map[string, *BackupSchedule]
	scheduleNames   btree.Map[string, string] // by project and name
	schedulesDue    btree.Map[string, string] // by BackupSchedule.Due
}

func (backupScheduleTables) commands() []commandDef {
	return []commandDef{
		op("PutBackupSchedule", backupState.saveBackupSchedule).
			guards(commandSet14, keepsCopies, ignoresLock),
		op("DeleteBackupSchedule", backupState.deleteBackupSchedule).
			guards(ungated, keepsCopies, noServer),
		op("BeginScheduledRun", backupState.beginScheduledRun).
			guards(ungated, keepsCopies, noServer),
		op("AdvanceScheduledRun", backupState.advanceScheduledRun).
			guards(commandSet14, keepsCopies, noServer),
		op("RetryScheduledRun", backupState.retryScheduledRun).
			guards(ungated, keepsCopies, noServer),
		op("CorrectNextRun", backupState.correctNextRun).
			guards(ungated, keepsCopies, noServer),
		op("PruneScheduledBackups", backupState.pruneScheduledBackups).
			guards(ungated, keepsCopies, noServer),
		op("ProtectCluster", transactional(backupState.protectCluster)).
			guards(commandSet17, keepsCopies, ignoresLock),
	}
}

func (backupScheduleTables) tables() []tableDef {
	return []tableDef{
		stored(163, func(t *tables) *btree.Map[string, *BackupSchedule] { return &t.backupSchedules }, backupState.putBackupSchedule),
		derived("names of backup schedules", func(t *tables) *btree.Map[string, string] { return &t.scheduleNames }),
		derived("due backup schedules", func(t *tables) *btree.Map[string, string] { return &t.schedulesDue }),
	}
}

// Due returns when the leader next has work for the schedule, or 0 if it has none.
func (b *BackupSchedule) Due() Time {
	if b.Run.Open || b.Unpruned > 0 {
		return b.Created
	}
	if b.Run.RetryAt != 0 && (b.NextRun == 0 || b.Run.RetryAt < b.NextRun) {
		return b.Run.RetryAt
	}
	return b.NextRun
}

func (b *BackupSchedule) nameKey() string { return key(string(b.Project), b.Name) }
func (b *BackupSchedule) dueKey() string  { return key(sortable(uint64(b.Due())), b.ID) }

// BackupSchedule finds a schedule by its ID.
func (v *View) BackupSchedule(id string) (*BackupSchedule, bool) {
	return tablesOf(v).backupSchedules.Get(id)
}

// BackupSchedules yields all schedules, by project and name.
func (v *View) BackupSchedules() iter.Seq[*BackupSchedule] {
	return resolved(&tablesOf(v).scheduleNames, &tablesOf(v).backupSchedules, "")
}

// BackupSchedulesOf yields a project's schedules by name. The empty project has those that save the
// cluster's state or all projects.
func (v *View) BackupSchedulesOf(p ProjectID) iter.Seq[*BackupSchedule] {
	return tablesOf(v).backupSchedulesOf(p)
}

func (t *tables) backupSchedulesOf(p ProjectID) iter.Seq[*BackupSchedule] {
	return resolved(&t.scheduleNames, &t.backupSchedules, string(p)+sep)
}

// BackupSchedulesDue yields the schedules that have a Due time, earliest first.
func (v *View) BackupSchedulesDue() iter.Seq[*BackupSchedule] {
	return resolved(&tablesOf(v).schedulesDue, &tablesOf(v).backupSchedules, "")
}

func (s backupState) putBackupSchedule(b *BackupSchedule) {
	if old, had := s.t.backupSchedules.Get(b.ID); had {
		s.dropBackupSchedule(old)
	}
	s.t.backupSchedules.Set(b.ID, b)
	s.t.scheduleNames.Set(b.nameKey(), b.ID)
	if b.Due() != 0 {
		s.t.schedulesDue.Set(b.dueKey(), b.ID)
	}
}

func (s backupState) dropBackupSchedule(b *BackupSchedule) {
	s.t.backupSchedules.Delete(b.ID)
	s.t.scheduleNames.Delete(b.nameKey())
	s.t.schedulesDue.Delete(b.dueKey())
}

func missingBackupSchedule(id string) *Error { return missing("Backup schedule", clip(id, maxID)) }

func checkBackupSchedule(b *BackupSchedule) *Error {
	of, kept := b.Of, b.Keep.Total()
	switch {
	case of == ScheduledSources{}, of != ScheduledSources{Server: of.Server} && of != ScheduledSources{Tag: of.Tag} &&
		of != ScheduledSources{Project: true} && of != ScheduledSources{Cluster: true} && of != ScheduledSources{AllProjects: true} &&
		of != ScheduledSources{Target: of.Target}:
		return Errorf(Invalid, "A backup schedule needs exactly one source: a server, a tag, a project or the cluster.")
	case of.AllProjects && (b.Project != "" || !b.Managed):
		return Errorf(Invalid, "A backup schedule for all projects belongs to administrators, and to no project.")
	case of.Target != "" && (b.Project != "" || !b.Managed):
		return Errorf(Invalid, "A backup schedule that copies a target belongs to administrators, and to no project.")
	case !of.AllProjects && of.Target == "" && of.Cluster != (b.Project == ""):
		return Errorf(Invalid, "A backup schedule has a project unless it saves the cluster's state.")
	case strings.Contains(b.Name, "/"):
		return Errorf(Invalid, "The backup schedule's name must not contain a slash.")
	case !b.Managed && !of.Cluster && (kept == 0 || kept > maxMemberBackupsKept):
		return Errorf(Invalid, "A member's backup schedule needs a retention whose rules keep 1 to %d backups in all.", maxMemberBackupsKept)
	}
	return firstOf(
		checkID("Backup schedule", b.ID),
		checkOptionalID("User", b.User),
		checkName("The backup schedule's name", b.Name),
		checkText("The tag", of.Tag),
		checkName("The schedule", b.Calendar),
		checkText("The time zone", b.TimeZone),
		checkAmount("The number of last backups to keep", int64(b.Keep.Last), 0, maxBackupsKept),
		checkAmount("The number of daily backups to keep", int64(b.Keep.Daily), 0, maxBackupsKept),
		checkAmount("The number of weekly backups to keep", int64(b.Keep.Weekly), 0, maxBackupsKept),
		checkAmount("The number of monthly backups to keep", int64(b.Keep.Monthly), 0, maxBackupsKept),
	)
}

// checkScheduleReferences checks what a schedule names. old is empty for a new schedule.
func (t *tables) checkScheduleReferences(b, old *BackupSchedule) *Error {
	if b.Of.AllProjects && !t.allKnow(commandSet15) {
		return Errorf(Conflict, "A backup schedule cannot save all projects until all nodes are upgraded.")
	}
	if old.ID != "" && b.Project != old.Project {
		return Errorf(Invalid, "The project of a backup schedule cannot be changed.")
	}
	if _, ok := t.projects.Get(b.Project); !ok && b.Project != "" {
		return missingProject(b.Project)
	}
	if _, ok := t.backupTargets.Get(b.Target); !ok && !b.Snapshots {
		return missingBackupTarget(b.Target)
	}
	if id := b.Of.Server; id != "" && id != old.Of.Server {
		if in, ok := t.instances.Get(id); !ok || in.Project != b.Project {
			return missingInstance(id)
		}
	}
	if id, taken := t.scheduleNames.Get(b.nameKey()); taken && id != b.ID {
		other, _ := t.backupSchedules.Get(id)
		return Errorf(Conflict, "The %s schedule %s exists already.", other.noun(), b.Name)
	}
	if old.ID == "" && len(collect(t.backupSchedulesOf(b.Project))) >= maxBackupSchedules {
		return Errorf(OverQuota, "A project can have at most %d backup schedules.", maxBackupSchedules)
	}
	return nil
}

func (s backupState) saveBackupSchedule(o *PutBackupSchedule) ([]string, *Error) {
	b := o.Schedule
	old, exists := lookup(&s.t.backupSchedules, b.ID)
	if err := firstOf(
		s.t.checkSnapshotSchedule(&b, old),
		checkBackupSchedule(&b),
		revised("Backup schedule", b.ID, b.Revision, old.Revision, exists),
		s.t.checkScheduleReferences(&b, old),
		s.t.checkWritable(b.Target),
		s.t.checkScheduleOptions(&b),
	); err != nil {
		return nil, err
	}
	if target, ok := s.t.backupTarget(b.Target); ok && b.Of.Cluster {
		if err := target.checkMayHoldState(); err != nil {
			return nil, err
		}
	}
	b.Revision, b.Created = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time)
	b.Run, b.Unpruned, b.LastTest, b.Shortened, b.RecentRuns = old.Run, old.Unpruned, old.LastTest, old.Shortened, old.RecentRuns
	if exists && (b.Keep.shorterThan(old.Keep) || b.TimeZone != old.TimeZone) && s.t.allKnow(CommandSet20) {
		b.Shortened = s.t.meta.Time
	}
	switch {
	case b.Disabled:
		b.NextRun, b.Run.RetryAt = 0, 0
	case old.NextRun != 0 && b.Calendar == old.Calendar && b.TimeZone == old.TimeZone:
		b.NextRun = old.NextRun
	}
	s.putBackupSchedule(&b)
	return []string{b.ID}, nil
}

func (s backupState) deleteBackupSchedule(o *DeleteBackupSchedule) ([]string, *Error) {
	b, ok := s.t.backupSchedules.Get(o.ID)
	if !ok {
		return nil, missingBackupSchedule(o.ID)
	}
	s.dropBackupSchedule(b)
	return []string{b.ID}, nil
}

func (s backupState) dropBackupSchedules(all []*BackupSchedule) {
	for _, b := range all {
		s.dropBackupSchedule(b)
	}
}

// schedulesTo returns the schedules that write to a target or copy it.
func (t *tables) schedulesTo(target string) []*BackupSchedule {
	return chosen(&t.backupSchedules, func(b *BackupSchedule) bool { return b.Target == target || b.Of.Target == target })
}
