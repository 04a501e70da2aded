package virt

import (
	"context"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// Pinning is where on its host a guest's threads and memory are. The zero value is anywhere.
type Pinning struct {
	CPUs     cluster.CPUSet   `json:"cpus,omitempty"`  // of all threads of a guest without NUMA cells
	VCPUs    []cluster.CPUSet `json:"vcpus,omitempty"` // of each vCPU of a guest with cells
	Emulator cluster.CPUSet   `json:"emulator,omitempty"`
	Cells    []int            `json:"cells,omitempty"` // the host's cell for the memory of each of the guest's
}

// PinningOf returns the pinning of a guest on a node. The claim may be nil.
func PinningOf(claim *cluster.HardwareClaim, n *cluster.Node) (p Pinning) {
	host := &n.Host.Inventory
	if claim == nil || len(claim.Cells) == 0 {
		if n.Capacity.ReservedVCPUs > 0 {
			p.CPUs = host.SharedCPUs()
		}
		return p
	}
	for _, cell := range claim.Cells {
		p.VCPUs = append(p.VCPUs, make([]cluster.CPUSet, len(cell.VCPUs))...)
	}
	for _, cell := range claim.Cells {
		shared := host.SharedCPUs()
		if now, ok := host.Cell(cell.Host); ok && len(now.Shared) > 0 {
			shared = now.Shared
		}
		for i, vcpu := range cell.VCPUs {
			if p.VCPUs[vcpu] = shared; len(cell.Pins) > 0 {
				p.VCPUs[vcpu] = cluster.CPUSet{cell.Pins[i]}
			}
		}
		p.Cells = append(p.Cells, cell.Host)
	}
	switch p.Emulator = cluster.CPUSetOf(slices.Concat(p.VCPUs...)); {
	case len(claim.Emulator) > 0:
		p.Emulator = claim.Emulator
	case claim.SharedEmulator:
		p.Emulator = host.SharedCPUs()
	}
	return p
}

// CPUSharer is a Driver that can keep running guests off dedicated CPUs.
type CPUSharer interface {
	// ShareCPUs moves all threads that have no dedicated CPU onto these, now and in guests that start
	// later. An empty set stops that.
	ShareCPUs(ctx context.Context, cpus cluster.CPUSet) error
}

// HardwareError says that a guest cannot start, because its host cannot provide a part of its claim.
type HardwareError struct {
	Reason string // a clause for users, such as "the host has no NUMA cell 1"
}

// Error returns the reason.
func (e *HardwareError) Error() string { return e.Reason }
