package clusterapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backup/schedule"
	"github.com/kilonova/kilonova/internal/usertext"
)

// BackupSchedule is a backup schedule as the API shows it. One of Server, Tag, Project,
// AllProjects, Cluster and CopyFrom is set.
type BackupSchedule struct {
	ID        string     `json:"id"`
	Name      string     `json:"name"`
	ProjectID string     `json:"project_id"`
	TargetID  string     `json:"target_id"`
	Server    string     `json:"server,omitempty"` // an ID
	Tag       string     `json:"tag,omitempty"`
	Project   bool       `json:"project,omitempty"`
	Cluster   bool       `json:"cluster,omitempty"`
	Schedule  string     `json:"schedule"`
	TimeZone  string     `json:"time_zone"`
	Keep      BackupKeep `json:"keep"`
	Enabled   bool       `json:"enabled"`
	Managed   bool       `json:"managed"` // an administrator created it, and members cannot change it
	Running   bool       `json:"running"` // the last run has not requested all of its backups yet
	NextRun   *time.Time `json:"next_run"`
	NextRetry *time.Time `json:"next_retry"` // when the failed backups of the last run are tried again
	LastRun   *time.Time `json:"last_run"`
	LastFault string     `json:"last_fault"`
	Created   time.Time  `json:"created"`

	AllProjects bool `json:"all_projects,omitempty"` // also those that are created later
	BackupScheduleOptions

	Handovers bool `json:"handovers,omitempty"` // it only holds the last backups of the project's handovers

	Obstacle string `json:"obstacle,omitempty"` // why a run would fail now
	Warning  string `json:"warning,omitempty"`  // about a quota that is too small; lists omit it
}

// BackupKeep is the retention of a schedule. If all numbers are 0, every backup is kept, which only
// a managed schedule allows.
type BackupKeep struct {
	Last    int `json:"last"`
	Daily   int `json:"daily"`
	Weekly  int `json:"weekly"`
	Monthly int `json:"monthly"`
	Hourly  int `json:"hourly"`
	Yearly  int `json:"yearly"`
}

// BackupScheduleRequest is the body of a request to create or change a schedule, below the key
// "backup_schedule". A change leaves the empty fields as they are. ProjectID, TargetID and Server
// are names or IDs.
type BackupScheduleRequest struct {
	Name      string         `json:"name,omitempty"`
	ProjectID string         `json:"project_id,omitempty"`
	TargetID  string         `json:"target_id,omitempty"`
	Target    string         `json:"target,omitempty"` // the same as TargetID, as in NewBackup
	Server    string         `json:"server,omitempty"`
	Tag       string         `json:"tag,omitempty"`
	Project   bool           `json:"project,omitempty"`
	Cluster   bool           `json:"cluster,omitempty"`
	Schedule  string         `json:"schedule,omitempty"`
	TimeZone  string         `json:"time_zone,omitempty"`
	Keep      map[string]int `json:"keep,omitempty"` // by the keys of BackupKeep
	Enabled   *bool          `json:"enabled,omitempty"`

	AllProjects bool `json:"all_projects,omitempty"` // only for administrators
	BackupScheduleOptions
}

// seesSchedule reports whether a schedule is the caller's, and of the kind that the route serves.
func (c *call) seesSchedule(s *cluster.BackupSchedule) bool {
	return c.sees(s.Project) && s.Snapshots == c.snapshots
}

func (c *call) renderSchedule(s *cluster.BackupSchedule) BackupSchedule {
	return BackupSchedule{
		ID: s.ID, Name: s.Name, ProjectID: string(s.Project), TargetID: s.Target,
		Server: string(s.Of.Server), Tag: s.Of.Tag, Project: s.Of.Project, Cluster: s.Of.Cluster,
		Schedule: s.Calendar, TimeZone: s.TimeZone, Keep: BackupKeep(s.Keep), Enabled: !s.Disabled, Managed: s.Managed,
		Running: s.Run.Open, NextRun: optionalTime(s.NextRun), LastRun: optionalTime(s.Run.Began),
		LastFault: rest.MessageFor(c.view, c.admin, s.RunSummary()),
		NextRetry: optionalTime(s.Run.RetryAt), Created: s.Created.Std(), AllProjects: s.Of.AllProjects,
		BackupScheduleOptions: describeScheduleOptions(s), Obstacle: whyRunFails(c.view, s), Handovers: s.ForHandovers(),
	}
}

// sourceIsGone reports whether a schedule's server, or every server with its tag, is deleted or in the recycle bin.
func sourceIsGone(view *cluster.View, s *cluster.BackupSchedule) bool {
	lives := func(in *cluster.Instance) bool { return in.Wanted != cluster.WantDeleted && in.Mode.Reclaim == 0 }
	if s.Of.Tag == "" {
		in, ok := view.Instance(s.Of.Server)
		return s.Of.Server != "" && (!ok || !lives(in))
	}
	for in := range view.InstancesOf(s.Project, nil) {
		if lives(in) && slices.Contains(in.Spec.Tags, s.Of.Tag) {
			return false
		}
	}
	return true
}

func whyRunFails(view *cluster.View, s *cluster.BackupSchedule) string {
	switch t, ok := view.BackupTarget(s.Target); {
	case sourceIsGone(view, s):
		return "It has no server to save."
	case !s.Snapshots && (!ok || t.ReadOnly || t.Health.Fault != ""):
		return "Its target cannot be used."
	}
	return ""
}

// findSchedule finds a schedule by its ID or its name. An administrator's own project comes first.
func (c *call) findSchedule(text string) (*cluster.BackupSchedule, error) {
	if s, ok := c.view.BackupSchedule(text); ok && c.seesSchedule(s) {
		return s, nil
	}
	var found []*cluster.BackupSchedule
	for s := range c.view.BackupSchedules() {
		if s.Name == text && c.seesSchedule(s) {
			found = append(found, s)
		}
	}
	// The caller's own hides those of other projects, but not one of the whole cluster.
	if c.project != "" && slices.ContainsFunc(found, func(s *cluster.BackupSchedule) bool { return s.Project == c.project }) {
		found = slices.DeleteFunc(found, func(s *cluster.BackupSchedule) bool { return s.Project != c.project && s.Project != "" })
	}
	if len(found) == 0 {
		found = withShortID(text, c.view.BackupSchedules(), func(s *cluster.BackupSchedule) string { return c.visibleID(s.ID, s.Project) })
		found = slices.DeleteFunc(found, func(s *cluster.BackupSchedule) bool { return !c.seesSchedule(s) })
	}
	noun := "Backup schedule"
	if c.snapshots {
		noun = "Snapshot schedule"
	}
	return only(noun, text, found, func(s *cluster.BackupSchedule) string { return s.ID })
}

// scheduleID resolves a filter, which may be the ID of a deleted schedule.
func (c *call) scheduleID(text string) (string, error) {
	s, err := c.findSchedule(text)
	if err == nil {
		return s.ID, nil
	}
	if id, ok := rest.CanonicalUUID(text); ok {
		return id, nil
	}
	return "", err
}

// scheduleToChange returns the schedule that the path names, if the caller may change and run it.
func (c *call) scheduleToChange() (*cluster.BackupSchedule, error) {
	s, err := c.findSchedule(rest.Param(c.r, "schedule"))
	switch {
	case err != nil:
		return nil, err
	case s.Of.Cluster, s.Of.Target != "":
		return s, c.requireUnrestrictedAdmin()
	case s.Managed && !c.admin:
		return nil, cluster.Errorf(cluster.Forbidden, "An administrator created this schedule, so only administrators can change or run it.")
	}
	return s, nil
}

func (c *call) replySchedule(id string, err error) (BackupSchedule, error) {
	if err != nil {
		return BackupSchedule{}, err
	}
	s, err := c.findSchedule(id)
	if err != nil {
		return BackupSchedule{}, err
	}
	out := c.renderSchedule(s)
	if s.Snapshots {
		out.Warning = snapshotQuotaWarning(c.view, s)
	}
	return out, nil
}

var ShowSchedule = route("GET /backup-schedules/{schedule}", forReaders, classRead, (*call).showSchedule,
	spec{reply: "backup_schedule", summary: "Show a backup schedule", doc: "#backup-schedules"})

func (c *call) showSchedule() (BackupSchedule, error) {
	return c.replySchedule(rest.Param(c.r, "schedule"), nil)
}

var ListSchedules = route("GET /backup-schedules?project_id&all_projects", forReaders, classRead, (*call).listSchedules,
	spec{reply: "backup_schedules", summary: "List the backup schedules", doc: "#backup-schedules"})

func (c *call) listSchedules() ([]BackupSchedule, error) {
	project, err := c.listedProject()
	if err != nil {
		return nil, err
	}
	var schedules []*cluster.BackupSchedule
	if project == "" {
		schedules = slices.Collect(c.view.BackupSchedules())
	} else {
		schedules = slices.Collect(c.view.BackupSchedulesOf(project))
		if c.admin && !c.r.URL.Query().Has("project_id") {
			schedules = append(slices.Collect(c.view.BackupSchedulesOf("")), schedules...)
		}
	}
	all := []BackupSchedule{}
	for _, s := range schedules {
		if s.Snapshots == c.snapshots {
			all = append(all, c.renderSchedule(s))
		}
	}
	return all, nil
}

// newSchedule returns a schedule of the caller that has only its defaults.
func (c *call) newSchedule() cluster.BackupSchedule {
	return cluster.BackupSchedule{ID: rest.NewUUID(), User: c.user, Managed: c.admin, TimeZone: "UTC", Snapshots: c.snapshots}
}

var CreateSchedule = bodyRoute("POST /backup-schedules", forMembers, classWrite, (*call).createSchedule,
	spec{body: "backup_schedule", reply: "backup_schedule", status: http.StatusCreated,
		summary: "Create a backup schedule", doc: "#backup-schedules"})

func (c *call) createSchedule(req BackupScheduleRequest) (BackupSchedule, error) {
	s := c.newSchedule()
	if err := c.editSchedule(&s, &req); err != nil {
		return BackupSchedule{}, err
	}
	return c.replySchedule(c.change(&cluster.PutBackupSchedule{Schedule: s}))
}

var UpdateSchedule = lateBodyRoute("PATCH /backup-schedules/{schedule}", forMembers, classWrite, (*call).updateSchedule,
	spec{body: "backup_schedule", reply: "backup_schedule", summary: "Change a backup schedule", doc: "#backup-schedules"})

func (c *call) updateSchedule(read lateBody[BackupScheduleRequest]) (BackupSchedule, error) {
	if _, err := c.scheduleToChange(); err != nil {
		return BackupSchedule{}, err
	}
	req, err := read()
	if err != nil {
		return BackupSchedule{}, err
	}
	res, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		c.view = view
		old, err := c.scheduleToChange()
		if err != nil {
			return nil, err
		}
		op := &cluster.PutBackupSchedule{Schedule: *old}
		return op, c.editSchedule(&op.Schedule, &req)
	})
	if err != nil {
		return BackupSchedule{}, err
	}
	c.view = c.Backend.Local()
	return c.replySchedule(res.IDs[0], nil)
}

// editSchedule applies a request to a new or an existing schedule.
func (c *call) editSchedule(s *cluster.BackupSchedule, req *BackupScheduleRequest) error {
	if err := c.editScheduleSources(s, req); err != nil {
		return err
	}
	if s.Name, s.Target = cmp.Or(req.Name, s.Name), cmp.Or(req.TargetID, req.Target, s.Target); !s.Snapshots {
		target, err := c.findTarget(s.Target)
		if err != nil {
			return err
		}
		s.Target = target.ID
	}
	if req.Enabled != nil {
		s.Disabled = !*req.Enabled
	}
	rules := map[string]*int{
		"last": &s.Keep.Last, "hourly": &s.Keep.Hourly, "daily": &s.Keep.Daily, "weekly": &s.Keep.Weekly, "monthly": &s.Keep.Monthly,
		"yearly": &s.Keep.Yearly,
	}
	for name, n := range req.Keep {
		if rules[name] == nil {
			return cluster.Errorf(cluster.Invalid, "The keys of keep are last, hourly, daily, weekly, monthly and yearly, not %.64q.", name)
		}
		*rules[name] = n
	}
	if err := setScheduleTime(s, req.Schedule, req.TimeZone); err != nil {
		return err
	}
	return c.editScheduleOptions(s, &req.BackupScheduleOptions)
}

// setScheduleTime sets when a schedule runs. An empty argument leaves that part as it is.
func setScheduleTime(s *cluster.BackupSchedule, times, zone string) error {
	if times != "" {
		s.Calendar = schedule.Canonical(times)
	}
	calendar, err := schedule.Parse(s.Calendar, cmp.Or(usertext.Trim(zone), s.TimeZone))
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "Invalid backup schedule: %v.", err)
	}
	s.TimeZone, s.NextRun = calendar.Zone().String(), cluster.At(calendar.Next(time.Now()))
	return nil
}

// editScheduleSources sets what a schedule saves, and its project.
func (c *call) editScheduleSources(s *cluster.BackupSchedule, req *BackupScheduleRequest) (err error) {
	if req.ProjectID != "" {
		if s.Project, err = c.findProject(req.ProjectID); err != nil {
			return err
		}
	}
	switch n := countTrue(req.Server != "", req.Tag != "", req.Project, req.AllProjects, req.Cluster, req.CopyFrom != ""); {
	case n == 0 && s.Revision != 0:
		return nil
	case strings.ContainsAny(req.Tag, ",/"):
		return cluster.Errorf(cluster.Invalid, "No server can have a tag with a comma or a slash. A backup schedule takes one tag.")
	case n != 1:
		return cluster.Errorf(cluster.Invalid, "A backup schedule needs exactly one of server, tag, project, all_projects, cluster and copy_from.")
	}
	s.Of = cluster.ScheduledSources{Tag: req.Tag, Project: req.Project, Cluster: req.Cluster, AllProjects: req.AllProjects}
	switch {
	case req.AllProjects:
		return c.requireAdmin()
	case req.Cluster:
		return c.requireUnrestrictedAdmin()
	case req.CopyFrom != "":
		from, err := c.findTarget(req.CopyFrom)
		if err = cmp.Or(c.requireUnrestrictedAdmin(), err); err != nil {
			return err
		}
		s.Of.Target = from.ID
	case req.Server != "":
		in, err := c.findServer(req.Server, cmp.Or(s.Project, c.project))
		if err != nil {
			return err
		}
		s.Of.Server, s.Project = in.ID, cmp.Or(s.Project, in.Project)
	default:
		if s.Project = cmp.Or(s.Project, c.project); s.Project == "" {
			return cluster.Errorf(cluster.Invalid, "Name the schedule's project with project_id (--project), because the request has none.").
				Plainly("Choose the schedule's project.")
		}
	}
	return nil
}

var DeleteSchedule = action("DELETE /backup-schedules/{schedule}", forMembers, classWrite, (*call).deleteSchedule,
	spec{summary: "Delete a backup schedule"})

func (c *call) deleteSchedule() error {
	s, err := c.scheduleToChange()
	if err != nil {
		return c.unlessRepeated(err)
	}
	_, err = c.change(&cluster.DeleteBackupSchedule{ID: s.ID})
	return err
}

var RunSchedule = route("POST /backup-schedules/{schedule}/run", forMembers, classWrite, (*call).runSchedule,
	spec{reply: "backup_schedule", status: http.StatusAccepted, summary: "Run a backup schedule at once"})

func (c *call) runSchedule() (BackupSchedule, error) {
	s, err := c.scheduleToChange()
	if err != nil {
		return BackupSchedule{}, err
	}
	return c.replySchedule(c.change(&cluster.BeginScheduledRun{ID: s.ID}))
}
