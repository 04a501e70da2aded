package backups

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A schedule that names no project saves a guest that writes, with its volume, in one backup.
func TestSchedule_OfAllProjectsSavesARunningGuest(t *testing.T) {
	t.Parallel()
	f := newFixture(t, t.TempDir())
	const schedules = "/cluster/v1/backup-schedules"
	schedule := harness.Object{"name": "all", "all_projects": true, "schedule": "02:30", "enabled": false}
	f.Must(f.Do(f.Ctx, f.Via, cloud.Request{Method: http.MethodPost, Path: schedules,
		Body: harness.Object{"backup_schedule": schedule}}, nil, http.StatusCreated))
	before := f.step()
	f.Must(f.Do(f.Ctx, f.Via, cloud.Request{Method: http.MethodPost, Path: schedules + "/all/run"}, nil, http.StatusAccepted))

	var list struct{ Backups []*backup }
	f.Eventually("the schedule requests one backup", harness.ActLimit, func() error {
		err := f.Get(f.Ctx, f.Via, "/cluster/v1/backups?schedule=all", &list)
		if err == nil && len(list.Backups) != 1 {
			err = fmt.Errorf("it has %d", len(list.Backups))
		}
		return err
	})
	list.Backups[0].requestedAt = before
	f.check(f.await(list.Backups[0], "available"))
}
