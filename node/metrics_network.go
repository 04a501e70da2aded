package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/hostnet"
	"github.com/kilonova/kilonova/hostnet/limits"
)

var (
	byFamily = []string{"family"}

	neighborsDesc = prometheus.NewDesc("kilonova_neighbor_table_entries",
		"Entries in the kernel's ipv4 or ipv6 neighbour table, including permanent ones, which the limit does not count.", byFamily, nil)
	neighborLimitDesc = prometheus.NewDesc("kilonova_neighbor_table_limit",
		"Limit of the neighbour table (gc_thresh3), which all networks of this host share.", byFamily, nil)
	neighborOverflowsDesc = prometheus.NewDesc("kilonova_neighbor_table_overflows_total",
		"Entries that the kernel refused because the neighbour table was full.", byFamily, nil)
	conntrackDesc = prometheus.NewDesc("kilonova_conntrack_entries",
		"Tracked connections of the host itself, and of the network, router and load_balancer on it that has the most.", []string{"of"}, nil)
	conntrackLimitDesc = prometheus.NewDesc("kilonova_conntrack_limit",
		"Connections that the host and each of its networks, routers and load balancers can track (nf_conntrack_max).", nil, nil)
	conntrackLoadDesc = prometheus.NewDesc("kilonova_conntrack_entries_per_bucket",
		"All tracked connections on this host, divided by the size of their hash table (nf_conntrack_buckets).", nil, nil)
	limitedPortsDesc = prometheus.NewDesc("kilonova_ports_at_connection_limit",
		"Ports on this host that had a connection refused within the last minute because of --port-connections.", nil, nil)
)

// Describe implements prometheus.Collector.
func (w *networking) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(w, out) }

// Collect implements prometheus.Collector. A node that builds no networks exports zeros.
func (w *networking) Collect(out chan<- prometheus.Metric) {
	var u hostnet.Usage
	if w != nil && w.loop != nil {
		u = w.loop.Usage()
	}
	gauges := gaugeWriter(out)
	for family, t := range map[string]limits.NeighborTable{"ipv4": u.Neighbors4, "ipv6": u.Neighbors6} {
		gauges.number(neighborsDesc, float64(t.Entries), family)
		gauges.number(neighborLimitDesc, float64(t.Limit), family)
		out <- prometheus.MustNewConstMetric(neighborOverflowsDesc, prometheus.CounterValue, float64(t.Overflows), family)
	}
	for of, t := range map[string]hostnet.ConnectionTable{"host": u.Host, "network": u.Network, "router": u.Router, "load_balancer": u.Balancer} {
		gauges.number(conntrackDesc, float64(t.Entries), of)
	}
	gauges.number(conntrackLimitDesc, float64(u.ConnectionLimit))
	gauges.number(conntrackLoadDesc, float64(u.Connections)/float64(max(u.Buckets, 1)))
	gauges.number(limitedPortsDesc, float64(len(u.LimitedPorts)))
}
