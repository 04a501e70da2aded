package cli

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var snapshotScheduleResource = clusterResource[backupSchedule]{
	noun: "snapshot schedule", arg: "SNAPSHOT_SCHEDULE",
	lists: listOf(clusterapi.ListSnapshotSchedules), shows: clusterapi.ShowSnapshotSchedule, deletes: clusterapi.DeleteSnapshotSchedule, allProjects: true,
	columns: scheduleColumns, whole: true, name: scheduleResource.name,
	details: append(slices.DeleteFunc(slices.Clone(scheduleDetails), func(c column[backupSchedule]) bool {
		return slices.Contains([]string{"target_id", "protect_seconds", "test_every_seconds", "expire_orphaned_seconds", "exclude", "skip_freeze"}, c.key)
	}), column[backupSchedule]{"Warning", "warning", func(s backupSchedule) any { return s.Warning }}),
}

func newSnapshotScheduleCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "schedule", Short: "Take snapshots at set times, and delete old ones"}
	cmd.AddCommand(
		newSnapshotScheduleCreateCommand(), newSnapshotScheduleSetCommand(), newSnapshotScheduleRunCommand(),
		snapshotScheduleResource.listCommand(), snapshotScheduleResource.showCommand(),
		snapshotScheduleResource.deleteCommand("delete", "Delete a snapshot schedule, and keep its snapshots"),
	)
	return cmd
}

func newSnapshotScheduleCreateCommand() *cobra.Command {
	s := &scheduleFlags{snapshots: true}
	cmd := clusterCommand("create NAME", "Create a snapshot schedule", cobra.ExactArgs(1), s.create)
	cmd.Long = `Create a schedule that takes snapshots of one server, the servers with a tag, a project or all projects.

A snapshot is kept if any of the --keep flags keeps it. They must add up to between 1 and 48. Each
snapshot counts towards its project's quotas.`
	cmd.Example = `  kilonova snapshot schedule create db --server db-1 --schedule hourly --keep-last 6
  kilonova snapshot schedule create shop --project shop --schedule 06:00 --keep-daily 3`
	s.add(cmd, "daily")
	cmd.Flags().StringVar(&s.req.ProjectID, "project", "", "take snapshots of this project's servers; with --tag or --server, the project to look in")
	cmd.Flags().BoolVar(&s.req.AllProjects, "all-projects", false, "take snapshots in every project, including future ones")
	cmd.MarkFlagsOneRequired("server", "tag", "project", "all-projects")
	for _, flag := range []string{"server", "tag", "project"} {
		cmd.MarkFlagsMutuallyExclusive("all-projects", flag)
	}
	return cmd
}

func newSnapshotScheduleSetCommand() *cobra.Command {
	s := &scheduleFlags{snapshots: true}
	cmd := clusterCommand("set SNAPSHOT_SCHEDULE", "Change a snapshot schedule", cobra.ExactArgs(1), s.set)
	cmd.Long = "Change a snapshot schedule. Snapshots that a new retention does not keep are deleted at the next run."
	cmd.Example = "  kilonova snapshot schedule set db --keep-last 12"
	s.addForSet(cmd)
	return cmd
}

func newSnapshotScheduleRunCommand() *cobra.Command {
	var w backupWait
	r := snapshotScheduleResource
	cmd := clusterCommand("run SNAPSHOT_SCHEDULE", "Run a snapshot schedule at once", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		s, err := call(cmd.Context(), l, clusterapi.RunSnapshotSchedule.At(args[0]))
		if err != nil {
			return err
		}
		err = w.until(cmd, "schedule "+s.Name, func(ctx context.Context) (workState, error) {
			busy := s.Running // If it is not, the list below has all snapshots of the run.
			all, err := serverSnapshotResource.list(ctx, l, url.Values{"all_projects": {"true"}})
			if err != nil {
				return workState{}, err
			}
			busy = busy || slices.ContainsFunc(all, func(n clusterapi.ServerSnapshot) bool { return n.ScheduleID == s.ID && n.Status == "creating" })
			now, err := r.find(ctx, l, s.ID)
			if err == nil {
				s = now
			}
			return workState{text: "taking snapshots", percent: -1, done: !busy}, err
		})
		if err != nil {
			return err
		}
		if err := r.print(l, s); err != nil || s.LastFault == "" {
			return err
		}
		return errors.New(s.LastFault)
	})
	cmd.Long = "Run a snapshot schedule at once, even if it is disabled, and wait for its snapshots. The next set time does not change."
	cmd.Example = "  kilonova snapshot schedule run db"
	return w.addFlags(cmd)
}
