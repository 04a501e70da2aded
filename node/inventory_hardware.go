package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// addHardware gives the record n the host's cells and devices, and takes dedicated CPUs and huge pages
// out of its shared capacity. have is the present record. The result is a problem for operators, or "".
func (i *inventory) addHardware(ctx context.Context, view *cluster.View, n, have *cluster.Node, found cluster.HostInventory) (problem string) {
	wanted, _ := cluster.ParseCPUSet(i.cfg.Hypervisor.DedicatedCPUs) // Validate has refused a bad one.
	var all, claimed cluster.CPUSet
	for _, cell := range found.Cells {
		all = cluster.CPUSetOf(all, cell.DedicatedCPUs())
	}
	for _, c := range view.HardwareClaimsOn(i.self) {
		claimed = cluster.CPUSetOf(claimed, c.CPUs())
	}
	if missing := wanted.Without(all); len(missing) > 0 {
		problem = fmt.Sprintf("--cpu-dedicated-set names the CPUs %s, which are offline or do not exist", missing)
	}
	shared := all.Without(wanted).Without(claimed) // A claimed CPU stays dedicated, whatever the setting says by now.
	if len(shared) == 0 && len(all) > 0 {
		wanted, shared = nil, all.Without(claimed)
		problem = "--cpu-dedicated-set is ignored, because it leaves no CPU for the host and for other guests"
	}
	if err := i.shareCPUs(ctx, shared, len(shared) < len(all)); err != nil {
		// No CPU is newly offered while another guest may run on it.
		fresh := wanted
		for _, cell := range have.Host.Inventory.Cells {
			fresh = fresh.Without(cell.DedicatedCPUs())
		}
		wanted = wanted.Without(fresh)
		problem = fmt.Sprintf("running guests cannot be moved off the dedicated CPUs: %v", err)
	}
	found.Devices = reportedDevices(found.Devices, have.Offers)
	n.Host.Inventory = divideCPUs(found, shared, wanted, n.Capacity.ReservedMemoryMiB)
	n.Capacity.ReservedVCPUs = int64(len(all) - len(shared))
	for _, cell := range found.Cells {
		n.Capacity.ReservedMemoryMiB += cell.HugeMiB()
	}
	return problem
}

func (i *inventory) shareCPUs(ctx context.Context, shared cluster.CPUSet, restrict bool) error {
	driver, ok := i.driver.(virt.CPUSharer)
	if !ok {
		return nil
	}
	if !restrict {
		shared = nil
	}
	return driver.ShareCPUs(ctx, shared)
}

// divideCPUs returns an inventory with the given shared and dedicated CPUs. Each cell gives up an equal
// part of the host's reserved memory.
func divideCPUs(found cluster.HostInventory, shared, dedicated cluster.CPUSet, reservedMiB int64) cluster.HostInventory {
	within := func(cpus, set cluster.CPUSet) cluster.CPUSet { return cpus.Without(cpus.Without(set)) }
	cells := slices.Clone(found.Cells)
	for i, whole := range found.Cells {
		c := &cells[i]
		c.Shared, c.Cores = within(whole.DedicatedCPUs(), shared), nil
		c.MemoryMiB = max(0, whole.MemoryMiB-reservedMiB/int64(len(cells)))
		for _, core := range whole.Cores {
			if cpus := within(core.CPUs, dedicated); len(cpus) > 0 {
				c.Cores = append(c.Cores, cluster.HostCore{CPUs: cpus, Partial: len(cpus) < len(core.CPUs)})
			}
		}
	}
	return cluster.HostInventory{Cells: cells, Devices: found.Devices}
}
