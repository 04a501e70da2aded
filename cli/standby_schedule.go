package cli

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backup/schedule"
)

// standbySchedule is the backup schedule of one cluster that keeps the other's standby of a project fresh.
type standbySchedule struct {
	at      *clusterClient
	project string // its ID
	target  *backupTarget
	maxAge  time.Duration // of the standby

	// These are for a new schedule.
	every      time.Duration
	skipFreeze bool

	found backupSchedule // one that fits, or else one with the name of a new one, or else none
	fits  bool
}

func (s *standbySchedule) name() string { return "standby-" + s.project }

// find looks for an enabled schedule that saves the project to the target often enough.
func (s *standbySchedule) find(ctx context.Context) error {
	all, err := scheduleResource.list(ctx, s.at, nil)
	i := slices.IndexFunc(all, func(b backupSchedule) bool {
		covers := b.TargetID == s.target.ID && b.Enabled && (b.AllProjects || b.Project && b.ProjectID == s.project)
		return covers && runsEvery(b, max(s.maxAge/2, s.every))
	})
	if s.fits = i >= 0; !s.fits {
		i = slices.IndexFunc(all, func(b backupSchedule) bool { return b.Name == s.name() && b.ProjectID == s.project })
	}
	if i >= 0 {
		s.found = all[i]
	}
	return err
}

// ensure creates the schedule, or changes the one that an earlier command has created, unless find has one that fits.
func (s *standbySchedule) ensure(ctx context.Context) (err error) {
	req := clusterapi.BackupScheduleRequest{TargetID: s.target.ID, Schedule: calendarEvery(s.every)}
	switch {
	case s.fits:
	case s.found.ID != "":
		req.Enabled = new(true)
		s.found, err = callWith(ctx, s.at, clusterapi.UpdateSchedule.At(s.found.ID), req)
	default:
		req.Name, req.ProjectID, req.Project, req.Keep = s.name(), s.project, true, map[string]int{"last": 12, "hourly": 24, "daily": 7}
		if s.skipFreeze {
			req.SkipFreeze = &s.skipFreeze
		}
		s.found, err = callWith(ctx, s.at, clusterapi.CreateSchedule, req)
	}
	return err
}

// runNow begins a run, unless one is in progress.
func (s *standbySchedule) runNow(ctx context.Context) error {
	_, err := call(ctx, s.at, clusterapi.RunSchedule.At(s.found.ID))
	if client.HasStatus(err, http.StatusConflict) {
		return nil
	}
	return err
}

// backupIntervalFor returns the longest even interval of which three fit into a standby's maximum age. So one backup
// may fail, and the next still has an interval's time to arrive.
func backupIntervalFor(maxAge time.Duration) time.Duration {
	for _, minutes := range []time.Duration{24 * 60, 12 * 60, 8 * 60, 6 * 60, 4 * 60, 3 * 60, 2 * 60, 60, 30, 20, 15, 10, 5, 3, 2} {
		if 3*minutes*time.Minute <= maxAge {
			return minutes * time.Minute
		}
	}
	return time.Minute
}

// calendarEvery returns the schedule for an interval that divides an hour or a day.
func calendarEvery(interval time.Duration) string {
	switch {
	case interval < time.Hour:
		return fmt.Sprintf("*/%d * * * *", interval/time.Minute)
	case interval < 24*time.Hour:
		return fmt.Sprintf("0 */%d * * *", interval/time.Hour)
	}
	return "0 0 * * *"
}

// runsEvery reports whether no two runs of a schedule in the next month are further apart than a limit.
func runsEvery(b backupSchedule, limit time.Duration) bool {
	calendar, err := schedule.Parse(b.Schedule, b.TimeZone)
	for at, end := time.Now(), time.Now().AddDate(0, 1, 1); err == nil && at.Before(end); {
		next := calendar.Next(at)
		if next.IsZero() || next.Sub(at) > limit {
			return false
		}
		at = next
	}
	return err == nil
}
