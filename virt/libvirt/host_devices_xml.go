package libvirt

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// claimRecord is an element in the metadata of a domain. Each start compares it with the host.
type claimRecord struct {
	XMLName xml.Name `xml:"https://github.com/kilonova/kilonova/claim/1 claim"`
	JSON    string   `xml:",chardata"`
}

// usbAlias begins the alias of a USB device, which ends in its index in the claim.
const usbAlias = "ua-usb-"

func isUSB(d cluster.ClaimedDevice) bool { return strings.HasPrefix(d.Address, cluster.USBPrefix) }

// hostDevicePorts returns how many PCI Express ports the devices need. A USB device may need a controller.
func hostDevicePorts(claim *cluster.HardwareClaim) (count int) {
	if claim != nil {
		for _, d := range claim.Devices {
			count += 1 + len(d.Companions)
		}
	}
	return count
}

func addHostDevices(dom *libvirtxml.Domain, g virt.Guest, p platform) error {
	text, err := json.Marshal(g.Claim)
	if err == nil {
		text, err = xml.Marshal(claimRecord{JSON: string(text)})
	}
	if err != nil {
		return fmt.Errorf("encode hardware claim: %w", err)
	}
	dom.Metadata.XML += string(text)
	for i, d := range g.Claim.Devices {
		functions := d.Addresses()
		switch {
		case isUSB(d):
			addUSBDevice(dom.Devices, i, d)
			continue
		case d.Type != "" && !slices.Contains(p.vgpus, d.Address):
			dom.Devices.Hostdevs = append(dom.Devices.Hostdevs, libvirtxml.DomainHostdev{Managed: "no", SubsysMDev: &libvirtxml.DomainHostdevSubsysMDev{
				Model: "vfio-pci", Source: &libvirtxml.DomainHostdevSubsysMDevSource{Address: &libvirtxml.DomainAddressMDev{UUID: mediatedUUID(g.Stamp.Instance, i)}},
			}})
			continue
		case d.Port != "":
			functions = d.Companions // The function itself is among the interfaces.
		}
		for _, address := range functions {
			source, err := pciSource(address)
			if err != nil {
				return err
			}
			dom.Devices.Hostdevs = append(dom.Devices.Hostdevs, libvirtxml.DomainHostdev{Managed: "no", SubsysPCI: &libvirtxml.DomainHostdevSubsysPCI{Source: source}})
		}
		if g.Hardware.Defaults.Multifunction && d.Parent == "" {
			joinFunctions(dom, dom.Devices.Hostdevs[len(dom.Devices.Hostdevs)-len(functions):], uint(i))
		}
	}
	p.addresses.addTo(dom, p)
	return nil
}

func pciSource(address string) (*libvirtxml.DomainHostdevSubsysPCISource, error) {
	var domain, bus, slot, function uint
	if _, err := fmt.Sscanf(address, "%x:%x:%x.%x", &domain, &bus, &slot, &function); err != nil {
		return nil, fmt.Errorf("read PCI address %q: %w", address, err)
	}
	return &libvirtxml.DomainHostdevSubsysPCISource{Address: &libvirtxml.DomainAddressPCI{Domain: &domain, Bus: &bus, Slot: &slot, Function: &function}}, nil
}

// addUSBDevice adds a device without its number, which each start looks up, and a controller for it.
func addUSBDevice(list *libvirtxml.DomainDeviceList, index int, d cluster.ClaimedDevice) {
	vendor, product, _ := strings.Cut(d.ID, ":")
	list.Hostdevs = append(list.Hostdevs, libvirtxml.DomainHostdev{
		Alias: &libvirtxml.DomainAlias{Name: fmt.Sprint(usbAlias, index)},
		SubsysUSB: &libvirtxml.DomainHostdevSubsysUSB{Source: &libvirtxml.DomainHostdevSubsysUSBSource{
			Vendor: &libvirtxml.DomainHostDevProductVendorID{ID: "0x" + vendor}, Product: &libvirtxml.DomainHostDevProductVendorID{ID: "0x" + product},
		}},
	})
	controller := libvirtxml.DomainController{Type: "usb", Index: new(uint), Model: "qemu-xhci"}
	for i, c := range list.Controllers {
		if c.Type == "usb" {
			list.Controllers[i] = controller
			return
		}
	}
	list.Controllers = append(list.Controllers, controller)
}

// virtualFunction returns an interface that is a virtual function. libvirt sets its MAC and VLAN
// through the physical function, so the guest cannot change them.
func virtualFunction(n virt.NIC) (libvirtxml.DomainInterface, error) {
	source, err := pciSource(n.Function)
	i := libvirtxml.DomainInterface{
		Managed: "no",
		MAC:     &libvirtxml.DomainInterfaceMAC{Address: n.MAC},
		Source:  &libvirtxml.DomainInterfaceSource{Hostdev: &libvirtxml.DomainInterfaceSourceHostdev{PCI: source}},
		Alias:   &libvirtxml.DomainAlias{Name: nicPrefix + string(n.Port)},
	}
	if n.VLAN > 0 {
		i.VLan = &libvirtxml.DomainInterfaceVLan{Tags: []libvirtxml.DomainInterfaceVLanTag{{ID: uint(n.VLAN)}}}
	}
	return i, err
}

// addressSpace is the room for the memory regions (BARs) of a guest's PCI devices. The zero value
// leaves it to QEMU and the firmware.
type addressSpace struct {
	windowMiB uint64 // for regions above 4 GiB
	bits      int    // of a physical address
}

const (
	// ovmfWindowMiB is the window that OVMF had until 2023, whatever the devices needed.
	ovmfWindowMiB = 32 << 10

	// leastAddressBits is the width that every IOMMU has. Firmware puts the window at the top of the
	// address space, and an IOMMU that is narrower than its CPU cannot map it there.
	leastAddressBits = 39
)

// newAddressSpace makes room for regions that are aligned to their own size, as is the window.
func newAddressSpace(regionBytes uint64, memoryMiB int64, hostBits int) addressSpace {
	if regionBytes == 0 {
		return addressSpace{}
	}
	window := uint64(max(ovmfWindowMiB, 2<<bits.Len64((regionBytes-1)>>20)))
	needed := addressBitsFor(memoryMiB, window)
	return addressSpace{windowMiB: window, bits: min(hostBits, max(needed, leastAddressBits))}
}

func (a addressSpace) addTo(dom *libvirtxml.Domain, p platform) {
	if p.arch != "x86_64" {
		return
	}
	if a.bits > 0 && p.domainType == string(KVM) {
		setAddressBits(dom, p, a.bits)
	}
	if a.windowMiB > ovmfWindowMiB && (dom.OS.Loader != nil || dom.OS.Firmware != "") { // libvirt's fwcfg refuses names below opt/ovmf.
		addQEMUOption(dom, "-fw_cfg", fmt.Sprint("name=opt/ovmf/X-PciMmio64Mb,string=", a.windowMiB))
	}
}

// addressLimitSince is the first version of libvirt that can limit the host's address width.
const addressLimitSince = 9_003_000

// setAddressBits sets the width of a guest's physical addresses. With the host's whole CPU, QEMU takes
// the host's width in place of an emulated one, and obeys only a limit (host_cpu_adjust_phys_bits).
func setAddressBits(dom *libvirtxml.Domain, p platform, width int) {
	switch {
	case dom.CPU.Mode != cluster.CPUHostPassthrough && dom.CPU.Mode != cluster.CPUMaximum:
		dom.CPU.MaxPhysAddr = &libvirtxml.DomainCPUMaxPhysAddr{Mode: "emulate", Bits: uint(width)}
	case p.libvirt >= addressLimitSince:
		dom.CPU.MaxPhysAddr = &libvirtxml.DomainCPUMaxPhysAddr{Mode: "passthrough", Limit: uint(width)}
	default:
		dom.CPU.MaxPhysAddr = &libvirtxml.DomainCPUMaxPhysAddr{Mode: "passthrough"}
		addQEMUOption(dom, "-global", fmt.Sprint("x86_64-cpu.host-phys-bits-limit=", width))
	}
}
