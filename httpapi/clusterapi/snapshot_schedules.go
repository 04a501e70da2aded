package clusterapi

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

var ListSnapshotSchedules = route("GET /snapshot-schedules?project_id&all_projects", forReaders, classRead, (*call).listSchedules,
	spec{reply: "snapshot_schedules", prepare: (*call).useSnapshots,
		summary: "List the snapshot schedules", doc: "#server-snapshots"})

var CreateSnapshotSchedule = bodyRoute("POST /snapshot-schedules", forMembers, classWrite, (*call).createSchedule,
	spec{body: "snapshot_schedule", reply: "snapshot_schedule", status: http.StatusCreated, prepare: (*call).useSnapshots,
		summary: "Create a snapshot schedule", doc: "#server-snapshots"})

var ShowSnapshotSchedule = route("GET /snapshot-schedules/{schedule}", forReaders, classRead, (*call).showSchedule,
	spec{reply: "snapshot_schedule", prepare: (*call).useSnapshots, summary: "Show a snapshot schedule"})

var UpdateSnapshotSchedule = lateBodyRoute("PATCH /snapshot-schedules/{schedule}", forMembers, classWrite, (*call).updateSchedule,
	spec{body: "snapshot_schedule", reply: "snapshot_schedule", prepare: (*call).useSnapshots,
		summary: "Change a snapshot schedule"})

var DeleteSnapshotSchedule = action("DELETE /snapshot-schedules/{schedule}", forMembers, classWrite, (*call).deleteSchedule,
	spec{prepare: (*call).useSnapshots, summary: "Delete a snapshot schedule, and keep its snapshots"})

var RunSnapshotSchedule = route("POST /snapshot-schedules/{schedule}/run", forMembers, classWrite, (*call).runSchedule,
	spec{reply: "snapshot_schedule", status: http.StatusAccepted, prepare: (*call).useSnapshots,
		summary: "Run a snapshot schedule now"})

// useSnapshots makes the handlers of backup schedules serve snapshot schedules. Each set of routes
// sees only its own kind.
func (c *call) useSnapshots() { c.snapshots = true }

// snapshotQuotaWarning names a project whose quota has fewer snapshots than a schedule will need, or
// returns "". Each server needs one more than the retention keeps, because the oldest goes last.
func snapshotQuotaWarning(view *cluster.View, s *cluster.BackupSchedule) string {
	needed, projects := map[cluster.ProjectID]int64{}, []cluster.ProjectID{}
	unstarted := *s
	unstarted.Run = cluster.ScheduledRun{}
	for _, source := range view.PendingSources(&unstarted) {
		in, _ := view.Instance(cluster.InstanceID(source.Source))
		if needed[in.Project] == 0 {
			projects = append(projects, in.Project)
		}
		needed[in.Project] += int64(s.Keep.Total()) + 1
	}
	slices.Sort(projects)
	for _, id := range projects {
		p, ok := view.Project(id)
		if limit := view.Limit(id, cluster.QuotaSnapshots); ok && limit >= 0 && needed[id] > limit {
			return fmt.Sprintf("It will need up to %d snapshots in project %s, whose quota allows %d. "+
				"Keep fewer, or have an administrator raise the quota.", needed[id], p.Name, limit)
		}
	}
	return ""
}
