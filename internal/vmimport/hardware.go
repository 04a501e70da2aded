package vmimport

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

// Hardware is what a Machine gets here.
type Hardware struct {
	Properties map[string]string // image properties
	Buses      []string          // for each disk
	MACs       []string          // for each NIC; empty for a new one
}

// Translate chooses the hardware that is closest to a machine's own, so that its guest has the
// drivers. It adds what differs to the machine's warnings, and what cannot work to its refusals.
func Translate(m *Machine) Hardware {
	h := Hardware{Properties: map[string]string{"architecture": "x86_64"}}
	if m.Running {
		m.Refuse("It is running or suspended. Shut it down first.")
	}
	if m.VCPUs < 1 || m.MemoryMiB < 1 || len(m.Disks) == 0 && len(m.Refusals) == 0 {
		m.Refuse("Its description has %d CPUs, %d MiB of memory and %d disks.", m.VCPUs, m.MemoryMiB, len(m.Disks))
	}
	if m.UEFI {
		h.Properties["hw_firmware_type"] = "uefi"
		m.Warn("Its UEFI variables are not imported. A Linux guest needs a boot loader at EFI/BOOT/BOOTX64.EFI.")
	}
	if m.UEFI && m.SecureBoot {
		h.Properties["os_secure_boot"] = "required"
	}
	if m.TPM {
		h.Properties["hw_tpm_version"] = "2.0"
		m.Warn("It gets a new, empty TPM. Have the recovery key at hand if the TPM unlocks a disk, as with BitLocker.")
	}
	if m.Windows {
		h.Properties["os_type"] = "windows"
	}
	if m.CoresPerSocket > 1 && m.VCPUs%m.CoresPerSocket == 0 { // Some licences count sockets.
		h.Properties["hw_cpu_cores"] = fmt.Sprint(m.CoresPerSocket)
	}
	h.translateDisks(m)
	h.translateNICs(m)
	return h
}

func (h *Hardware) translateDisks(m *Machine) {
	var scsi Controller
	for _, d := range m.Disks {
		to, why := d.Controller, ""
		switch {
		case to == LSIParallel && !m.UEFI:
			to, why = LSISAS, "QEMU does not have that controller"
		case to == LSIParallel, to == BusLogic, to == NVMe:
			to, why = SATA, "that controller is not available here"
		case to == IDE && m.UEFI:
			to, why = SATA, "a machine with UEFI has no IDE bus here"
		case m.UEFI && isSCSI(to) && to != VirtioSCSI:
			to, why = SATA, "the UEFI firmware may have no driver for that controller"
		}
		if isSCSI(to) && scsi != "" && to != scsi {
			to, why = scsi, "a server has one kind of SCSI controller"
		}
		if why != "" {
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
	if slices.Contains(h.Buses, string(IDE)) {
		h.Properties["hw_machine_type"] = "pc"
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
		if model := h.Properties["hw_vif_model"]; model != own {
			m.Warn("NIC %d becomes %s instead of %q. A server's NICs all have one model, which QEMU must have.", i+1, model, n.Model)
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
