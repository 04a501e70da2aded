package placementapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// The standard resource classes that providers can have.
const (
	classVCPU   = "VCPU"
	classPCPU   = "PCPU"
	classMemory = "MEMORY_MB"
	classDisk   = "DISK_GB"
	classVF     = "SRIOV_NET_VF"
)

// amounts has a number for each resource class. It has no zeros.
type amounts map[string]int64

func (a amounts) add(class string, n int64) {
	if n != 0 {
		a[class] += n
	}
}

func (a amounts) addAll(more amounts) {
	for class, n := range more {
		a.add(class, n)
	}
}

// inventory is a provider's stock of one class.
type inventory struct {
	Total    int64   `json:"total"`
	Reserved int64   `json:"reserved"`
	MinUnit  int64   `json:"min_unit"`
	MaxUnit  int64   `json:"max_unit"`
	StepSize int64   `json:"step_size"`
	Ratio    float64 `json:"allocation_ratio"`
}

// consumer is a server, or a migration for what a moving server has on its source, as in Nova.
type consumer struct {
	id        string
	migration bool
	instance  *cluster.Instance
	resources amounts
}

// provider is a hypervisor.
type provider struct {
	*cluster.Node
	consumers []consumer
}

func newProvider(v *cluster.View, n *cluster.Node) *provider {
	p := &provider{Node: n}
	add := func(in *cluster.Instance) {
		for _, h := range v.Holdings(in) {
			if h.Node == n.ID {
				p.consumers = append(p.consumers, newConsumer(in, h))
			}
		}
	}
	for in := range v.InstancesOn(n.ID) {
		add(in)
	}
	for in := range v.UnderWay() {
		if in.Node != n.ID {
			add(in)
		}
	}
	return p
}

func newConsumer(in *cluster.Instance, h cluster.Holding) consumer {
	c := consumer{id: string(in.ID), instance: in, migration: h.Source, resources: amounts{}}
	if h.Source {
		c.id = string(in.Op.ID)
	}
	c.resources.add(classMemory, h.Size.MemoryMiB)
	c.resources.add(classDisk, h.Size.DiskGiB)
	if h.Claim == nil || len(h.Claim.CPUs()) == 0 {
		c.resources.add(classVCPU, h.Size.VCPUs)
	}
	if h.Claim != nil {
		c.resources.add(classPCPU, int64(len(h.Claim.CPUs())))
		for _, d := range h.Claim.Devices {
			c.resources.add(deviceClass(d.Alias), 1)
		}
	}
	return c
}

// deviceClass returns the resource class of an alias. Devices without one are for ports.
func deviceClass(alias string) string {
	switch alias {
	case "":
		return classVF
	case cluster.AliasVGPU:
		return alias
	}
	return "CUSTOM_PCI_" + strings.ToUpper(strings.ReplaceAll(alias, "-", "_"))
}

func (p *provider) usages() amounts {
	sum := amounts{}
	for _, c := range p.consumers {
		sum.addAll(c.resources)
	}
	return sum
}

// generation changes with the provider's inventory and with most changes of its consumers.
func (p *provider) generation() uint64 {
	newest := p.Revision
	for _, c := range p.consumers {
		newest = max(newest, c.instance.Revision)
	}
	return newest
}

func (p *provider) inventories(v *cluster.View) map[string]inventory {
	all, c := map[string]inventory{}, &p.Capacity
	add := func(class string, total, reserved, ratio int64) {
		if total += all[class].Total; total > 0 {
			all[class] = inventory{total, min(reserved, total), 1, total, 1, float64(ratio) / 1000}
		}
	}
	var dedicated, huge int64
	for _, cell := range p.Host.Inventory.Cells {
		dedicated, huge = dedicated+int64(len(cell.DedicatedCPUs())), huge+cell.HugeMiB()
	}
	otherDisk := max(0, v.Reserved(p.ID).DiskGiB-p.usages()[classDisk]) * 1000 / max(1, c.DiskRatio)
	add(classVCPU, c.VCPUs-c.ReservedVCPUs, 0, c.VCPURatio)
	add(classPCPU, dedicated, 0, 1000)
	add(classMemory, c.MemoryMiB, c.ReservedMemoryMiB-huge, c.MemoryRatio)
	add(classDisk, c.DiskGiB, c.ReservedDiskGiB+otherDisk, c.DiskRatio)
	offered := map[cluster.DeviceNeed]bool{}
	for _, o := range p.Offers {
		offered[cluster.DeviceNeed{Alias: o.Alias, Physical: o.Physical}] = true
	}
	empty := cluster.NewFreeHardware(p.Node, nil, "")
	for need := range offered {
		add(deviceClass(need.Alias), int64(empty.Devices(need)), 0, 1000)
	}
	return all
}

func (p *provider) traits() []string {
	all := append([]string{}, p.Host.Traits...)
	if p.Service.Disabled || p.Service.Draining {
		all = append(all, "COMPUTE_STATUS_DISABLED")
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (p *provider) aggregates(v *cluster.View) []string {
	all := []string{}
	for a := range v.Aggregates() {
		if slices.Contains(a.Hosts, p.ID) {
			all = append(all, string(a.ID))
		}
	}
	return all
}

// classes returns the standard classes and those that any provider has.
func classes(v *cluster.View) []string {
	all := map[string]bool{classVCPU: true, classPCPU: true, classMemory: true, classDisk: true, classVF: true, cluster.AliasVGPU: true}
	for _, alias := range v.DeviceAliases() {
		all[deviceClass(alias)] = true
	}
	return slices.Sorted(maps.Keys(all))
}
