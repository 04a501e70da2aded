package cluster

import (
	"fmt"
	"slices"
)

// Shortage says why Fit fails, in words that follow the node's name. It returns "" if it does not.
func (f *FreeHardware) Shortage(n *HardwareNeeds) string {
	var picks devicePicks
	switch {
	case f.Fits(n):
		return ""
	case len(n.Devices) > maxGuestDevices:
		return fmt.Sprintf("cannot give a server more than %d devices", maxGuestDevices)
	case f.pickDevices(n, allCells, &picks) < len(n.Devices):
		return f.deviceShortage(n.Devices[slices.Index(picks[:], -1)], n.Project)
	case len(n.Cells) > len(f.cells):
		return fmt.Sprintf("has %d of the %d NUMA cells that are needed", len(f.cells), len(n.Cells))
	}
	for guest := range n.Cells {
		if why := f.cellShortage(n, guest); why != "" {
			return why
		}
	}
	withoutDevices := *n
	if withoutDevices.Devices = nil; f.Fits(&withoutDevices) {
		return "has no free device on a NUMA cell with enough CPUs and memory (hw:pci_numa_affinity_policy is " + n.DevicePolicy + ")"
	}
	return "has too few NUMA cells with both the CPUs and the memory"
}

func (f *FreeHardware) deviceShortage(need DeviceNeed, project ProjectID) string {
	offered := false
	for i := range f.node.Offers {
		o := &f.node.Offers[i]
		if o.Alias != need.Alias || o.Physical != need.Physical {
			continue
		}
		if why := f.node.OfferProblem(o); why != "" {
			return fmt.Sprintf("cannot use its %s at %s: %s", need, o.Address, why)
		}
		offered = true
	}
	switch free := f.Devices(need); {
	case !offered:
		return "offers no " + need.String()
	case slices.ContainsFunc(f.devices, func(d freeDevice) bool { return d.serves(&need) && d.withheldFrom(project) }):
		return fmt.Sprintf("withholds a %s that has the data of another project, until `kilonova device release`", need)
	case free > 0:
		return fmt.Sprintf("needs another %s, and has only %d free", need, free)
	}
	return "has no free " + need.String()
}

// cellShortage names the resource of which no cell of the host has enough for a cell of the guest.
func (f *FreeHardware) cellShortage(n *HardwareNeeds, guest int) string {
	var cpus, shared, memory int64
	for i := range f.cells {
		c := &f.cells[i]
		cpus, shared = max(cpus, int64(c.cpusUnder(n.ThreadPolicy))), max(shared, min(c.vcpus, int64(len(c.Shared))))
		memory = max(memory, c.memoryIn(n.PageKiB))
		for _, p := range c.Pages {
			if n.PageKiB == anyHugePage {
				memory = max(memory, c.memoryIn(p.SizeKiB))
			}
		}
	}
	short := func(have, need int64, what string) string {
		return fmt.Sprintf("has at most %d of the %d %s free in one NUMA cell", have, need, what)
	}
	want := &n.Cells[guest]
	switch {
	case n.Dedicated && !slices.ContainsFunc(f.cells, func(c freeCell) bool { return len(c.Cores) > 0 }):
		return "has no dedicated CPUs (--cpu-dedicated-set)"
	case n.Dedicated && cpus < int64(n.cpusFor(guest)):
		what := map[string]string{policyIsolate: "whole cores", policyRequire: "sibling threads"}[n.ThreadPolicy]
		if what == "" {
			what = "dedicated CPUs"
		}
		return short(cpus, int64(n.cpusFor(guest)), what)
	case !n.Dedicated && shared < int64(len(want.VCPUs)):
		return short(shared, int64(len(want.VCPUs)), "shared CPUs")
	case memory >= want.MemoryMiB:
		return ""
	case n.PageKiB == 0:
		return short(memory, want.MemoryMiB, "MiB of memory")
	case n.PageKiB == anyHugePage:
		return short(memory, want.MemoryMiB, "MiB of huge pages")
	}
	return short(memory, want.MemoryMiB, fmt.Sprintf("MiB of huge pages of %d KiB", n.PageKiB))
}
