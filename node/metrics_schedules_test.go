package node

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
)

// A scrape that may not see a failing schedule gets neither its name nor its project, but its failures.
func TestScheduleMetrics_HideNamesButNotFailures(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(scheduleCollector{sees: func(p cluster.ProjectID) bool { return p == "ours" }, schedules: slices.Values([]*cluster.BackupSchedule{
		{Project: "ours", Name: "nightly", Run: cluster.ScheduledRun{Failures: 1}},
		{Project: "theirs", Name: "payroll", Run: cluster.ScheduledRun{Failures: 2}},
		{Project: "others", Name: "merger", Run: cluster.ScheduledRun{Failures: 4}},
	})})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, family := range families {
		for _, m := range family.Metric {
			got = append(got, fmt.Sprint(m.Label[0].GetValue(), "/", m.Label[1].GetValue(), "=", m.Gauge.GetValue()))
		}
	}
	if want := []string{"/=6", "ours/nightly=1", "ours/nightly=0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
