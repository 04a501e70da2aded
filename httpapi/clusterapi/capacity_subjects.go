package clusterapi

import (
	"math"

	"github.com/kilonova/kilonova/cluster"
)

// A CapacitySubject is the cluster, a node, a project or a pool, with what it uses now.
type CapacitySubject struct {
	Kind string
	Ref

	// Gauges has at most seven entries. Histories are stored by position, so the order never changes.
	Gauges []Gauge
}

// Key identifies the subject's history.
func (s CapacitySubject) Key() string { return s.Kind + "/" + s.ID }

// A Gauge is how much of one resource is in use.
type Gauge struct {
	Name, Unit string
	Used       float64 // NaN: unknown
	Limit      float64 // negative: there is none, or it is unknown
}

const (
	unitCount = "count"
	unitBytes = "bytes"
	unitShare = "share"

	mib = 1 << 20
	gib = 1 << 30
)

// CapacitySubjects returns everything that has a history of its capacity. latest holds the samples
// of the nodes that answered.
func CapacitySubjects(view *cluster.View, latest []NodeUsage) []CapacitySubject {
	samples := samplesByNode(latest)
	all := []CapacitySubject{clusterCapacity(view, samples)}
	for n := range view.Hypervisors() {
		all = append(all, nodeCapacity(view, n, samples))
	}
	for p := range view.Projects() {
		all = append(all, projectCapacity(view, p))
	}
	for _, b := range view.Pools() {
		all = append(all, poolCapacity(view, b))
	}
	return all
}

func samplesByNode(latest []NodeUsage) map[cluster.NodeID]NodeUsage {
	samples := make(map[cluster.NodeID]NodeUsage, len(latest))
	for _, u := range latest {
		samples[u.ID] = u
	}
	return samples
}

// hostTotals adds up hosts.
type hostTotals struct {
	promised, limit cluster.Resources
	servers         int
	measured        NodeUsage // the sum of the samples
	samples         int
}

func (t *hostTotals) add(view *cluster.View, n *cluster.Node, samples map[cluster.NodeID]NodeUsage) {
	counts, _ := view.CountInstancesOn(n.ID)
	t.promised, t.servers = t.promised.Add(view.Reserved(n.ID)), t.servers+counts.All
	if n.Lost == nil {
		t.limit = t.limit.Add(n.Capacity.Limit())
	}
	if u, ok := samples[n.ID]; ok {
		m := &t.measured
		m.CPU, m.Memory, m.MemoryTotal = m.CPU+u.CPU, m.Memory+u.Memory, m.MemoryTotal+u.MemoryTotal
		m.DiskUsed, m.DiskTotal = m.DiskUsed+u.DiskUsed, m.DiskTotal+u.DiskTotal
		t.samples++
	}
}

func (t *hostTotals) gauges() []Gauge {
	m := t.measured
	gauges := []Gauge{
		{"cpu", unitShare, m.CPU / float64(max(t.samples, 1)), 1},
		{"memory", unitBytes, float64(m.Memory), float64(m.MemoryTotal)},
		{"disk", unitBytes, float64(m.DiskUsed), float64(m.DiskTotal)},
	}
	if t.samples == 0 {
		for i := range gauges {
			gauges[i].Used, gauges[i].Limit = math.NaN(), cluster.Unlimited
		}
	}
	return append(gauges,
		scaledGauge("promised_vcpus", t.promised.VCPUs, t.limit.VCPUs, 1),
		scaledGauge("promised_memory", t.promised.MemoryMiB, t.limit.MemoryMiB, mib),
		scaledGauge("promised_disk", t.promised.DiskGiB, t.limit.DiskGiB, gib),
		scaledGauge("servers", int64(t.servers), cluster.Unlimited, 1))
}

// scaledGauge returns a count if unitSize is 1, and otherwise bytes.
func scaledGauge(name string, used, limit int64, unitSize float64) Gauge {
	g := Gauge{name, unitBytes, float64(used) * unitSize, float64(limit) * unitSize}
	if unitSize == 1 {
		g.Unit = unitCount
	}
	return g
}

func clusterCapacity(view *cluster.View, samples map[cluster.NodeID]NodeUsage) CapacitySubject {
	var t hostTotals
	for n := range view.Hypervisors() {
		t.add(view, n, samples)
	}
	return CapacitySubject{Kind: "cluster", Gauges: t.gauges()}
}

func nodeCapacity(view *cluster.View, n *cluster.Node, samples map[cluster.NodeID]NodeUsage) CapacitySubject {
	var t hostTotals
	t.add(view, n, samples)
	t.limit = n.Capacity.Limit() // A dead host is not full.
	return CapacitySubject{"node", Ref{ID: string(n.ID), Name: n.Name}, t.gauges()}
}

func projectCapacity(view *cluster.View, p *cluster.Project) CapacitySubject {
	u := view.Usage(p.ID)
	limit := func(name cluster.QuotaName) int64 { return view.Limit(p.ID, name) }
	return CapacitySubject{"project", Ref{ID: string(p.ID), Name: p.Name}, []Gauge{
		scaledGauge("servers", u.Instances, limit(cluster.QuotaInstances), 1),
		scaledGauge("promised_vcpus", u.VCPUs, limit(cluster.QuotaCores), 1),
		scaledGauge("promised_memory", u.MemoryMiB, limit(cluster.QuotaRAM), mib),
		scaledGauge("volumes", u.Volumes, limit(cluster.QuotaVolumes), 1),
		scaledGauge("volume_space", u.GiB, limit(cluster.QuotaGigabytes), gib),
		scaledGauge("volume_snapshots", u.Snapshots, limit(cluster.QuotaSnapshots), 1),
		scaledGauge("floating_ips", u.FloatingIPs, limit(cluster.QuotaFloatingIP), 1),
	}}
}

func poolCapacity(view *cluster.View, b cluster.VolumeBackend) CapacitySubject {
	gauges := []Gauge{{"disk", unitBytes, math.NaN(), cluster.Unlimited}, {"promised_disk", unitBytes, math.NaN(), cluster.Unlimited}}
	if space := renderStoragePool(view, b, true).Space; space != nil {
		// The blocks that are reserved for root are neither used nor free.
		gauges[0].Used, gauges[0].Limit = float64(space.UsedBytes), float64(space.UsedBytes+space.FreeBytes)
		gauges[1].Used = float64(space.AllocatedGiB) * gib
	}
	return CapacitySubject{"pool", Ref{ID: b.Name(), Name: b.Name()}, gauges}
}
