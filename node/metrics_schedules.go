package node

import (
	"iter"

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

// scheduleCollector exports the backup schedules of the projects that a caller sees.
type scheduleCollector struct {
	schedules iter.Seq[*cluster.BackupSchedule]
	sees      func(cluster.ProjectID) bool
}

// Describe implements prometheus.Collector.
func (scheduleCollector) Describe(out chan<- *prometheus.Desc) {
	out <- scheduleFailuresDesc
	out <- scheduleLastRunDesc
}

// Collect implements prometheus.Collector.
func (c scheduleCollector) Collect(out chan<- prometheus.Metric) {
	w := gaugeWriter(out)
	for s := range c.schedules {
		if !s.Disabled && c.sees(s.Project) {
			w.number(scheduleFailuresDesc, float64(s.Run.Failures), string(s.Project), s.Name)
			w.number(scheduleLastRunDesc, s.Run.Began.Sub(0).Seconds(), string(s.Project), s.Name)
		}
	}
}
