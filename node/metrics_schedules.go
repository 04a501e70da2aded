package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
)

var (
	bySchedule = []string{"project", "schedule"}

	scheduleFailuresDesc = prometheus.NewDesc("kilonova_backup_schedule_failures",
		"Backups of an enabled schedule that were refused or failed since its last run began. Leader only.", bySchedule, nil)
	scheduleLastRunDesc = prometheus.NewDesc("kilonova_backup_schedule_last_run_timestamp_seconds",
		"When the last run of an enabled schedule began, or 0 if it has not run. Leader only.", bySchedule, nil)
)

func collectSchedules(w gaugeWriter, view *cluster.View) {
	for s := range view.BackupSchedules() {
		if !s.Disabled {
			w.number(scheduleFailuresDesc, float64(s.Run.Failures), string(s.Project), s.Name)
			w.number(scheduleLastRunDesc, s.Run.Began.Sub(0).Seconds(), string(s.Project), s.Name)
		}
	}
}
