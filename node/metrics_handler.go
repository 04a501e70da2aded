package node

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/node/usage"
)

// metricsHandler registers the metrics of usage, leases, fault tolerance and certificates, and
// serves all metrics. Anybody but an administrator gets only those of the instances and
// projects that they may see.
func (n *node) metricsHandler(tokens *identity.Tokens, api clusterapi.Config, recorder *usage.Recorder) http.Handler {
	n.metrics.MustRegister(recorder.HostMetrics(), &healthCollector{node: n, api: api, readStatus: clusterapi.StatusReader(api)}, n.host.networking)
	n.exportCertificateExpiries()
	return httpapi.MetricsHandler(n.state, tokens, n.cfg.Log, func(c *rest.Caller) http.Handler {
		owned, reads := prometheus.NewRegistry(), c.RequireReader() == nil
		if reads || c.OnlyServers() {
			owned.MustRegister(recorder.InstanceMetrics(c.SeesServer))
		}
		if n.state.raft.IsLeader() {
			view, sees := n.state.Local(), func(p cluster.ProjectID) bool { return reads && c.Sees(p) }
			owned.MustRegister(scheduleCollector{view.BackupSchedules(), sees}, projectCollector{view, sees})
		}
		shown := prometheus.Gatherers{owned}
		if c.Admin() {
			shown = append(shown, n.metrics)
		}
		return promhttp.HandlerFor(shown, promhttp.HandlerOpts{})
	})
}
