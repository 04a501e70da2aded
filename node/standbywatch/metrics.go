package standbywatch

import "github.com/prometheus/client_golang/prometheus"

// The label is the standby's random ID, because anybody who reaches a node can read these metrics.
var (
	ageDesc = prometheus.NewDesc("kilonova_standby_age_seconds",
		"Age of the oldest copy in a standby, or of the standby while it has none. Leader only.", []string{"standby"}, nil)
	maxAgeDesc = prometheus.NewDesc("kilonova_standby_max_age_seconds",
		"Age above which a standby is too old. Leader only.", []string{"standby"}, nil)
	degradedDesc = prometheus.NewDesc("kilonova_standby_degraded",
		"1 if a standby cannot read its target, or cannot copy a server or a volume. Leader only.", []string{"standby"}, nil)
	problemsDesc = prometheus.NewDesc("kilonova_standby_activation_problems",
		"Problems that an activation of a standby would meet. Leader only.", []string{"standby"}, nil)
)

// Describe implements prometheus.Collector.
func (*Watcher) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{ageDesc, maxAgeDesc, degradedDesc, problemsDesc} {
		out <- d
	}
}

// Collect implements prometheus.Collector. It leaves out the standbys that were activated.
func (w *Watcher) Collect(out chan<- prometheus.Metric) {
	standbys := w.standbys.Load()
	if standbys == nil {
		return
	}
	for id, s := range *standbys {
		gauge := func(d *prometheus.Desc, value float64) {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, id)
		}
		gauge(ageDesc, s.health.Age.Seconds())
		gauge(maxAgeDesc, s.maxAge.Seconds())
		gauge(degradedDesc, float64(min(len(s.health.Fault), 1)))
		gauge(problemsDesc, float64(len(s.problems)))
	}
}
