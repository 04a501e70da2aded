package usage

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/virt"
)

var (
	sampledDesc = prometheus.NewDesc("kilonova_usage_sample_timestamp_seconds",
		"Unix time of the latest successful sample of the host or of its guests, or 0 before the first.", []string{"of"}, nil)

	nodeCPUDesc      = prometheus.NewDesc("kilonova_node_cpu_seconds_total", "Time that the host's CPUs were busy, summed over all CPUs.", nil, nil)
	nodeCPUsDesc     = prometheus.NewDesc("kilonova_node_cpus", "Logical CPUs of the host.", nil, nil)
	nodeMemoryDesc   = prometheus.NewDesc("kilonova_node_memory_used_bytes", "Memory of the host that is not available to new programs.", nil, nil)
	nodeMemSizeDesc  = prometheus.NewDesc("kilonova_node_memory_size_bytes", "Memory of the host.", nil, nil)
	nodeStallDesc    = prometheus.NewDesc("kilonova_node_memory_pressure_seconds_total", "Time in which some process of the host waited for memory.", nil, nil)
	nodeDiskDesc     = prometheus.NewDesc("kilonova_node_disk_used_bytes", "Used space on the file system of the data directory.", nil, nil)
	nodeDiskSizeDesc = prometheus.NewDesc("kilonova_node_disk_size_bytes", "Used and available space on the file system of the data directory.", nil, nil)
	nodeReadDesc     = prometheus.NewDesc("kilonova_node_disk_read_bytes_total", "Bytes read from the host's physical disks.", nil, nil)
	nodeWrittenDesc  = prometheus.NewDesc("kilonova_node_disk_written_bytes_total", "Bytes written to the host's physical disks.", nil, nil)
	nodeReceiveDesc  = prometheus.NewDesc("kilonova_node_network_receive_bytes_total", "Bytes received by the host's physical NICs.", nil, nil)
	nodeTransmitDesc = prometheus.NewDesc("kilonova_node_network_transmit_bytes_total", "Bytes sent by the host's physical NICs.", nil, nil)
)

// instanceLabels avoid the name "instance", which Prometheus gives to the scraped address.
var instanceLabels = []string{"instance_id", "instance_name", "project_id", "project_name"}

var (
	cpuDesc      = prometheus.NewDesc("kilonova_instance_cpu_seconds_total", "CPU time of the instance, including the emulation of its devices.", instanceLabels, nil)
	vcpusDesc    = prometheus.NewDesc("kilonova_instance_vcpus", "vCPUs of the instance's flavor.", instanceLabels, nil)
	memoryDesc   = prometheus.NewDesc("kilonova_instance_memory_used_bytes", "Memory that the instance uses, or 0 if it is not running.", instanceLabels, nil)
	memSizeDesc  = prometheus.NewDesc("kilonova_instance_memory_size_bytes", "Memory of the instance's flavor.", instanceLabels, nil)
	readDesc     = prometheus.NewDesc("kilonova_instance_disk_read_bytes_total", "Bytes that the instance read from its disks and volumes.", instanceLabels, nil)
	writtenDesc  = prometheus.NewDesc("kilonova_instance_disk_written_bytes_total", "Bytes that the instance wrote to its disks and volumes.", instanceLabels, nil)
	receiveDesc  = prometheus.NewDesc("kilonova_instance_network_receive_bytes_total", "Bytes that the instance received on all its NICs.", instanceLabels, nil)
	transmitDesc = prometheus.NewDesc("kilonova_instance_network_transmit_bytes_total", "Bytes that the instance sent on all its NICs.", instanceLabels, nil)
	replicaDesc  = prometheus.NewDesc("kilonova_instance_replica_missing", "1 if the instance requests a replica and has no current one, otherwise 0.", instanceLabels, nil)
)

func instanceLabelsAnd(label string) []string { return append(slices.Clone(instanceLabels), label) }

// These explain a slow instance.
var (
	cpuWaitDesc = prometheus.NewDesc("kilonova_instance_cpu_wait_seconds_total",
		"Time that the instance's vCPUs were ready but had no host CPU, summed over all of them.", instanceLabels, nil)
	throttledDesc = prometheus.NewDesc("kilonova_instance_throttled_seconds_total",
		"Time in which the instance was at its cpu, disk or network limit.", instanceLabelsAnd("limit"), nil)
	requestsDesc = prometheus.NewDesc("kilonova_instance_disk_requests_total",
		"Completed read, write and flush requests of the instance's disks and volumes.", instanceLabelsAnd("operation"), nil)
	requestTimeDesc = prometheus.NewDesc("kilonova_instance_disk_request_seconds_total",
		"Duration of those requests. Divide its rate by that of the requests for the latency.", instanceLabelsAnd("operation"), nil)
	replicaWaitDesc = prometheus.NewDesc("kilonova_instance_replica_wait_seconds_total",
		"Time in which the instance's replica owed an answer.", instanceLabels, nil)
	fileSystemUsedDesc = prometheus.NewDesc("kilonova_instance_filesystem_used_bytes",
		"Used space of the guest's 16 fullest file systems, as its agent reports it.", instanceLabelsAnd("mountpoint"), nil)
	fileSystemSizeDesc = prometheus.NewDesc("kilonova_instance_filesystem_size_bytes",
		"Used and available space of those file systems.", instanceLabelsAnd("mountpoint"), nil)
)

// maxLabelBytes is enough for the 255 characters that a name may have.
const maxLabelBytes = 4 * 255

// collector is an unchecked prometheus.Collector, which may leave out metrics that have no value.
type collector func(out chan<- prometheus.Metric)

func (collector) Describe(chan<- *prometheus.Desc)       {}
func (c collector) Collect(out chan<- prometheus.Metric) { c(out) }

// emitter sends metrics that share their labels.
type emitter struct {
	out    chan<- prometheus.Metric
	labels []string
}

func (e emitter) with(label string) emitter {
	return emitter{e.out, append(slices.Clone(e.labels), label)}
}

func (e emitter) gauge(d *prometheus.Desc, v int64) {
	e.out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), e.labels...)
}

func (e emitter) counter(d *prometheus.Desc, v float64) {
	e.out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, e.labels...)
}

// HostMetrics exports the latest sample of the host. It names no project's object.
func (r *Recorder) HostMetrics() prometheus.Collector {
	return collector(func(out chan<- prometheus.Metric) {
		r.mu.Lock()
		host, guestsAt := r.host, r.guestsAt
		r.mu.Unlock()
		emitter{out, []string{"host"}}.gauge(sampledDesc, max(0, host.at.Unix()))
		emitter{out, []string{"guests"}}.gauge(sampledDesc, max(0, guestsAt.Unix()))
		if r.now().Sub(host.at) > maxAge {
			return
		}
		e, t := emitter{out: out}, host.totals()
		e.counter(nodeCPUDesc, t.cpu.Seconds())
		e.gauge(nodeCPUsDesc, int64(host.reading.CPUs))
		e.gauge(nodeMemoryDesc, t.memory)
		e.gauge(nodeMemSizeDesc, host.reading.MemoryTotalBytes)
		if stalled := host.reading.MemoryStalled; stalled != nil {
			e.counter(nodeStallDesc, stalled.Seconds())
		}
		e.gauge(nodeDiskDesc, host.reading.DiskUsedBytes)
		e.gauge(nodeDiskSizeDesc, host.reading.DiskTotalBytes)
		e.counter(nodeReadDesc, float64(t.read))
		e.counter(nodeWrittenDesc, float64(t.written))
		e.counter(nodeReceiveDesc, float64(t.received))
		e.counter(nodeTransmitDesc, float64(t.sent))
	})
}

// InstanceMetrics exports the latest samples of this node's instances that visible
// accepts. It leaves out their usage while the hypervisor cannot be sampled.
func (r *Recorder) InstanceMetrics(visible func(*cluster.Instance) bool) prometheus.Collector {
	return collector(func(out chan<- prometheus.Metric) {
		view := r.cfg.Cluster.Local()
		for in := range view.InstancesOn(r.cfg.Node) {
			if !visible(in) {
				continue
			}
			project := ""
			if p, ok := view.Project(in.Project); ok {
				project = p.Name
			}
			e := emitter{out, []string{
				string(in.ID), printable.Text(in.Spec.Name, maxLabelBytes), string(in.Project), printable.Text(project, maxLabelBytes),
			}}
			e.gauge(vcpusDesc, int64(in.Spec.Flavor.VCPUs))
			e.gauge(memSizeDesc, int64(in.Spec.Flavor.MemoryMiB)<<20)
			missing := int64(0)
			if view.AsksReplica(in) && !slices.ContainsFunc(view.Copies(in), isGoodReplica) {
				missing = 1
			}
			e.gauge(replicaDesc, missing)
			if t, ok := r.guestTotals(in.ID); ok {
				e.counter(cpuDesc, t.cpu.Seconds())
				if t.memory > 0 || !t.sampled { // a guest's memory is unknown at first
					e.gauge(memoryDesc, t.memory)
				}
				e.counter(readDesc, float64(t.read))
				e.counter(writtenDesc, float64(t.written))
				e.counter(receiveDesc, float64(t.received))
				e.counter(transmitDesc, float64(t.sent))
				e.delays(t)
			}
			for _, f := range r.fileSystems(in.ID) {
				e.with(f.MountPoint).gauge(fileSystemUsedDesc, int64(f.UsedBytes))
				e.with(f.MountPoint).gauge(fileSystemSizeDesc, int64(f.SizeBytes))
			}
		}
	})
}

func (e emitter) delays(t totals) {
	e.counter(cpuWaitDesc, t.waited.Seconds())
	e.counter(replicaWaitDesc, t.seconds[replicaWait])
	for limit, series := range map[string]int{"cpu": cpuThrottled, "disk": diskThrottled, "network": networkThrottled} {
		e.with(limit).counter(throttledDesc, t.seconds[series])
	}
	for operation, r := range map[string]virt.Requests{"read": t.disks.Reads, "write": t.disks.Writes, "flush": t.disks.Flushes} {
		e.with(operation).counter(requestsDesc, float64(r.Count))
		e.with(operation).counter(requestTimeDesc, r.Time.Seconds())
	}
}

// guestTotals returns zeros for a guest that was not running at the latest sample, and false if
// that sample is too old.
func (r *Recorder) guestTotals(id cluster.InstanceID) (t totals, current bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m := r.guests[id]; m != nil {
		t = m.totals()
	}
	return t, r.now().Sub(r.guestsAt) <= maxAge
}

func isGoodReplica(c cluster.DiskCopy) bool {
	return c.Role == cluster.CopyReplica && c.Condition == cluster.CopyGood
}
