package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// A host's dedicated hardware, besides its capacity. It is so little that it often runs out.
const (
	hostCells     = 2
	hostGPUs      = 2
	dedicatedCPUs = 8
	cellHugeMiB   = 1024
)

// moveWaits is how many seconds a client waits for a move.
const moveWaits = 8

var hardwareFlavors = []cluster.Flavor{
	{ID: "4", Name: "pinned", VCPUs: 2, MemoryMiB: 512, DiskGiB: 5, ExtraSpecs: map[string]string{
		"hw:cpu_policy": "dedicated", "hw:mem_page_size": "2MB"}},
	{ID: "5", Name: "huge", VCPUs: 2, MemoryMiB: 1024, DiskGiB: 5, ExtraSpecs: map[string]string{
		"hw:numa_nodes": "2", "hw:mem_page_size": "large"}},
	{ID: "6", Name: "gpu", VCPUs: 1, MemoryMiB: 256, DiskGiB: 5, ExtraSpecs: map[string]string{
		"hw:cpu_policy": "dedicated", "hw:emulator_threads_policy": "isolate", "pci_passthrough:alias": "gpu:1"}},
}

// flavors returns the flavors that clients choose from.
func (w *World) flavors() []cluster.Flavor {
	if !w.cfg.Hardware {
		return flavors
	}
	return slices.Concat(flavors, hardwareFlavors)
}

func (m *machine) hasHardware() bool { return m.w.cfg.Hardware && m.number%4 != 3 }

// host returns what the machine's hypervisor reports. Without dedicated hardware it has the defaults.
func (m *machine) host() (h virt.Host) {
	if m.hasHardware() {
		h.CPU = virt.CPU{Arch: "x86_64", Count: int(capacity.VCPUs) + dedicatedCPUs}
		h.MemoryMiB = capacity.MemoryMiB + hostCells*cellHugeMiB
		h.Inventory = sim.Inventory(&h, hostCells, hostGPUs, cellHugeMiB/2)
	}
	return h
}

// addHardware adds the dedicated hardware to the machine's record, as package node does. The first core
// of each cell is shared.
func (m *machine) addHardware(n *cluster.Node) {
	if !m.hasHardware() {
		return
	}
	n.Host.Inventory = m.host().Inventory
	for i := range n.Host.Inventory.Cells {
		cell := &n.Host.Inventory.Cells[i]
		cell.Shared, cell.Cores = cell.Cores[0].CPUs, cell.Cores[1:]
	}
	n.Capacity.VCPUs += dedicatedCPUs
	n.Capacity.ReservedVCPUs += dedicatedCPUs
	n.Capacity.MemoryMiB += hostCells * cellHugeMiB
	n.Capacity.ReservedMemoryMiB += hostCells * cellHugeMiB
}

// offerGPUs returns the commands that offer all GPUs under the alias "gpu".
func (w *World) offerGPUs() (ops []cluster.Op) {
	for _, m := range w.machines {
		for _, d := range m.host().Inventory.Devices {
			if d.ID == sim.GPUID {
				ops = append(ops, &cluster.OfferDevices{Alias: "gpu", Devices: []cluster.NodeDevice{{Node: m.id, Address: d.Address}}})
			}
		}
	}
	return ops
}

// moveClaim resizes, migrates or shelves an instance with a claim, and then confirms, reverts or
// unshelves. Single random requests seldom come in that order.
func (c *client) moveClaim(ctx context.Context) {
	idle := slices.DeleteFunc(slices.Collect(c.w.ledger.latest().Instances()), func(in *cluster.Instance) bool {
		return in.Held.Epoch == 0 || in.Op != nil || in.Status.VM != cluster.VMActive
	})
	if len(idle) == 0 {
		return
	}
	in := idle[c.dice.IntN(len(idle))]
	ask := c.moves
	if c.dice.IntN(3) == 0 && !in.Spec.Boot.Volume {
		ask = c.captures
	}
	id, begun := in.ID, c.do(ctx, ask(in))
	for try := 0; begun && try < moveWaits && pause(ctx, time.Second); try++ {
		switch in, ok := c.w.ledger.latest().Instance(id); {
		case ok && in.Status.VM == cluster.VMOffloaded:
			c.do(ctx, func(uint64) cluster.Op { return &cluster.UnshelveInstance{ID: id, By: by("unshelve")} })
			return
		case !ok || in.Op == nil:
			return
		case in.Op.Step == cluster.StepWaiting:
			c.do(ctx, c.decides(in))
			return
		}
	}
}

func hasQEMU(h sim.Held) bool {
	return h.Domain.Power == virt.PowerRunning || h.Domain.Power == virt.PowerPaused
}

// checkHardware checks what the machine's guests really have, whatever the state says.
func (m *machine) checkHardware(all []sim.Held) {
	if !m.hasHardware() {
		return
	}
	guests := map[cluster.InstanceID][]string{}
	for _, h := range all {
		if hasQEMU(h) {
			guests[h.Domain.ID] = m.driver.Dedicated(h.Domain.ID)
		}
	}
	if err := sim.CheckDedicated(guests, cellHugeMiB); err != nil {
		m.w.broken(CheckHardware, "machine %d: %v", m.number, err)
	}
}

// wrongClaims names the claims that a cluster at rest must not have, and the guests that run with other
// hardware than their flavors ask for.
func (w *World) wrongClaims(v *cluster.View) (wrong []string) {
	for c := range v.HardwareClaims() {
		if in, ok := v.Instance(c.Instance); !ok || in.Node != c.Node || in.Held.Epoch != c.Epoch || in.Spec.HardwareNeeds() == nil {
			wrong = append(wrong, fmt.Sprintf("the hardware claim %+v is leaked", *c))
		}
	}
	for in := range v.Instances() {
		m := w.byID[in.Node]
		if m == nil {
			continue
		}
		h, _ := m.driver.Look(in.ID)
		claim, has := v.HardwareClaim(in, in.Node), m.driver.Dedicated(in.ID)
		if hasQEMU(h) && (!slices.Equal(has, sim.Claimed(claim)) || (len(has) == 0) != (in.Spec.HardwareNeeds() == nil)) {
			wrong = append(wrong, fmt.Sprintf("instance %s of the flavor %s runs with %v and has the claim %+v", in.ID, in.Spec.Flavor.Name, has, claim))
		}
	}
	return wrong
}
