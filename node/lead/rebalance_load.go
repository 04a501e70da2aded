package lead

import "github.com/kilonova/kilonova/cluster"

// Sample is one measurement of the nodes that answered.
type Sample map[cluster.NodeID]HostSample

// HostSample is what a host and its guests used.
type HostSample struct {
	CPU         float64 // 0 to 1
	MemoryBytes int64
	Guests      map[cluster.InstanceID]GuestSample
}

// GuestSample is what a guest used.
type GuestSample struct {
	CPU         float64 // 0 to 1, of its vCPUs
	MemoryBytes int64   // 0: unknown
}

// The resources whose load is balanced.
const (
	cpu = iota
	memory
)

// load is a number of busy CPUs, and memory in MiB. Dedicated CPUs and huge pages do not count.
type load [2]float64

func (l load) plus(o load, times float64) load {
	return load{l[cpu] + times*o[cpu], l[memory] + times*o[memory]}
}

// loadModel separates the load of each guest from that of its host, so that it still holds when
// guests have moved. It is the mean of the samples that were added.
type loadModel struct {
	hosts  map[cluster.NodeID]mean
	guests map[cluster.InstanceID]mean
}

type mean struct {
	sum   load
	count float64
}

func (m mean) with(l load) mean { return mean{m.sum.plus(l, 1), m.count + 1} }
func (m mean) value() load      { return load{}.plus(m.sum, 1/max(1, m.count)) }

func newLoadModel() *loadModel {
	return &loadModel{map[cluster.NodeID]mean{}, map[cluster.InstanceID]mean{}}
}

// shares returns the shares of its CPUs and memory that a node uses, or false if it was not measured.
func (m *loadModel) shares(view *cluster.View, id cluster.NodeID) (load, bool) {
	n, known := view.Node(id)
	own, measured := m.hosts[id]
	if !known || !measured {
		return load{}, false
	}
	used, size := own.value(), sharedSize(n)
	for in := range view.InstancesOn(id) {
		used = used.plus(m.guests[in.ID].value(), 1)
	}
	return load{used[cpu] / size[cpu], used[memory] / size[memory]}, true
}

// sharedSize returns what a node's guests share.
func sharedSize(n *cluster.Node) load {
	return load{float64(n.Capacity.VCPUs - n.Capacity.ReservedVCPUs), float64(n.Capacity.MemoryMiB - hugeMiB(n))}
}

func hugeMiB(n *cluster.Node) (sum int64) {
	for _, cell := range n.Host.Inventory.Cells {
		sum += cell.HugeMiB()
	}
	return sum
}

// add takes in a sample, and returns the model.
func (m *loadModel) add(view *cluster.View, sample Sample) *loadModel {
	for id, host := range sample {
		if n, ok := view.Node(id); ok {
			m.addHost(view, n, host)
		}
	}
	return m
}

func (m *loadModel) addHost(view *cluster.View, n *cluster.Node, host HostSample) {
	rest := load{host.CPU * float64(n.Capacity.VCPUs), float64(host.MemoryBytes>>20 - hugeMiB(n))}
	reported := func(in *cluster.Instance) float64 {
		size := in.Resources().MemoryMiB
		if used := host.Guests[in.ID].MemoryBytes >> 20; used > 0 {
			size = min(size, used)
		}
		return float64(size)
	}
	var running []*cluster.Instance
	var sum float64
	for in := range view.InstancesOn(n.ID) {
		if _, ok := host.Guests[in.ID]; ok {
			running, sum = append(running, in), sum+reported(in)
		}
	}
	// A guest does not count its page cache as used, but its host does, and a migration copies it.
	cached := max(1, (rest[memory]-float64(n.Capacity.ReservedMemoryMiB-hugeMiB(n)))/max(1, sum))
	for _, in := range running {
		shared := in.Resources()
		l := load{host.Guests[in.ID].CPU * float64(in.Spec.Flavor.VCPUs), min(cached*reported(in), float64(shared.MemoryMiB))}
		if rest = rest.plus(l, -1); shared.VCPUs == 0 {
			l[cpu] = 0
		}
		m.guests[in.ID] = m.guests[in.ID].with(l)
	}
	m.hosts[n.ID] = m.hosts[n.ID].with(load{max(0, rest[cpu]), max(0, rest[memory])})
}
