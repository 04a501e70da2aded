package libvirt

import (
	"fmt"
	"math/bits"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// This file gives a PC what it needs beyond about 1 TiB of memory, or beyond 255 vCPUs.

const (
	defaultAddressBits = 40 // of QEMU's named CPU models
	maxXAPICVCPUs      = 255

	// QEMU puts the memory above 4 GiB behind the first TiB if it would reach a range that AMD's CPUs reserve.
	amdReservedMiB = 1012 << 10
)

// addressBitsFor returns the width of the physical addresses that reach a guest's memory and a window for PCI behind it.
func addressBitsFor(memoryMiB int64, windowMiB uint64) int {
	end := uint64(memoryMiB) + 4<<10 + 3*windowMiB
	if uint64(memoryMiB)+4<<10+ovmfWindowMiB > amdReservedMiB { // QEMU counts only its own window.
		end += 1 << 20
	}
	return 20 + bits.Len64(end)
}

// addLargeGuest widens a guest's addresses and interrupts if its size needs that, or says why this host cannot.
func addLargeGuest(dom *libvirtxml.Domain, g virt.Guest, p platform) error {
	if p.arch != "x86_64" || p.domainType == mockDomain {
		return nil
	}
	needed := addressBitsFor(max(g.MemoryMiB, g.Hardware.HotAdd.MemoryMiB), ovmfWindowMiB/3)
	if needed > defaultAddressBits && p.domainType == string(KVM) && p.hostBits > defaultAddressBits {
		if dom.CPU == nil {
			dom.CPU = &libvirtxml.DomainCPU{}
		}
		if dom.CPU.MaxPhysAddr == nil { // Otherwise it has room for its PCI devices too.
			setAddressBits(dom, p, min(needed, p.hostBits))
		}
	}
	if dom.VCPU.Value <= maxXAPICVCPUs {
		return nil
	}
	if !express(dom.OS.Type.Machine) || p.domainType != string(KVM) {
		return fmt.Errorf("a guest with more than %d vCPUs needs KVM and the machine type q35", maxXAPICVCPUs)
	}
	remapping := &libvirtxml.DomainIOMMUDriver{IntRemap: "on", EIM: "on"}
	if len(dom.Devices.Hostdevs) > 0 || len(g.NICs) > 0 && g.Claim != nil { // QEMU refuses a host's device without it.
		remapping.CachingMode = "on"
	}
	dom.Features.IOAPIC = &libvirtxml.DomainFeatureIOAPIC{Driver: "qemu"}
	dom.Devices.IOMMUs = []libvirtxml.DomainIOMMU{{Model: "intel", Driver: remapping}}
	return nil
}
