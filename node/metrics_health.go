package node

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// What every node exports.
var (
	hasLeaderDesc = prometheus.NewDesc("kilonova_raft_has_leader", "1 if this node knows a Raft leader, otherwise 0.", nil, nil)
	leaseDesc     = prometheus.NewDesc("kilonova_lease_remaining_seconds", "Time until this node's lease expires unless it is renewed. At 0 the node stops its HA-protected instances.", nil, nil)
	protectedDesc = prometheus.NewDesc("kilonova_node_ha_protected_instances", "Instances on this node that fail over if it dies.", nil, nil)
	readyDesc     = prometheus.NewDesc("kilonova_node_ready", "1 if this node's hypervisor is ready or the node is a witness, otherwise 0.", nil, nil)
)

// What only the leader exports, so that each series exists once in a cluster.
var (
	byNode = []string{"node"}

	nodeUpDesc   = prometheus.NewDesc("kilonova_cluster_node_up", "1 if gossip reports the node as up, otherwise 0. Leader only.", byNode, nil)
	nodeDeadDesc = prometheus.NewDesc("kilonova_cluster_node_declared_dead", "1 if the node was declared dead and has not returned, otherwise 0. Leader only.", byNode, nil)
	quorumDesc   = prometheus.NewDesc("kilonova_check_quorum_kept", "1 if the cluster would keep its quorum after the loss of the node, otherwise 0. Leader only.", byNode, nil)
	outcomeDesc  = prometheus.NewDesc("kilonova_check_instances",
		"Instances by what the loss of their node would mean: fail_over, no_capacity, pinned or waiting, as in kilonova cluster check. Leader only.",
		[]string{"node", "outcome"}, nil)
	reserveDesc       = prometheus.NewDesc("kilonova_check_reserve_missing", "1 if the capacity reserved for failover is not available, otherwise 0. Leader only.", nil, nil)
	problemsDesc      = prometheus.NewDesc("kilonova_status_problems", "Problems that kilonova status reports. At 0 it exits with 0. Leader only.", nil, nil)
	replicasDesc      = prometheus.NewDesc("kilonova_replicas_requested", "Instances, and volumes that are not attached, that request a replica. Leader only.", []string{"of"}, nil)
	replicasReadyDesc = prometheus.NewDesc("kilonova_replicas_current", "Instances, and volumes that are not attached, that have a current replica. Leader only.", []string{"of"}, nil)
)

// checkRest is for how many times its own duration the result of a cluster check is reused, so that
// scrapes spend at most 1 % of a core on it. maxCheckAge comes first.
const (
	checkRest   = 100
	maxCheckAge = time.Minute
)

// healthCollector exports leases, replicas and the results of the cluster check and the status. It needs no quorum.
type healthCollector struct {
	node *node
	api  clusterapi.Config

	readStatus func(*cluster.View) clusterapi.Status

	mu       sync.Mutex
	check    clusterapi.Check
	problems int
	expires  time.Time
}

// Describe implements prometheus.Collector.
func (*healthCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		hasLeaderDesc, leaseDesc, protectedDesc, readyDesc,
		nodeUpDesc, nodeDeadDesc, quorumDesc, outcomeDesc, reserveDesc, replicasDesc, replicasReadyDesc,
		problemsDesc, cephFencesDesc, cephProblemsDesc,
		poolUsedDesc, poolFreeDesc, storageAlertDesc,
	} {
		out <- d
	}
}

// gaugeWriter sends gauges to a scrape.
type gaugeWriter chan<- prometheus.Metric

func (w gaugeWriter) number(d *prometheus.Desc, v float64, labels ...string) {
	w <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (w gaugeWriter) flag(d *prometheus.Desc, set bool, labels ...string) {
	if set {
		w.number(d, 1, labels...)
	} else {
		w.number(d, 0, labels...)
	}
}

// Collect implements prometheus.Collector.
func (c *healthCollector) Collect(out chan<- prometheus.Metric) {
	w, n := gaugeWriter(out), c.node
	view := n.state.Local()
	leader, _ := n.state.raft.Leader()
	w.flag(hasLeaderDesc, leader.ID != "")
	w.number(leaseDesc, max(0, n.host.lease.Left().Seconds()))
	protected := 0
	for in := range view.InstancesOn(n.id.Node) {
		if in.Protected() {
			protected++
		}
	}
	w.number(protectedDesc, float64(protected))
	self, ok := view.Node(n.id.Node)
	w.flag(readyDesc, ok && (self.Witness || self.Host.Ready))
	collectPoolSpace(w, view, n.id.Node)
	if n.state.raft.IsLeader() {
		c.collectCluster(w, view)
		collectCephFences(w, view)
	}
}

func (c *healthCollector) collectCluster(w gaugeWriter, view *cluster.View) {
	members := c.api.Members.Members()
	for n := range view.Nodes() {
		w.flag(nodeUpDesc, members[n.ID].Up, n.Name)
		w.flag(nodeDeadDesc, n.Lost != nil, n.Name)
	}
	check, problems := c.latestCheck(view)
	w.number(problemsDesc, float64(problems))
	for _, f := range check.Nodes {
		w.flag(quorumDesc, f.Quorum, f.Node)
		w.number(outcomeDesc, float64(f.Restarted), f.Node, "fail_over")
		w.number(outcomeDesc, float64(f.NoCapacity.Count), f.Node, "no_capacity")
		w.number(outcomeDesc, float64(f.CannotFailOver.Count), f.Node, "pinned")
		w.number(outcomeDesc, float64(f.Waiting), f.Node, "waiting")
	}
	collectStorageAlerts(w, view)
	w.flag(reserveDesc, check.Reserve.Nodes > 0 && !check.Reserve.Kept)
	w.number(replicasDesc, float64(check.Replicas.Asked), "instances")
	w.number(replicasReadyDesc, float64(check.Replicas.Current), "instances")
	w.number(replicasDesc, float64(check.Volumes.Asked), "volumes")
	w.number(replicasReadyDesc, float64(check.Volumes.Copied), "volumes")
}

func (c *healthCollector) latestCheck(view *cluster.View) (_ clusterapi.Check, problems int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if start := time.Now(); start.After(c.expires) {
		c.check = clusterapi.CheckCluster(c.api, view)
		c.problems = len(slices.DeleteFunc(c.readStatus(view).Checks, func(f clusterapi.StatusCheck) bool { return f.Level != "problem" }))
		c.expires = time.Now().Add(min(checkRest*time.Since(start), maxCheckAge))
	}
	return c.check, c.problems
}
