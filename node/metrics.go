package node

import (
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
)

// instruments are the counters and histograms of this node. No label has a value that a client can
// choose freely.
type instruments struct {
	requests   *prometheus.HistogramVec // by service, method, status
	proposals  *prometheus.HistogramVec // by op, outcome
	placements *prometheus.CounterVec   // by outcome
	events     eventInstruments
}

// Outcomes, as labels say them.
const (
	outcomeDone    = "done"
	outcomeRefused = "refused"
	outcomeUnknown = "unknown"
	outcomePlaced  = "placed"
	outcomeNoRoom  = "no_room"
)

func newInstruments(r prometheus.Registerer) *instruments {
	m := &instruments{
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "kilonova_http_request_seconds", Help: "Duration of API requests in seconds.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 7),
		}, []string{"service", "method", "status"}),
		proposals: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "kilonova_propose_seconds", Help: "Time in seconds from proposing a command on this node until it is committed and applied here.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 7),
		}, []string{"op", "outcome"}),
		placements: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kilonova_placements_total", Help: "Placement decisions that this node made as the leader. The outcome no_room means that no node had capacity.",
		}, []string{"outcome"}),
		events: newEventInstruments(r),
	}
	r.MustRegister(m.requests, m.proposals, m.placements, // the names are our own: a clash is a bug of ours
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// methods are those that a label may name.
var methods = map[string]bool{
	http.MethodGet: true, http.MethodHead: true, http.MethodPost: true, http.MethodPut: true, http.MethodPatch: true, http.MethodDelete: true,
	http.MethodOptions: true,
}

// Observe implements rest.Observer.
func (m *instruments) Observe(service, method string, status int, took time.Duration) {
	if !methods[method] {
		method = "other"
	}
	m.requests.WithLabelValues(service, method, strconv.Itoa(status)).Observe(took.Seconds())
}

// proposed counts a proposal, by what came of it.
func (m *instruments) proposed(op cluster.Op, err error, took time.Duration) {
	outcome := outcomeDone
	switch {
	case err == nil:
	case retryable(err):
		outcome = outcomeUnknown
	default:
		outcome = outcomeRefused
	}
	m.proposals.WithLabelValues(commandName(op), outcome).Observe(took.Seconds())
}

// commandName returns the name of a command in metrics and logs. It is the declared name of its
// kind, which stays the same when the Go type is renamed.
func commandName(op cluster.Op) string {
	if op == nil {
		return "<nil>"
	}
	return op.Kind().String()
}

// chosen counts a choice of the leader.
func (m *instruments) chosen(id cluster.NodeID) {
	outcome := outcomePlaced
	if id == "" {
		outcome = outcomeNoRoom
	}
	m.placements.WithLabelValues(outcome).Inc()
}

// What a look at the state tells.
var (
	nodesDesc       = prometheus.NewDesc("kilonova_nodes", "Nodes in the cluster, by whether gossip reports them as up or down.", []string{"state"}, nil)
	instancesDesc   = prometheus.NewDesc("kilonova_instances", "Instances of the cluster, by state.", []string{"state"}, nil)
	hereDesc        = prometheus.NewDesc("kilonova_node_instances", "Instances placed on this node.", nil, nil)
	usedDesc        = prometheus.NewDesc("kilonova_node_allocated", "Resources allocated to the instances on this node.", []string{"resource"}, nil)
	limitDesc       = prometheus.NewDesc("kilonova_node_limit", "Resources that can be allocated on this node, after allocation ratios and reservations.", []string{"resource"}, nil)
	removalsDesc    = prometheus.NewDesc("kilonova_node_removals_pending", "Instances whose disks this node has yet to remove.", nil, nil)
	quarantinedDesc = prometheus.NewDesc("kilonova_node_quarantined", "Domains on this node that match no instance in the cluster state and are left untouched.", nil, nil)
)

// stateCollector computes gauges from the replicated state at each scrape.
type stateCollector struct{ members *members }

// Describe implements prometheus.Collector.
func (c stateCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{nodesDesc, instancesDesc, hereDesc, usedDesc, limitDesc, removalsDesc, quarantinedDesc} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c stateCollector) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, n int64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n), labels...)
	}
	view, self := c.members.consensus.Local(), c.members.self
	up, all := int64(1), int64(0)
	for range view.Nodes() {
		all++
	}
	for _, g := range c.members.gossip.Members() {
		if _, ok := view.Node(g.ID); ok && g.ID != self && g.State == gossip.Alive {
			up++
		}
	}
	gauge(nodesDesc, up, "up")
	gauge(nodesDesc, max(0, all-up), "down")
	states := map[cluster.VMState]int{cluster.VMActive: 0, cluster.VMError: 0}
	_, counted := view.CountInstances()
	maps.Copy(states, counted)
	for state, n := range states {
		gauge(instancesDesc, int64(n), string(state))
	}
	here, _ := view.CountInstancesOn(self)
	gauge(hereDesc, int64(here.All))
	removals := int64(0)
	for range view.TombstonesOn(self) {
		removals++
	}
	gauge(removalsDesc, removals)
	if n, ok := view.Node(self); ok {
		used, limit := view.Reserved(self), n.Capacity.Limit()
		for d, r := range map[*prometheus.Desc]cluster.Resources{usedDesc: used, limitDesc: limit} {
			gauge(d, r.VCPUs, "vcpus")
			gauge(d, r.MemoryMiB, "memory_mib")
			gauge(d, r.DiskGiB, "disk_gib")
		}
		gauge(quarantinedDesc, int64(len(n.Host.Quarantine)))
	}
}
