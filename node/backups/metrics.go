package backups

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
)

// The results of attempts, as labels say them.
const (
	resultCompleted   = "completed"
	resultInterrupted = "interrupted"
	resultFailed      = "failed"
)

// Metrics counts the work of one node's Loop.
type Metrics struct {
	attempts       *prometheus.CounterVec
	running        prometheus.Gauge
	read, uploaded prometheus.Counter
}

// NewMetrics registers the metrics of backups. leading returns the view if this node is the leader,
// and else nil: only the leader exports the catalog, so that each series exists once in a cluster.
func NewMetrics(r prometheus.Registerer, leading func() *cluster.View) *Metrics {
	m := &Metrics{
		attempts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kilonova_backup_attempts_total", Help: "Attempts of this node to take a backup, by result: completed, interrupted or failed.",
		}, []string{"result"}),
		running: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "kilonova_backups_running", Help: "Backups that this node is taking.",
		}),
		read: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kilonova_backup_read_bytes_total", Help: "Bytes that this node read from disks for backups.",
		}),
		uploaded: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kilonova_backup_uploaded_bytes_total", Help: "Bytes that this node wrote to backup targets, after deduplication and compression.",
		}),
	}
	for _, result := range []string{resultCompleted, resultInterrupted, resultFailed} {
		m.attempts.WithLabelValues(result)
	}
	r.MustRegister(m.attempts, m.running, m.read, m.uploaded, catalogCollector{leading})
	return m
}

// No label names a target, because anybody who reaches a node can read these metrics.
var (
	backupsDesc = prometheus.NewDesc("kilonova_backups", "Backups in the catalog. Leader only.", []string{"kind", "status"}, nil)
	damagedDesc = prometheus.NewDesc("kilonova_backups_damaged", "Backups that failed their last verification. Leader only.", nil, nil)
	successDesc = prometheus.NewDesc("kilonova_backup_last_success_timestamp_seconds",
		"Unix time at which the newest available backup was completed, or 0. Leader only.", []string{"kind"}, nil)
	failureDesc = prometheus.NewDesc("kilonova_backup_last_failure_timestamp_seconds",
		"Unix time at which a backup last failed, or 0. Leader only.", nil, nil)
	targetsDesc = prometheus.NewDesc("kilonova_backup_targets", "Backup targets by status: available or error. Leader only.", []string{"status"}, nil)
	storedDesc  = prometheus.NewDesc("kilonova_backup_stored_bytes",
		"Bytes in all backup targets, as of their last garbage collection and the backups since. Leader only.", nil, nil)
	uncollectedDesc = prometheus.NewDesc("kilonova_backup_targets_collection_failed",
		"Backup targets whose last garbage collection failed. Leader only.", nil, nil)
	unverifiedDesc = prometheus.NewDesc("kilonova_backup_targets_verification_failed",
		"Backup targets with a backup that its last verification could not read. Leader only.", nil, nil)
)

// catalogCollector exports the catalog. It reads totals, so a scrape does not grow with the backups.
type catalogCollector struct{ leading func() *cluster.View }

// Describe implements prometheus.Collector.
func (catalogCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{backupsDesc, damagedDesc, successDesc, failureDesc, targetsDesc, storedDesc, uncollectedDesc, unverifiedDesc} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c catalogCollector) Collect(out chan<- prometheus.Metric) {
	view := c.leading()
	if view == nil {
		return
	}
	gauge := func(d *prometheus.Desc, n int64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n), labels...)
	}
	var all, faulty, uncollected, unverified, stored int64
	var failure cluster.Time
	for t := range view.BackupTargets() {
		all, stored, failure = all+1, stored+t.Health.StoredBytes, max(failure, t.Health.LastFailure)
		if t.Health.Fault != "" {
			faulty++
		}
		if t.Health.CollectFault != "" {
			uncollected++
		}
		if view.VerifyFault(t) != "" {
			unverified++
		}
	}
	gauge(targetsDesc, all-faulty, "available")
	gauge(targetsDesc, faulty, "error")
	gauge(uncollectedDesc, uncollected)
	gauge(unverifiedDesc, unverified)
	gauge(storedDesc, stored)
	gauge(failureDesc, unixSeconds(failure))
	gauge(damagedDesc, view.DamagedBackups())
	for _, kind := range []cluster.BackupKind{cluster.BackupOfVolume, cluster.BackupOfServer, cluster.BackupOfCluster} {
		for _, status := range []cluster.BackupStatus{
			cluster.BackupCreating, cluster.BackupAvailable, cluster.BackupRestoring, cluster.BackupDeleting, cluster.BackupError,
		} {
			var n int64
			for t := range view.BackupTargets() {
				n += view.BackupTotal(t.ID, kind, status).Backups
			}
			gauge(backupsDesc, n, string(kind), string(status))
		}
		var success cluster.Time
		for _, status := range []cluster.BackupStatus{cluster.BackupAvailable, cluster.BackupRestoring} { // A drill may last for days.
			for b := range view.Backups(cluster.BackupQuery{Kind: kind, Status: status}) {
				if !b.IsCopy() {
					success = max(success, b.Times.Finished)
					break
				}
			}
		}
		gauge(successDesc, unixSeconds(success), string(kind))
	}
}

func unixSeconds(t cluster.Time) int64 { return int64(t) / 1e9 }
