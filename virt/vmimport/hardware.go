package vmimport

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Hardware is what a Machine gets here.
type Hardware struct {
	Properties map[string]string // image properties
	Buses      []string          // for each disk
	NICModels  []string          // of each NIC, as hw_vif_model
	MACs       []string          // for each NIC; empty for a new one

	DiskProperties []map[string]string // image properties for each disk; Properties includes those of the first
	Kept           []string            // sentences about the identifiers that stay
}

// Translate chooses the hardware that is closest to a machine's own, so that its guest has the
// drivers. It adds what differs to the machine's warnings, and what cannot work to its refusals.
func Translate(m *Machine) Hardware { return TranslateOnto(m, "") }

// minMemoryMiB is the least memory of a server with a custom size.
const minMemoryMiB = 64

// TranslateOnto is like Translate, but puts all disks on a controller unless that is empty.
func TranslateOnto(m *Machine, controller Controller) Hardware {
	h := Hardware{Properties: map[string]string{"architecture": "x86_64"}}
	if m.Running {
		m.Refuse(refusalRunning)
	}
	if m.VCPUs < 1 || m.MemoryMiB < 1 || len(m.Disks) == 0 && len(m.Refusals) == 0 {
		m.Refuse("Its description has %d CPUs, %d MiB of memory and %d disks.", m.VCPUs, m.MemoryMiB, len(m.Disks))
	}
	if m.MemoryMiB > 0 && m.MemoryMiB < minMemoryMiB {
		m.Warn("Its memory is raised from %d MiB to %d MiB, the least that a server has.", m.MemoryMiB, minMemoryMiB)
		m.MemoryMiB = minMemoryMiB
	}
	if m.UEFI {
		h.Properties["hw_firmware_type"] = "uefi"
	}
	if m.UEFI && m.SecureBoot {
		h.Properties["os_secure_boot"] = "required"
	} else if m.firmware.variables.kept() { // A flavor cannot turn it on with these variables.
		h.Properties["os_secure_boot"] = "disabled"
	}
	if model := m.firmware.tpmModel; model != "" {
		h.Properties["hw_tpm_model"] = model
	}
	if m.TPM {
		h.Properties["hw_tpm_version"] = "2.0"
	}
	if m.Windows {
		h.Properties["os_type"] = "windows"
	}
	h.translateTopology(m)
	h.translateDisks(m, controller)
	h.translateChipset(m)
	h.translateNICs(m)
	h.translateNetworkBoot(m)
	h.translateIdentity(m)
	m.nameLosses()
	return h
}

// translateTopology keeps the number of sockets, which some licences count.
func (h *Hardware) translateTopology(m *Machine) {
	cores, threads := max(m.CoresPerSocket, 1), max(m.ThreadsPerCore, 1)
	switch {
	case m.VCPUs%cores != 0 || m.VCPUs/cores%threads != 0:
		m.Warn("Its CPU topology is not kept, because %d vCPUs do not fill sockets of %d cores with %d threads each.", m.VCPUs, cores, threads)
	case threads > 1:
		h.Properties["hw_cpu_threads"] = fmt.Sprint(threads)
		fallthrough
	case cores > 1, m.Windows && m.VCPUs > 1: // Windows would get one socket by default.
		h.Properties["hw_cpu_cores"] = fmt.Sprint(cores)
	}
}

// keepsI440FX reports whether the machine has that chipset and may keep it. Secure Boot needs q35.
func (m *Machine) keepsI440FX() bool { return m.Chipset == I440FX && !(m.UEFI && m.SecureBoot) }

func (h *Hardware) translateChipset(m *Machine) {
	to := Q35
	if m.keepsI440FX() || slices.Contains(h.Buses, string(IDE)) {
		to = I440FX
	}
	if to == I440FX || m.Chipset == Q35 {
		h.Properties["hw_machine_type"] = to
	}
	if m.Chipset != "" && m.Chipset != to {
		why := map[string]string{I440FX: "Secure Boot needs that", Q35: "its IDE disks need that"}[m.Chipset]
		m.Warn("Its chipset changes from %.64s to %s, because %s.", m.Chipset, to, cmp.Or(why, "QEMU does not have the former"))
	}
}

// closestController returns what stands in for a controller, and why if that is another one.
func closestController(m *Machine, c Controller) (_ Controller, why string) {
	switch {
	case c == LSIParallel && !m.UEFI:
		return LSISAS, "QEMU does not have that controller"
	case c == LSIParallel, c == BusLogic, c == NVMe, c == XenBlock:
		return SATA, "that controller is not available here"
	case c == IDE && (m.Chipset == Q35 || m.UEFI && !m.keepsI440FX()):
		return SATA, "the chipset q35 has no IDE bus"
	case m.UEFI && isSCSI(c) && c != VirtioSCSI:
		return SATA, "the UEFI firmware may have no driver for that controller"
	}
	return c, ""
}

// smallControllers has the number of disks that these controllers take beside a config drive.
var smallControllers = map[Controller]int{IDE: 3, LSI895: 5, LSISAS: 6}

func (h *Hardware) translateDisks(m *Machine, chosen Controller) {
	var scsi Controller
	count := map[Controller]int{}
	for _, d := range m.Disks {
		to, why := closestController(m, d.Controller)
		if isSCSI(to) && scsi != "" && to != scsi {
			to, why = scsi, "a server has one kind of SCSI controller"
		}
		count[to]++
		if limit := smallControllers[to]; chosen != "" {
			to, why = chosen, "that bus was asked for"
		} else if limit > 0 && count[to] > limit {
			to, why = SATA, fmt.Sprintf("%s takes only %d disks here", to, limit)
		}
		if to != d.Controller {
			m.Warn("Disk %s moves from %s to %s, because %s. The guest needs the driver for %[3]s.", d.Name, d.Controller, to, why)
		}
		bus := string(to)
		if isSCSI(to) {
			scsi, bus = to, "scsi"
			h.Properties["hw_scsi_model"] = string(scsi)
		}
		h.Buses = append(h.Buses, bus)
	}
	if len(h.Buses) > 0 {
		h.Properties["hw_disk_bus"] = h.Buses[0]
	}
}

func isSCSI(c Controller) bool {
	return slices.Contains([]Controller{VirtioSCSI, PVSCSI, LSISAS, MegaRAID, LSI895}, c)
}

// nicModels has QEMU's model for each name that sources use, where the longest name matches first.
var nicModels = []struct{ name, model string }{
	{"vmxnet3", "vmxnet3"}, {"e1000e", "e1000e"}, {"e1000", "e1000"}, {"virtio", "virtio"}, {"rtl8139", "rtl8139"},
	{"pcnet", "pcnet"}, {"ne2k_pci", "ne2k_pci"},
}

// translateNICs gives each NIC its own model or, if that is unknown, the model of the first.
func (h *Hardware) translateNICs(m *Machine) {
	for i, n := range m.NICs {
		own := ""
		for _, known := range slices.Backward(nicModels) {
			if strings.Contains(strings.ToLower(n.Model), known.name) {
				own = known.model
			}
		}
		if i == 0 {
			if h.Properties["hw_vif_model"] = own; own == "" {
				h.Properties["hw_vif_model"] = "e1000"
			}
		}
		model := cmp.Or(own, h.Properties["hw_vif_model"])
		if h.NICModels = append(h.NICModels, model); model != own {
			m.Warn("NIC %d becomes %s instead of %q, which the cluster cannot give it.", i+1, model, n.Model)
		}
		mac, err := net.ParseMAC(n.MAC)
		switch {
		case n.MAC == "":
			m.Warn("NIC %d gets a new MAC address, because the source names none.", i+1)
		case err != nil || len(mac) != 6 || mac[0]&1 != 0:
			m.Refuse("The MAC address %q of NIC %d is not valid.", n.MAC, i+1)
		}
		h.MACs = append(h.MACs, mac.String())
	}
}
