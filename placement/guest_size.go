package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// The size that QEMU runs on every x86 host.
const (
	commonVCPUs     = 255       // More need KVM, and the IOMMU of a q35 machine.
	commonMemoryMiB = 960 << 10 // More needs wider addresses than QEMU emulates.
)

// largeGuest is the part of a size that not every host runs. It is zero for most guests, so that they share their needs.
type largeGuest struct {
	vcpus  int64
	memory bool
	ide    bool // Only the machine type pc has that bus.
}

func largeGuestOf(spec *cluster.Spec) (g largeGuest) {
	if g.memory = spec.Flavor.MemoryMiB > commonMemoryMiB; spec.Flavor.VCPUs > commonVCPUs {
		g.vcpus = spec.Flavor.VCPUs
		g.ide = slices.ContainsFunc([]string{"hw_disk_bus", "hw_cdrom_bus"}, func(key string) bool {
			return strings.EqualFold(strings.TrimSpace(spec.Boot.Properties[key]), "ide")
		})
	}
	return g
}

func (g largeGuest) encode() string {
	if g == (largeGuest{}) {
		return ""
	}
	return fmt.Sprint(g)
}

// Oversized says why a node's QEMU cannot run a guest of this size even if the node has room, in words
// that follow the node's name. It returns "" if it can, or if the node has not described its QEMU.
func Oversized(n *cluster.Node, spec *cluster.Spec) string {
	return largeGuestOf(spec).whyNotOn(&n.Host, cluster.ExplicitMachineType(spec.Boot.Properties))
}

func (g largeGuest) whyNotOn(h *cluster.HostFacts, machine string) string {
	p := &h.Platform
	if g == (largeGuest{}) || !p.Known() || h.Arch != "x86_64" || p.DefaultMachine == "" {
		return ""
	}
	if p.Accelerator != "kvm" {
		return fmt.Sprintf("has no KVM, which a guest with more than %d vCPUs or %d GiB of memory needs", commonVCPUs, commonMemoryMiB>>10)
	}
	if g.ide {
		machine = cmp.Or(machine, "pc")
	}
	machine = p.MachineType(machine)
	if most, known := mostVCPUs(machine); known && g.vcpus > most {
		return fmt.Sprintf("runs at most %d vCPUs with the machine type %s", most, machine)
	}
	return ""
}

// mostVCPUs returns the limit of one of QEMU's own machine types for PCs (max_cpus in hw/i386).
func mostVCPUs(machine string) (most int64, known bool) {
	var major, minor int
	if _, err := fmt.Sscanf(machine, "pc-q35-%d.%d", &major, &minor); err != nil {
		return commonVCPUs, strings.HasPrefix(machine, "pc-i440fx-")
	}
	switch {
	case major >= 9:
		return 4096, true
	case major == 8 && minor >= 1:
		return 1024, true
	}
	return 288, true
}
