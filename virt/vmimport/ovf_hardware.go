package vmimport

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/ovf"
	"github.com/kilonova/kilonova/internal/xmltree"
)

// The values of ResourceType, from DMTF's CIM_ResourceAllocationSettingData.
const (
	resourceProcessor = 3
	resourceMemory    = 4
	resourceIDE       = 5
	resourceSCSI      = 6
	resourceEthernet  = 10
	resourceFloppy    = 14
	resourceCD        = 15
	resourceDVD       = 16
	resourceDisk      = 17
	resourceExtent    = 19
	resourceStorage   = 20
	resourceUSB       = 23
	resourceGraphics  = 24
)

// The parts of a virtual system that are read or harmless.
var (
	knownOVFSection = anyOf(`Info Name Description (OperatingSystem|VirtualHardware|Product|Annotation|Eula|BootOrder)Section Machine BiosType`)
	knownOVFSetting = anyOf(`bootOptions\.efiSecureBootEnabled secureboot uuid slotInfo\..* connectable\..* powerOpInfo\..* wakeOnLanEnabled
		(cpu|memory)Hot(Add|Remove)Enabled uptCompatibilityEnabled useAutoDetect videoRamSizeInKB numDisplays use3dRenderer
		graphicsMemorySizeInKB ehciEnabled autoConnectDevices`)
	knownVirtualBox = anyOf(`CPU Memory Firmware Chipset BIOS Boot Network StorageControllers Display HID RTC Paravirt USB Clipboard
		DragAndDrop GuestProperties RemoteDisplay TrustedPlatformModule`)
)

var (
	isXenSystem = anyOf(`(hvm|xen)-.*`)

	// isWindowsID matches the numbers of Windows in CIM_OperatingSystem.OSType.
	isWindowsID = anyOf(`58 67 69 7[0-7] 103 105 11[1-9] 120`)
)

var oVirtControllers = map[string]Controller{"virtio": VirtioBlock, "virtio_scsi": VirtioSCSI, "ide": IDE, "sata": SATA}

func (r *ovfReader) readSettings(m *Machine, system *xmltree.Element) {
	os := system.Child("OperatingSystemSection")
	m.Windows = strings.HasPrefix(strings.ToLower(os.Attr("osType")), "win") || os.Attr("osType") == "" && isWindowsID(os.Attr("id")) ||
		strings.Contains(strings.ToLower(os.Value("Description")+os.Value("OSType")), "windows")
	m.UEFI, m.SecureBoot = ovf.Firmware(system)
	m.Chipset = map[string]string{"0": I440FX, "1": Q35, "2": Q35, "3": Q35}[system.Value("BiosType")]
	if strings.HasPrefix(system.Value("VirtualHardwareSection", "System", "VirtualSystemType"), "vmx") {
		m.Chipset = VMwareChipset
	}
	if isParavirtual(system) {
		m.Refuse("It is a paravirtual Xen guest, which may have no boot loader. Convert it to HVM first.")
	}
	m.Serial = system.Value("CustomSerialNumber")
	for _, s := range ovf.Settings(system) {
		switch {
		case s.Key == "uuid", s.Key == "uuid.bios":
			m.UUID = vmwareUUID(s.Value)
		case s.Key == "device_id": // XenServer's templates for Windows set it.
			m.Windows = m.Windows || s.Value == "0002"
		case s.Key == "nvram":
			m.UEFIVariables = cmp.Or(r.files[strings.TrimPrefix(s.Value, "ovf:/file/")].Href, s.Value)
		case s.Key != "firmware" && s.Key != "uefi.secureboot.enabled" && !knownOVFSetting(s.Key):
			m.PassOverVMware(s.Key, s.Value)
		}
	}
	for _, section := range system.Children() {
		if !knownOVFSection(section.Name) && !isOff(section.Value()) {
			m.PassOver(section.Name)
		}
	}
	if len(system.All("Property")) > 0 {
		m.Warn("Its OVF properties are not passed to the guest, which may need them at its first boot.")
	}
	if r.Option != "" {
		m.Warn("It gets the size of the deployment option %q.", r.Option)
	}
}

func (r *ovfReader) readItems(m *Machine, system *xmltree.Element) {
	var disks []*xmltree.Element
	controllers := map[string]*xmltree.Element{}
	for _, item := range system.Child("VirtualHardwareSection").All("Item", "StorageItem", "EthernetPortItem") {
		if !r.Applies(item) {
			continue
		}
		controllers[item.Value("InstanceID")] = item
		switch r.kindOf(item) {
		case resourceProcessor: // The names with underscores are oVirt's.
			m.CoresPerSocket = number(cmp.Or(item.Value("CoresPerSocket"), item.Value("cpu_per_socket")))
			m.ThreadsPerCore = number(item.Value("threads_per_cpu"))
			perSocket := scaled(m.CoresPerSocket, max(m.ThreadsPerCore, 1))
			m.VCPUs = cmp.Or(number(item.Value("VirtualQuantity")), scaled(number(item.Value("num_of_sockets")), perSocket))
		case resourceMemory:
			m.MemoryMiB = scaled(number(item.Value("VirtualQuantity")), ovfUnit(item.Value("AllocationUnits"), 1<<20)) >> 20
		case resourceEthernet:
			m.NICs = append(m.NICs, ovfNIC(item))
		case resourceDisk:
			disks = append(disks, item)
		case resourceFloppy, resourceCD, resourceDVD:
			_, f := r.resolve(item)
			m.LeaveMedium(f.Href)
		case resourceIDE, resourceSCSI, resourceStorage, resourceUSB, resourceGraphics:
		default:
			readOtherItem(m, item)
		}
	}
	if len(disks) > maxDevices {
		m.Refuse("It has more than %d disks.", maxDevices)
		return
	}
	sortByAddress(disks, controllers)
	for _, item := range r.inBootOrder(m, system, disks) {
		entry, _ := r.resolve(item)
		name, d, err := r.disk(m, item)
		for _, s := range ovf.Settings(item) {
			if s.Key == "virtualdiskformat" && s.Value == "native_4k" {
				d.SectorBytes = 4096
			}
		}
		controller := cmp.Or(oVirtControllers[strings.ToLower(entry.Interface)], ovfController(controllers[item.Value("Parent")]))
		if item.Value("Parent") == "" && !m.UEFI && isXenSystem(system.Value("VirtualHardwareSection", "System", "VirtualSystemType")) {
			controller = IDE // Xen emulates it for a guest without Xen's drivers.
		}
		m.addDisk(name, controller, d, err)
	}
}

// isParavirtual reports whether XenCenter has exported a guest without a policy for booting as HVM.
func isParavirtual(system *xmltree.Element) bool {
	set := map[string]bool{}
	for _, e := range system.All("VirtualSystemOtherConfigurationData") {
		set[e.Attr("Name")] = e.Value("Value") != ""
	}
	kind := system.Value("VirtualHardwareSection", "System", "VirtualSystemType")
	return !set["HVM_boot_policy"] && !strings.HasPrefix(kind, "hvm") && (strings.HasPrefix(kind, "xen-3.0-") || set["PV_bootloader"] || set["PV_kernel"])
}

// kindOf counts every item as a disk that refers to one and is no removable medium. XenCenter gives
// its disks the type of a storage extent, and Hyper-V that of a logical disk.
func (r *ovfReader) kindOf(item *xmltree.Element) int64 {
	kind := number(item.Value("ResourceType"))
	if entry, _ := r.resolve(item); entry.ID != "" && kind > resourceDisk {
		return resourceDisk
	}
	return kind
}

func readOtherItem(m *Machine, item *xmltree.Element) {
	switch subtype := strings.ToLower(item.Value("ResourceSubType")); {
	case strings.Contains(subtype, "vtpm"), item.Value("Device") == "tpm":
		m.TPM = true
	case strings.Contains(subtype, "passthrough") && strings.Contains(subtype, "pci"):
		m.Warn("Its PCI device %q is left out.", item.Value("ElementName"))
	case subtype != "vmware.vmci":
		m.PassOver(cmp.Or(item.Value("ElementName"), item.Value("Caption"), item.Value("Device"), "ResourceType "+item.Value("ResourceType")))
	}
}

func ovfNIC(item *xmltree.Element) NIC {
	n := NIC{
		MAC: item.Value("Address"), Model: strings.ToLower(item.Value("ResourceSubType")), Network: item.Value("Connection"),
		LinkDown: isOff(item.Value("AutomaticAllocation")) || isOff(item.Value("Linked")) || isOff(item.Value("IsPlugged")),
	}
	if item.Child("MACAddress") != nil || strings.HasPrefix(n.MAC, "{") { // oVirt's Address is that on the PCI bus.
		n.MAC, n.Slot = item.Value("MACAddress"), n.MAC
	}
	n.Model = cmp.Or(map[string]string{"1": "rtl8139", "2": "e1000", "3": "virtio"}[n.Model], n.Model)
	for _, s := range ovf.Settings(item) {
		if s.Key == "slotinfo.pcislotnumber" {
			n.Slot = s.Value
		}
	}
	return n
}

// sortByAddress begins with the first disk of the first controller, which boots by default.
func sortByAddress(disks []*xmltree.Element, controllers map[string]*xmltree.Element) {
	first := map[string]int{}
	for i, item := range slices.Backward(disks) {
		first[controllers[item.Value("Parent")].Value("ResourceType")] = i
	}
	slices.SortStableFunc(disks, func(a, b *xmltree.Element) int {
		x, y := controllers[a.Value("Parent")], controllers[b.Value("Parent")]
		return cmp.Or(cmp.Compare(first[x.Value("ResourceType")], first[y.Value("ResourceType")]),
			cmp.Compare(number(x.Value("Address")), number(y.Value("Address"))),
			cmp.Compare(number(a.Value("AddressOnParent")), number(b.Value("AddressOnParent"))))
	})
}

// inBootOrder puts the disks first that VMware or oVirt mark as bootable.
func (r *ovfReader) inBootOrder(m *Machine, system *xmltree.Element, disks []*xmltree.Element) []*xmltree.Element {
	for _, entry := range system.All("BootOrderSection") {
		if entry.Attr("type") == "disk" {
			bootNext(m, disks, func(d *xmltree.Element) bool { return d.Value("InstanceID") == entry.Attr("instanceId") })
		} else if m.BootDisks == 0 {
			m.BootsFirst = append(m.BootsFirst, entry.Attr("type"))
		}
	}
	bootNext(m, disks, func(d *xmltree.Element) bool { entry, _ := r.resolve(d); return entry.Boots })
	return disks
}

// readVirtualBox takes what VirtualBox writes only in its own section.
func readVirtualBox(m *Machine, machine *xmltree.Element) {
	hardware := machine.Child("Hardware")
	if hardware == nil {
		return
	}
	m.UUID = strings.Trim(cmp.Or(hardware.Attr("uuid"), machine.Attr("uuid")), "{}")
	m.Chipset = cmp.Or(map[string]string{"ICH9": Q35}[hardware.Child("Chipset").Attr("type")], I440FX)
	m.CoresPerSocket, m.LocalClock = m.VCPUs, hardware.Child("RTC").Attr("localOrUTC") != "UTC"
	m.TPM = m.TPM || cmp.Or(hardware.Child("TrustedPlatformModule").Attr("type"), "None") != "None"
	var order []string
	for _, entry := range hardware.Child("Boot").All("Order") {
		order = append(order, entry.Attr("device"))
	}
	m.readBootKinds(order, "HardDisk")
	enabled := slices.DeleteFunc(hardware.Child("Network").All("Adapter"), func(a *xmltree.Element) bool { return a.Attr("enabled") != "true" })
	for i, adapter := range enabled[:min(len(enabled), len(m.NICs))] {
		n := &m.NICs[i]
		n.MAC, n.LinkDown = cmp.Or(n.MAC, adapter.Attr("MACAddress")), n.LinkDown || isOff(adapter.Attr("cable"))
		n.readVirtualBoxNetwork(adapter)
	}
	for _, e := range hardware.Children() {
		if !knownVirtualBox(e.Name) && !isOff(e.Attr("enabled")) && len(e.Attrs)+len(e.Children()) > 0 {
			m.PassOver(e.Name)
		}
	}
}

func ovfController(item *xmltree.Element) Controller {
	subtype := strings.ToLower(item.Value("ResourceSubType"))
	switch kind := number(item.Value("ResourceType")); {
	case kind == resourceIDE && subtype != "ahci":
		return IDE
	case strings.Contains(subtype, "nvme"):
		return NVMe
	case strings.Contains(subtype, "virtio"):
		return VirtioSCSI
	case strings.Contains(subtype, "sas"):
		return LSISAS
	case kind != resourceSCSI:
		return SATA
	case subtype == "virtualscsi":
		return PVSCSI
	case subtype == "buslogic":
		return BusLogic
	}
	return LSIParallel
}
