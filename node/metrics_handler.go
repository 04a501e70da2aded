package node

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/node/internal/usage"
)

// metricsHandler registers the metrics of usage, leases, fault tolerance and certificates, and
// serves all metrics. Those of instances are only for callers who may see the instances.
func (n *node) metricsHandler(tokens *identity.Tokens, api clusterapi.Config, recorder *usage.Recorder) http.Handler {
	n.metrics.MustRegister(recorder.HostMetrics(), &healthCollector{node: n, api: api}, n.host.networking)
	n.exportCertificateExpiries()
	public := promhttp.HandlerFor(n.metrics, promhttp.HandlerOpts{})
	return httpapi.MetricsHandler(n.state, tokens, n.cfg.Log, func(c *rest.Caller) http.Handler {
		if c == nil || c.RequireReader() != nil && !c.OnlyServers() {
			return public
		}
		instances := prometheus.NewRegistry()
		instances.MustRegister(recorder.InstanceMetrics(c.SeesServer))
		return promhttp.HandlerFor(prometheus.Gatherers{n.metrics, instances}, promhttp.HandlerOpts{})
	})
}
