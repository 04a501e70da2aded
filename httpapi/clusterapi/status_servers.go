package clusterapi

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// gapKind is one way in which a server can lack protection.
type gapKind struct {
	name, level string
	title       string // precedes the names of the servers that have it
	cure        string // SERVER stands for the server
}

var (
	gapDamaged    = &gapKind{"disks", levelProblem, "A disk is damaged, or its copies differ", "kilonova server recover SERVER"}
	gapLostVolume = &gapKind{"disks", levelProblem, "A volume has lost data", "kilonova server recover SERVER"}
	gapCannotFail = &gapKind{"failover", levelProblem, "HA is on, but would not work", "kilonova server show SERVER"}
	gapNoReplica  = &gapKind{"failover", levelProblem, "HA is on, but a replica is missing", "kilonova server set SERVER --ha"}
	gapPending    = &gapKind{"failover", levelGap, "HA is still being set up", ""}
	gapNoFailover = &gapKind{"failover", levelGap, "No failover", "kilonova server set SERVER --ha"}
	gapFailed     = &gapKind{stepBackups, levelProblem, "The last backup has failed", "kilonova backup create --server SERVER"}
	gapRefused    = &gapKind{stepBackups, levelProblem, "The last scheduled backup could not begin", "kilonova backup create --server SERVER"}
	gapOld        = &gapKind{stepBackups, levelGap, "The last backup is over a week old", "kilonova backup create --server SERVER"}
	gapUnplanned  = &gapKind{stepBackups, levelGap, "No scheduled backups", "kilonova backup schedule create NAME --server SERVER --keep-daily 7"}
	gapFirst      = &gapKind{stepBackups, levelGap, "The first backup is still to come", "kilonova backup create --server SERVER"}
	gapAbandoned  = &gapKind{stepBackups, levelGap, "All backups have data that was abandoned", "kilonova backup create --server SERVER"}
	gapTest       = &gapKind{stepTests, levelProblem, "The last restore test has failed", "kilonova backup list --server SERVER"}

	gapKinds = []*gapKind{
		gapDamaged, gapLostVolume, gapCannotFail, gapNoReplica, gapPending, gapNoFailover,
		gapFailed, gapRefused, gapUnplanned, gapAbandoned, gapFirst, gapOld, gapTest,
	}
)

// describeServers returns the servers that can have data, and adds them to the totals.
func (r *statusReport) describeServers() []ServerStatus {
	r.totals.gaps, r.schedules = map[*gapKind][]string{}, map[cluster.ProjectID][]*cluster.BackupSchedule{}
	for s := range r.view.BackupSchedules() {
		if !s.Disabled && !s.Snapshots {
			r.schedules[s.Project] = append(r.schedules[s.Project], s)
		}
	}
	all := []ServerStatus{}
	for in := range r.view.InstancesOf(r.project, nil) {
		if elsewhere(in) != "" || r.view.HasSuccessor(in) {
			continue
		}
		if in.Wanted != cluster.WantDeleted && in.Mode.Reclaim == 0 && in.Times.Launched != 0 && r.seesServer(in) && !r.view.IsTrialProject(in.Project) {
			all = append(all, r.describeServer(in))
		}
	}
	return all
}

func (r *statusReport) describeServer(in *cluster.Instance) ServerStatus {
	s := ServerStatus{
		ID: string(in.ID), Name: in.Spec.Name, Project: Ref{ID: string(in.Project)}, Level: levelOK, Gaps: []StatusCheck{},
		Disposable: in.Spec.Disposable(),
	}
	if p, ok := r.view.Project(in.Project); ok {
		s.Project.Name = p.Name
	}
	r.describeFailover(in, &s)
	r.describeBackups(in, &s)
	if s.Disposable {
		return s
	}
	t := &r.totals
	switch t.servers++; {
	case s.Failover == "protected":
		t.failOver++
	case r.view.Primary(in).Wrong() && in.CurrentReplica() == nil: // No evacuation brings its data back.
		t.restore.add(s.LastBackup)
	case r.view.Stays(in) == "" || in.Node == "" && in.Mode.Shelved != "": // Its disks are also elsewhere.
		t.evacuate++
	default:
		t.restore.add(s.LastBackup)
	}
	t.backedUp.add(s.LastBackup)
	if s.OffSiteCopy != nil && !r.isOld(*s.OffSiteCopy) {
		t.offSite.add(s.OffSiteCopy)
	}
	if s.TestPassed {
		t.tested++
	}
	return s
}

// addGap records a gap of a server. detail may be empty. A disposable server has only problems.
func (r *statusReport) addGap(s *ServerStatus, kind *gapKind, detail string) {
	if s.Disposable && kind.level != levelProblem {
		return
	}
	text := kind.title + "."
	if detail != "" {
		text = kind.title + ": " + strings.TrimSuffix(rest.MessageFor(r.view, r.admin, detail), ".") + "."
	}
	s.Gaps = append(s.Gaps, StatusCheck{kind.name, kind.level, text, strings.Replace(kind.cure, "SERVER", s.ID, 1)})
	if levelOrder[kind.level] < levelOrder[s.Level] {
		s.Level = kind.level
	}
	r.totals.gaps[kind] = append(r.totals.gaps[kind], s.Name)
}

func (r *statusReport) describeFailover(in *cluster.Instance, s *ServerStatus) {
	if primary := r.view.Primary(in); primary.Volume != "" {
		r.addGap(s, gapLostVolume, primary.Note)
	} else if primary.Suspect() {
		r.addGap(s, gapDamaged, "")
	}
	var p Protection
	r.failover.describe(in, &p)
	switch s.Failover = p.HA; {
	case in.Node == "" || p.HA == "protected": // A shelved server has no host to lose.
	case p.HA == "off":
		r.addGap(s, gapNoFailover, "")
	case p.Pending:
		s.Failover = "pending"
		r.addGap(s, gapPending, "")
	case p.NeedsReplica:
		r.addGap(s, gapNoReplica, "")
	default:
		r.addGap(s, gapCannotFail, p.Reason)
	}
}

// schedulesOf returns the enabled schedules that save a server.
func (r *statusReport) schedulesOf(in *cluster.Instance) []*cluster.BackupSchedule {
	return slices.DeleteFunc(slices.Concat(r.schedules[""], r.schedules[in.Project]), func(s *cluster.BackupSchedule) bool {
		return !s.Of.AllProjects && !s.Of.Project && s.Of.Server != in.ID && (s.Of.Tag == "" || !slices.Contains(in.Spec.Tags, s.Of.Tag))
	})
}

// nextBackup returns when one of some schedules will next run, or nil.
func nextBackup(schedules []*cluster.BackupSchedule) *time.Time {
	var next cluster.Time
	for _, s := range schedules {
		if s.NextRun != 0 && (next == 0 || s.NextRun < next) {
			next = s.NextRun
		}
	}
	return optionalTime(next)
}

// wasRefused reports whether a run with failures has left a server without a backup. A refusal leaves no record.
func wasRefused(in *cluster.Instance, h backupHistory, schedules []*cluster.BackupSchedule) bool {
	return !h.running && slices.ContainsFunc(schedules, func(s *cluster.BackupSchedule) bool {
		run := s.Run
		return !run.Open && run.Failures > 0 && in.Times.Launched < run.Began && (h.usable == nil || h.usable.Times.Created < run.Began)
	})
}

func (r *statusReport) isOld(at time.Time) bool { return r.now.Sub(at) > recentBackupDays*24*time.Hour }

// backupHistory is what matters of the backups of one source.
type backupHistory struct {
	usable  *cluster.Backup // the newest that can be restored
	offSite *cluster.Backup // the newest that is a copy, or is on another target than that one
	failed  *cluster.Backup // the newest that has ended, if it cannot be restored
	test    cluster.RestoreTestResult
	running bool
	foreign bool // another cluster has a backup with this source, which counts for none of the above
}

func historyOf(view *cluster.View, q cluster.BackupQuery) (h backupHistory) {
	for b := range view.Backups(q) {
		if view.ForeignBackup(b) {
			h.foreign = true
			continue
		} else if view.BackupAbandoned(b) {
			continue
		}
		if b.Stored.Test.At > h.test.At {
			h.test = b.Stored.Test
		}
		switch restorable := isRestorable(b); {
		case b.Status == cluster.BackupCreating:
			h.running = true
		case !restorable && b.Status != cluster.BackupDeleting && !b.IsCopy() && h.usable == nil && h.failed == nil:
			h.failed = b
		case restorable:
			if h.usable = cmp.Or(h.usable, b); h.offSite == nil && (b.IsCopy() || b.Target != h.usable.Target) {
				h.offSite = b
			}
		}
	}
	return h
}

// dataTime returns the moment that a backup shows, or nil for no backup.
func dataTime(b *cluster.Backup) *time.Time {
	if b == nil {
		return nil
	}
	return optionalTime(cmp.Or(b.Times.Data, b.Times.Created))
}

func (r *statusReport) describeBackups(in *cluster.Instance, s *ServerStatus) {
	h := historyOf(r.view, cluster.BackupQuery{Project: in.Project, Source: string(in.ID), Inherited: true})
	if h.usable != nil || h.foreign || in.RestoredFrom != "" { // The clock's order may differ from that of descent.
		h.usable = nil
		if all := r.view.BackupsOfServer(in); len(all) > 0 {
			h.usable = all[0]
		}
	}
	s.LastBackup, s.OffSiteCopy, s.LastTest, s.TestPassed = dataTime(h.usable), dataTime(h.offSite), optionalTime(h.test.At), h.test.Passed
	schedules := r.schedulesOf(in)
	switch s.NextBackup = nextBackup(schedules); {
	case h.failed != nil:
		r.addGap(s, gapFailed, h.failed.Fault)
	case !s.Disposable && wasRefused(in, h, schedules):
		r.addGap(s, gapRefused, "")
	case s.NextBackup == nil:
		r.addGap(s, gapUnplanned, "")
	case h.usable == nil && r.view.AbandonedBackup(in) != nil:
		r.addGap(s, gapAbandoned, "")
	case h.usable == nil:
		r.addGap(s, gapFirst, "")
	case r.isOld(*s.LastBackup):
		r.addGap(s, gapOld, "")
	}
	if h.test.At != 0 && !h.test.Passed {
		r.addGap(s, gapTest, h.test.Message)
	}
}
