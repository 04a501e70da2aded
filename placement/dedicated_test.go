package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// numaIndex has nodes with 8 cells, each with 16 dedicated CPUs and 16 GiB in huge pages. withGPU of
// them have a GPU in each cell.
func numaIndex(nodes, withGPU int) *Index {
	f, x := newFleet(1), New(Options{Weights: Spread, Seed: 1})
	x.SetSizes(f.sizes())
	var inventory cluster.HostInventory
	var offers []cluster.DeviceOffer
	for i := range 8 {
		cell := cluster.HostCell{ID: i, MemoryMiB: 8192, Shared: cluster.CPUSet{17 * i}, Pages: []cluster.PagePool{{SizeKiB: 2048, Count: 8192}}}
		for cpu := 17*i + 1; cpu < 17*(i+1); cpu += 2 {
			cell.Cores = append(cell.Cores, cluster.HostCore{CPUs: cluster.CPUSet{cpu, cpu + 1}})
		}
		gpu := cluster.HostDevice{Address: fmt.Sprintf("0000:4%d:00.0", i), ID: "10de:2236", Cell: i, Group: i}
		inventory.Cells, inventory.Devices = append(inventory.Cells, cell), append(inventory.Devices, gpu)
		offers = append(offers, cluster.DeviceOffer{Address: gpu.Address, ID: gpu.ID, Alias: "gpu"})
	}
	for i := range nodes {
		n, allocated := f.node(i)
		if n.Host.Inventory = inventory; i%(nodes/withGPU) == 0 {
			n.Offers, n.Service, n.Host.Ready, allocated.DiskGiB = offers, cluster.ServiceState{}, true, allocated.DiskGiB/2
		}
		x.SetNode(n, allocated)
	}
	return x
}

// gpuRequest asks for a GPU, and for dedicated CPUs and huge pages in a number of cells.
func gpuRequest(id, cells int) Request {
	r := newRequest(&cluster.Spec{Flavor: cluster.Flavor{VCPUs: 8, MemoryMiB: 8192, DiskGiB: 10, ExtraSpecs: map[string]string{
		"hw:cpu_policy": "dedicated", "hw:mem_page_size": "2MB", "hw:numa_nodes": fmt.Sprint(cells), "pci_passthrough:alias": "gpu:1",
	}}}, nil, nil)
	r.Instance = cluster.InstanceID(fmt.Sprint("i", id))
	return r
}

// A burst gets each of the few devices once. The rest is told why, and a release makes room again.
func TestChooseMany_GivesEachDeviceOnce(t *testing.T) {
	x := numaIndex(300, 3)
	var requests []Request
	for i := range 25 {
		requests = append(requests, gpuRequest(i, 1))
	}
	decisions, perNode := x.ChooseMany(requests), map[cluster.NodeID]int{}
	for _, d := range decisions[:24] {
		if perNode[d.Node]++; d.Node == "" || perNode[d.Node] > 8 || len(perNode) > 3 {
			t.Fatalf("the devices went to %v", perNode)
		}
	}
	if last := decisions[24]; last.Node != "" || !strings.Contains(fmt.Sprint(last.Explanation), "device with the alias gpu") {
		t.Fatalf("the 25th request gets %+v", last)
	}
	x.ReleaseRequest(decisions[5].Node, &requests[5])
	if again := x.ChooseMany(requests[24:])[0]; again.Node != decisions[5].Node {
		t.Errorf("after a release on %s it gets %+v", decisions[5].Node, again)
	}
}

// BenchmarkDecide_Hardware measures decisions with their claims among 10,000 nodes of 8 cells, while
// up to three quarters of the GPUs are taken.
func BenchmarkDecide_Hardware(b *testing.B) {
	for _, withGPU := range []int{10_000, 10} {
		b.Run(fmt.Sprint("gpu-nodes=", withGPU), func(b *testing.B) {
			x, requests := numaIndex(10_000, withGPU), make([]Request, min(6*withGPU, 8192))
			for i := range requests {
				requests[i] = gpuRequest(i, 1<<(i%3))
			}
			held, took := make([]cluster.NodeID, len(requests)), make([]time.Duration, b.N)
			for n := -len(requests); n < b.N; n++ {
				i := (n + len(requests)) * 7 % len(requests)
				x.ReleaseRequest(held[i], &requests[i])
				start := time.Now()
				c, ok := x.Choose(&requests[i])
				if !ok {
					b.Fatal("no node was found")
				}
				x.Reclaim(c.Node, &requests[i])
				held[i], took[max(n, 0)] = c.Node, time.Since(start)
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "p50-ns")
			b.ReportMetric(float64(took[len(took)*99/100].Nanoseconds()), "p99-ns")
		})
	}
}
