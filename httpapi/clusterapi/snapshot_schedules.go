package clusterapi

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// snapshotScheduleRoutes serves the schedules of snapshots with the handlers of those of backups. Each
// set of routes sees only its own kind.
func (s *server) snapshotScheduleRoutes(r chi.Router) {
	serve := func(status int, do func(*call) (any, error)) http.HandlerFunc {
		return s.withCall(status, func(c *call) (any, error) {
			c.snapshots = true
			return do(c)
		})
	}
	r.Get("/snapshot-schedules", serve(http.StatusOK, (*call).listSchedules))
	r.Post("/snapshot-schedules", serve(http.StatusCreated, (*call).createSchedule))
	r.Get("/snapshot-schedules/{schedule}", serve(http.StatusOK, (*call).showSchedule))
	r.Patch("/snapshot-schedules/{schedule}", serve(http.StatusOK, (*call).updateSchedule))
	r.Delete("/snapshot-schedules/{schedule}", serve(http.StatusOK, (*call).deleteSchedule))
	r.Post("/snapshot-schedules/{schedule}/run", serve(http.StatusAccepted, (*call).runSchedule))
}

// scheduleKey returns the key of a schedule in the bodies of the request's route.
func (c *call) scheduleKey() string {
	if c.snapshots {
		return "snapshot_schedule"
	}
	return "backup_schedule"
}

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
