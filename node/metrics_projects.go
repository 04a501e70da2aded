package node

import (
	"net"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
)

var (
	byQuota = []string{"project_id", "project_name", "resource"}

	quotaLimitDesc = prometheus.NewDesc("kilonova_project_quota_limit",
		"A project's quota, by OpenStack's name for it. An unlimited one is absent. ram is in MiB. Leader only.", byQuota, nil)
	quotaUsedDesc = prometheus.NewDesc("kilonova_project_quota_used", "What a project uses of a quota. Leader only.", byQuota, nil)

	memberUpDesc = prometheus.NewDesc("kilonova_load_balancer_member_up",
		"0 if an enabled member fails its pool's health monitor or its load balancer runs nowhere, otherwise 1. "+
			"Members without a monitor are absent. Leader only.",
		[]string{"project_id", "load_balancer_id", "load_balancer_name", "pool_id", "member_id", "address"}, nil)
)

// projectCollector exports the quotas and load balancers of the projects that a caller sees.
type projectCollector struct {
	view *cluster.View
	sees func(cluster.ProjectID) bool
}

// Describe implements prometheus.Collector.
func (projectCollector) Describe(out chan<- *prometheus.Desc) {
	out <- quotaLimitDesc
	out <- quotaUsedDesc
	out <- memberUpDesc
}

// Collect implements prometheus.Collector.
func (c projectCollector) Collect(out chan<- prometheus.Metric) {
	w := gaugeWriter(out)
	for p := range c.view.Projects() {
		if !c.sees(p.ID) {
			continue
		}
		var balancers int64
		for b := range c.view.LoadBalancersOf(p.ID) {
			balancers++
			writeMembers(w, b)
		}
		u, backups := c.view.Usage(p.ID), c.view.BackupUsage(p.ID)
		groups, rules := c.view.SecurityGroupCount(p.ID)
		for name, used := range map[cluster.QuotaName]int64{
			cluster.QuotaInstances: u.Instances, cluster.QuotaCores: u.VCPUs, cluster.QuotaRAM: u.MemoryMiB,
			cluster.QuotaVolumes: u.Volumes, cluster.QuotaSnapshots: u.Snapshots, cluster.QuotaGigabytes: u.GiB,
			cluster.QuotaBackups: backups.Backups, cluster.QuotaBackupGigabytes: backups.GiB,
			cluster.QuotaNetworks: u.Networks, cluster.QuotaSubnets: u.Subnets, cluster.QuotaPorts: u.Ports,
			cluster.QuotaRouters: u.Routers, cluster.QuotaFloatingIP: u.FloatingIPs, cluster.QuotaLoadBalancers: balancers,
			cluster.QuotaSecurityGroup: groups, cluster.QuotaSecurityGroupRule: rules,
		} {
			w.number(quotaUsedDesc, float64(used), string(p.ID), p.Name, string(name))
			if limit := c.view.Limit(p.ID, name); limit != cluster.Unlimited {
				w.number(quotaLimitDesc, float64(limit), string(p.ID), p.Name, string(name))
			}
		}
	}
}

func writeMembers(w gaugeWriter, b *cluster.LoadBalancer) {
	for _, m := range b.Members {
		pool, _ := b.Pool(m.Pool)
		if monitor, ok := b.MonitorOf(m.Pool); !ok || monitor.Down || b.Down || pool.Down || m.Down {
			continue
		}
		up := 1.0
		if b.Node == "" || b.HasFailed(m.ID) {
			up = 0
		}
		w.number(memberUpDesc, up, string(b.Project), string(b.ID), b.Name, m.Pool, m.ID, net.JoinHostPort(m.Address, strconv.Itoa(m.Port)))
	}
}
