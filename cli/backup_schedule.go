package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type backupSchedule = clusterapi.BackupSchedule

var scheduleResource = clusterResource[backupSchedule]{
	noun: "backup schedule", arg: "SCHEDULE",
	lists: listOf(clusterapi.ListSchedules), shows: clusterapi.ShowSchedule, deletes: clusterapi.DeleteSchedule, allProjects: true,
	columns: scheduleColumns, details: scheduleDetails, whole: true,
	name: func(s backupSchedule) string { return s.Name },
}

var scheduleColumns = []column[backupSchedule]{
	{"ID", "id", func(s backupSchedule) any { return s.ID }},
	{"Name", "name", func(s backupSchedule) any { return s.Name }},
	{"Saves", "saves", scheduledSources},
	{"Schedule", "schedule", func(s backupSchedule) any { return s.Schedule + " (" + s.TimeZone + ")" }},
	{"Keep", "keep", retentionText},
	{"Next run", "next_run", func(s backupSchedule) any {
		if !s.Enabled {
			return "disabled"
		}
		return timeOrZero(s.NextRun)
	}},
	{"Last fault", "last_fault", func(s backupSchedule) any { return s.LastFault }},
}

var scheduleDetails = []column[backupSchedule]{
	{"Last run", "last_run", func(s backupSchedule) any { return timeOrZero(s.LastRun) }},
	{"Next retry", "next_retry", func(s backupSchedule) any { return timeOrZero(s.NextRetry) }},
	{"Project", "project_id", func(s backupSchedule) any { return s.ProjectID }},
	{"Target", "target_id", func(s backupSchedule) any { return s.TargetID }},
	{"Protect", "protect_seconds", func(s backupSchedule) any { return periodOf(s.ProtectSeconds) }},
	{"Test every", "test_every_seconds", func(s backupSchedule) any { return periodOf(s.TestEverySeconds) }},
	{"Expire orphaned", "expire_orphaned_seconds", func(s backupSchedule) any { return periodOf(s.ExpireOrphanedSeconds) }},
	{"Exclude", "exclude", func(s backupSchedule) any { return *cmp.Or(s.Exclude, new([]string)) }},
	{"Skip freeze", "skip_freeze", func(s backupSchedule) any { return *cmp.Or(s.SkipFreeze, new(bool)) }},
	{"Managed", "managed", func(s backupSchedule) any { return s.Managed }},
}

func scheduledSources(s backupSchedule) any {
	switch {
	case s.Server != "":
		return "server " + s.Server
	case s.Tag != "":
		return "tag " + s.Tag
	case s.Project:
		return "project " + s.ProjectID
	case s.AllProjects:
		return "all projects"
	case s.CopyFrom != "":
		return "copies of target " + s.CopyFrom
	}
	return "cluster state"
}

var retentionRules = []string{"last", "hourly", "daily", "weekly", "monthly", "yearly"}

func retentionText(s backupSchedule) any {
	var parts []string
	for i, n := range []int{s.Keep.Last, s.Keep.Hourly, s.Keep.Daily, s.Keep.Weekly, s.Keep.Monthly, s.Keep.Yearly} {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%s=%d", retentionRules[i], n))
		}
	}
	if len(parts) == 0 {
		return "all"
	}
	return strings.Join(parts, ",")
}

func newBackupScheduleCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "schedule", Short: "Create backups at set times, and delete old ones"}
	cmd.AddCommand(
		newScheduleCreateCommand(), newScheduleSetCommand(), newScheduleRunCommand(),
		scheduleResource.listCommand(), scheduleResource.showCommand(),
		scheduleResource.deleteCommand("delete", "Delete a backup schedule, and keep its backups"),
	)
	return cmd
}

// scheduleFlags are the flags that create or change a schedule.
type scheduleFlags struct {
	req  clusterapi.BackupScheduleRequest
	keep map[string]*int

	protect, testEvery period
	expireOrphaned     period
	exclude            []string
	skipFreeze         bool

	snapshots bool // it is a schedule of snapshots
}

func (s *scheduleFlags) add(cmd *cobra.Command, defaultSchedule string) {
	f := cmd.Flags()
	verb, noun, sources := "back up", "backup", "server or volume"
	if s.snapshots {
		verb, noun, sources = "take snapshots of", "snapshot", "server"
	}
	f.StringVar(&s.req.Server, "server", "", verb+" this server, by name or ID")
	f.StringVar(&s.req.Tag, "tag", "", verb+" the project's servers that have this tag")
	f.StringVar(&s.req.Schedule, "schedule", defaultSchedule, `a time such as 02:30 or "sun 02:30", hourly, daily, weekly, monthly, or five cron fields such as "30 2 * * *"`)
	f.StringVar(&s.req.TimeZone, "time-zone", "", "time zone of the schedule, such as Europe/Berlin (a new schedule has UTC)")
	s.keep = map[string]*int{"last": f.Int("keep-last", 0, "keep this many of the newest "+noun+"s of each "+sources)}
	for rule, period := range map[string]string{"hourly": "hours", "daily": "days", "weekly": "weeks", "monthly": "months", "yearly": "years"} {
		s.keep[rule] = f.Int("keep-"+rule, 0, "keep the newest "+noun+" of each of this many "+period)
	}
	f.Bool("disable", false, "do not run at the set times")
	cmd.MarkFlagsMutuallyExclusive("server", "tag")
	if s.snapshots {
		return
	}
	f.StringVar(&s.req.TargetID, "target", "", "target to write to (a new schedule has the default target)")
	f.Var(&s.protect, "protect", "let nobody delete each new backup for this long, such as 30d, or off")
	f.Var(&s.testEvery, "test-every", "boot the servers' new backups on isolated networks this often, such as 7d, or off (administrators only)")
	f.Var(&s.expireOrphaned, "expire-orphaned", "delete all backups of a deleted server or volume once its last one is this old, such as 90d, or off")
	f.StringArrayVar(&s.exclude, "exclude", nil, `leave out this volume, or swap; may be given more than once, and "" clears the list`)
	f.BoolVar(&s.skipFreeze, "skip-freeze", false, "do not freeze the guests' file systems, so that each backup is like a power cut; =false undoes it")
}

// addForSet is add for a command that changes a schedule.
func (s *scheduleFlags) addForSet(cmd *cobra.Command) {
	s.add(cmd, "")
	cmd.Flags().StringVar(&s.req.Name, "name", "", "new name")
	cmd.Flags().Bool("enable", false, "run at the set times again")
	cmd.MarkFlagsMutuallyExclusive("enable", "disable")
	all := []string{"name", "server", "tag", "schedule", "time-zone", "target", "keep-last", "keep-daily", "keep-weekly", "keep-monthly",
		"keep-hourly", "keep-yearly", "protect", "test-every", "expire-orphaned", "exclude", "skip-freeze", "enable", "disable"}
	cmd.MarkFlagsOneRequired(slices.DeleteFunc(all, func(name string) bool { return cmd.Flags().Lookup(name) == nil })...)
}

func (s *scheduleFlags) create(cmd *cobra.Command, l *clusterClient, args []string) error {
	s.req.Name, s.req.Project = args[0], s.req.Server == "" && s.req.Tag == "" && s.req.ProjectID != ""
	if s.snapshots {
		return putResource(cmd.Context(), l, snapshotScheduleResource, clusterapi.CreateSnapshotSchedule, s.request(cmd))
	}
	return putResource(cmd.Context(), l, scheduleResource, clusterapi.CreateSchedule, s.request(cmd))
}

func (s *scheduleFlags) set(cmd *cobra.Command, l *clusterClient, args []string) error {
	if s.snapshots {
		return putResource(cmd.Context(), l, snapshotScheduleResource, clusterapi.UpdateSnapshotSchedule.At(args[0]), s.request(cmd))
	}
	return putResource(cmd.Context(), l, scheduleResource, clusterapi.UpdateSchedule.At(args[0]), s.request(cmd))
}

// request completes the request from the flags that were given.
func (s *scheduleFlags) request(cmd *cobra.Command) clusterapi.BackupScheduleRequest {
	s.req.Keep = map[string]int{}
	for rule, n := range s.keep {
		if cmd.Flags().Changed("keep-" + rule) {
			s.req.Keep[rule] = *n
		}
	}
	s.req.ProtectSeconds, s.req.TestEverySeconds = ifGiven(cmd, "protect", int64(s.protect)), ifGiven(cmd, "test-every", int64(s.testEvery))
	s.req.ExpireOrphanedSeconds = ifGiven(cmd, "expire-orphaned", int64(s.expireOrphaned))
	s.req.Exclude = ifGiven(cmd, "exclude", slices.DeleteFunc(s.exclude, func(name string) bool { return name == "" }))
	s.req.SkipFreeze = ifGiven(cmd, "skip-freeze", s.skipFreeze)
	for flag, enables := range map[string]bool{"enable": true, "disable": false} {
		if given, _ := cmd.Flags().GetBool(flag); given {
			s.req.Enabled = new(enables)
		}
	}
	return s.req
}

func newScheduleCreateCommand() *cobra.Command {
	s := &scheduleFlags{}
	cmd := clusterCommand("create NAME", "Create a backup schedule", cobra.ExactArgs(1), s.create)
	cmd.Long = `Create a schedule that backs up one server, the servers with a tag, a whole project, all projects or
the cluster state. A project's schedule saves its servers and its detached volumes. --all-projects
includes the projects that are created later. With --copy-from, the schedule instead copies the backups
of one target to another, which was added with --for-copies-of.

A backup is kept if any of the --keep flags keeps it. Hours, days and so on without a backup do not
count, except for a deleted server or volume, whose backups thin out to the last one. Without a --keep
flag, all backups are kept, which only administrators may choose. The --keep flags of a member's
schedule must add up to between 1 and 100.`
	cmd.Example = `  kilonova backup schedule create nightly --project shop --schedule "30 2 * * *" --keep-daily 7 --keep-weekly 4
  kilonova backup schedule create databases --tag db --project shop --schedule hourly --keep-last 24
  kilonova backup schedule create everything --all-projects --schedule 02:30 --keep-daily 7
  kilonova backup schedule create state --cluster --keep-daily 14
  kilonova backup schedule create second-site --copy-from nas --target offsite --keep-daily 30 --protect 30d`
	s.add(cmd, "daily")
	cmd.Flags().StringVar(&s.req.ProjectID, "project", "", "back up this project; with --tag or --server, the project to look in")
	cmd.Flags().BoolVar(&s.req.Cluster, "cluster", false, "back up the cluster state")
	cmd.Flags().BoolVar(&s.req.AllProjects, "all-projects", false, "back up every project, including future ones")
	cmd.Flags().StringVar(&s.req.CopyFrom, "copy-from", "", "copy the backups of this target, without reading any server")
	cmd.MarkFlagsOneRequired("server", "tag", "project", "all-projects", "cluster", "copy-from")
	cmd.MarkFlagsMutuallyExclusive("all-projects", "cluster")
	cmd.MarkFlagsMutuallyExclusive("copy-from", "all-projects")
	cmd.MarkFlagsMutuallyExclusive("copy-from", "cluster")
	for _, flag := range []string{"server", "tag", "project"} {
		cmd.MarkFlagsMutuallyExclusive("cluster", flag)
		cmd.MarkFlagsMutuallyExclusive("all-projects", flag)
		cmd.MarkFlagsMutuallyExclusive("copy-from", flag)
	}
	return cmd
}

func newScheduleSetCommand() *cobra.Command {
	s := &scheduleFlags{}
	cmd := clusterCommand("set SCHEDULE", "Change a backup schedule", cobra.ExactArgs(1), s.set)
	cmd.Long = "Change a backup schedule. Backups that a new retention does not keep are deleted at the next run."
	s.addForSet(cmd)
	return cmd
}

func newScheduleRunCommand() *cobra.Command {
	var w backupWait
	cmd := clusterCommand("run SCHEDULE", "Run a backup schedule at once", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		s, err := call(cmd.Context(), l, clusterapi.RunSchedule.At(args[0]))
		if err != nil {
			return err
		}
		id := s.ID
		err = w.until(cmd, "schedule "+s.Name, func(ctx context.Context) (workState, error) {
			wasRunning := s.Running // if not, the list below has all backups of the run
			// Reading all of them at each look would take time with the square of their number.
			query := url.Values{"schedule": {id}, "status": {"creating"}, "all_projects": {"true"}, "limit": {"100"}}
			page, err := call(ctx, l, clusterapi.ListBackups.WithQuery(query))
			if err != nil {
				return workState{}, err
			}
			now, err := call(ctx, l, clusterapi.ShowSchedule.At(id))
			if err != nil {
				return workState{}, err
			}
			s = now
			state := workState{text: fmt.Sprintf("backups under way: %d", len(page.Backups)), percent: -1, done: !wasRunning && len(page.Backups) == 0}
			if wasRunning {
				state.text = "starting"
			} else if page.NextMarker != "" {
				state.text += " and more"
			}
			return state, nil
		})
		if err != nil {
			return err
		}
		if err := scheduleResource.print(l, s); err != nil || s.LastFault == "" {
			return err
		}
		return errors.New(s.LastFault)
	})
	cmd.Long = "Run a backup schedule at once, even if it is disabled, and wait for its backups. The next set time does not change."
	return w.addFlags(cmd)
}
