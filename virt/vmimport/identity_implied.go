package vmimport

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/ovf"
	"github.com/kilonova/kilonova/internal/xmltree"
)

// This file derives the identifiers that a guest sees although its descriptor does not state them.

// The ATA ports that QEMU's chipsets have by themselves, and those of each AHCI controller.
const i440fxPorts, ahciPorts = 2, 6

// ataSerial returns QEMU's default serial number, which counts two units for each port of the machine.
func ataSerial(port, unit int64) string { return fmt.Sprintf("QM%05d", 2*port+unit+1) }

func implyProxmox(m *Machine) {
	for i := range m.NICs {
		if n := &m.NICs[i]; isNumber(n.Slot) && m.Chipset == Q35 {
			n.Name, n.OtherName = "enp6s"+n.Slot, "ens"+n.Slot
		} else if isNumber(n.Slot) {
			n.Name = "ens" + n.Slot
		}
	}
	for i := range m.Disks {
		d := &m.Disks[i]
		switch n := number(strings.TrimPrefix(d.Name, string(d.Controller))); {
		case d.Serial != "":
			plain, _ := url.PathUnescape(d.Serial)
			d.Serial = cmp.Or(plain, d.Serial)
		case isSCSI(d.Controller):
			d.Serial = "drive-" + d.Name
		case d.Controller == IDE && m.Chipset == Q35: // Each port has one unit there, so the second units follow the first.
			d.Serial = ataSerial(n/2+n%2*2, 0)
		case d.Controller == IDE:
			d.Serial = ataSerial(n/2, n%2)
		case d.Controller == SATA && m.Chipset == Q35: // Proxmox adds a controller of its own.
			d.Serial = ataSerial(ahciPorts+n, 0)
		case d.Controller == SATA:
			d.Serial = ataSerial(i440fxPorts+n, 0)
		default:
			d.NoID = true
		}
	}
}

func implyLibvirt(m *Machine, root *xmltree.Element) {
	if kind := root.Attr("type"); kind != "kvm" && kind != "qemu" {
		return
	}
	devices := root.Child("devices")
	for i, n := range devices.All("interface")[:min(len(m.NICs), maxDevices)] {
		m.NICs[i].Name = libvirtNICName(m.Chipset, n, devices)
	}
	for _, disk := range devices.All("disk") {
		i := slices.IndexFunc(m.Disks, func(d Disk) bool { return d.Name == disk.Child("target").Attr("dev") })
		if i < 0 || m.Disks[i].Serial != "" {
			continue
		}
		d, address, alias := &m.Disks[i], disk.Child("address"), disk.Child("alias").Attr("name")
		at := func(name string) int64 { return number(address.Attr(name)) }
		switch {
		case d.Controller == VirtioBlock:
			d.NoID = true
		case address == nil:
		case isSCSI(d.Controller) && strings.HasPrefix(alias, "ua-"):
			d.Serial = "drive-" + alias
		case d.Controller == LSI895:
			d.Serial = fmt.Sprintf("drive-scsi%d-%d-%d", at("controller"), at("bus"), at("unit"))
		case isSCSI(d.Controller):
			d.Serial = fmt.Sprintf("drive-scsi%d-%d-%d-%d", at("controller"), at("bus"), at("target"), at("unit"))
		case d.Controller == IDE:
			d.Serial = ataSerial(at("bus"), at("unit"))
		case d.Controller == SATA && m.Chipset == Q35:
			d.Serial = ataSerial(at("controller")*ahciPorts+at("unit"), 0)
		case d.Controller == SATA:
			d.Serial = ataSerial(i440fxPorts+at("controller")*ahciPorts+at("unit"), 0)
		}
	}
}

// libvirtNICName knows the names of NICs on the root bus of an i440fx, and on the root ports of a q35.
func libvirtNICName(chipset string, nic, devices *xmltree.Element) string {
	at := func(device *xmltree.Element, name string) int64 {
		n, _ := strconv.ParseInt(device.Child("address").Attr(name), 0, 16)
		return n
	}
	bus, slot := at(nic, "bus"), at(nic, "slot")
	switch {
	case at(nic, "function") != 0 || nic.Child("address").Attr("multifunction") == "on" || nic.Child("acpi") != nil:
		return ""
	case chipset == I440FX && bus == 0 && slot > 0:
		return fmt.Sprint("ens", slot)
	case chipset != Q35 || bus == 0 || slot != 0:
		return ""
	}
	seen := bus // libvirt numbers a bridge by its index, and the firmware right after the port that it is on.
	for _, c := range devices.All("controller") {
		if model := c.Attr("model"); c.Attr("type") != "pci" || strings.HasPrefix(model, "pcie-root") {
			continue
		} else if model != "pcie-to-pci-bridge" {
			return ""
		}
		if number(c.Attr("index")) < bus {
			seen--
		}
		if at(c, "bus") < bus {
			seen++
		}
	}
	return fmt.Sprintf("enp%ds0", seen)
}

func implyOVF(m *Machine, system *xmltree.Element) {
	if m.Chipset != VMwareChipset {
		return
	}
	settings := map[string]string{"disk.enableuuid": "true"} // An export may leave the advanced settings out.
	for _, s := range ovf.Settings(system) {
		settings[s.Key] = s.Value
	}
	m.ImplyVMware(system.Value("VirtualHardwareSection", "System", "VirtualSystemType"), settings)
}

// ImplyVMware completes a machine of VMware whose disks and NICs have been read. version is that of
// its virtual hardware, such as "vmx-19", and settings has its advanced settings by lower-case key.
func (m *Machine) ImplyVMware(version string, settings map[string]string) {
	if b, err := hex.DecodeString(strings.ReplaceAll(m.UUID, "-", "")); err == nil && len(b) == 16 {
		m.Serial = cmp.Or(m.Serial, fmt.Sprintf("VMware-% x-% x", b[:8], b[8:]))
		// Version 13 brought SMBIOS 2.7, in which guests read the first three fields as little-endian.
		if number(strings.TrimPrefix(version, "vmx-")) >= 13 && !isOff(settings["acpi.smbiosversion2.7"]) {
			slices.Reverse(b[:4])
			slices.Reverse(b[4:6])
			slices.Reverse(b[6:8])
			m.UUID = vmwareUUID(hex.EncodeToString(b))
		}
	}
	for i, n := range m.NICs {
		if slot := number(n.Slot); slot > 0 { // The bits from the tenth up are the function of its root port.
			m.NICs[i].Name = fmt.Sprint("ens", slot%1024+slot/1024)
		}
	}
	for i := range m.Disks {
		switch d := &m.Disks[i]; {
		case d.Controller == SATA, d.Controller == IDE, d.Controller == NVMe:
		case isOn(settings["disk.enableuuid"]): // The WWN has 128 bits, and QEMU's have 64.
			d.WWN = strings.ToLower(strings.ReplaceAll(d.WWN, "-", ""))
			d.Serial = d.WWN
		default:
			d.WWN, d.NoID = "", true
		}
	}
}
