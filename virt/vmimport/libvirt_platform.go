package vmimport

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/xmltree"
)

var (
	// libvirtGroup matches the elements whose children are judged one by one.
	libvirtGroup = anyOf(`os features cpu devices devices/(disk|interface)`)

	// knownLibvirt matches the elements that are read or harmless.
	knownLibvirt = anyOf(`name (hw)?uuid title description metadata memory currentMemory vcpu clock on_(poweroff|reboot|crash) pm resource seclabel
		os/(type|loader|nvram|firmware|boot|bootmenu|smbios|kernel) features/(acpi|apic|pae|hyperv|vmport|smm) cpu/topology
		devices/(emulator|controller|console|input|graphics|video|audio|memballoon|rng|tpm|hostdev|filesystem)
		devices/(disk|interface)/(driver|source|target|boot|address|alias) devices/disk/(serial|wwn|blockio|backingStore)
		devices/interface/(mac|model|link|vlan)`)

	// These match the file of a firmware.
	isUEFIFile = anyOf(`.*(ovmf|edk2|efi)[^/]*(/[^/]*){0,2}`)
	isBIOSFile = anyOf(`.*(bios|hvmloader)[^/]*`)
)

// libvirtUEFI also knows a firmware that is loaded as a ROM, or by QEMU's own options.
func libvirtUEFI(root *xmltree.Element) bool {
	os := root.Child("os")
	if firmware := os.Attr("firmware"); firmware != "" {
		return firmware == "efi"
	}
	var arguments []string
	for _, arg := range root.Child("commandline").All("arg") {
		arguments = append(arguments, arg.Attr("value"))
	}
	loader := cmp.Or(firmwareInArguments(arguments), os.Value("loader"))
	flash, variables := os.Child("loader").Attr("type") == "pflash", os.Child("nvram") != nil
	return flash && variables || isUEFIFirmware(loader) || !isBIOSFile(loader) && (flash || variables)
}

// hasEnrolledKeys matches the templates of UEFI variables that turn Secure Boot on, as Debian, Red Hat and SUSE name them.
var hasEnrolledKeys = anyOf(`.*(\.ms\.|[._]secboot\.|-ms-)[^/]*`)

func isUEFIFirmware(path string) bool { return isUEFIFile(path) && !isBIOSFile(path) }

// firmwareInArguments returns the option of QEMU that names a firmware, or "".
func firmwareInArguments(arguments []string) (loader string) {
	for i, value := range arguments {
		if strings.Contains(value, "if=pflash") || i > 0 && (arguments[i-1] == "-bios" || arguments[i-1] == "-pflash") {
			loader = value
		}
	}
	return loader
}

// libvirtWindows believes libosinfo. Without it, Hyper-V's enlightenments mean Windows, but not its
// vendor ID alone, which hides the hypervisor from the driver of a GPU.
func libvirtWindows(root *xmltree.Element) bool {
	if id := root.Child("metadata", "libosinfo", "os").Attr("id"); id != "" && !strings.HasSuffix(id, "/unknown") {
		return strings.Contains(id, "microsoft.com/win")
	}
	hyperv := root.Child("features", "hyperv")
	return hyperv.Attr("mode") == "passthrough" || slices.ContainsFunc(hyperv.Children(), func(e *xmltree.Element) bool {
		return e.Name != "vendor_id" && e.Attr("state") != "off"
	})
}

func readLibvirtPlatform(m *Machine, root *xmltree.Element) {
	kind := root.Child("os", "type")
	switch machine := kind.Attr("machine"); {
	case cmp.Or(kind.Value(), "hvm") != "hvm":
		m.Refuse("It is a paravirtual Xen guest or a container (%.20s), which may have no boot loader. Make it a fully virtual machine first.", kind.Value())
	case strings.Contains(machine, "q35"):
		m.Chipset = Q35
	case machine == "", machine == "xenfv", strings.HasPrefix(machine, "pc"), strings.HasPrefix(machine, "rhel"):
		m.Chipset = I440FX
	default:
		m.Chipset = machine
	}
	if loader := root.Value("os", "loader"); loader != "" && !m.UEFI && !isBIOSFile(loader) {
		m.Warn("Its firmware %.200s is unknown, and is taken for a BIOS.", loader)
	}
	topology := root.Child("cpu", "topology")
	m.ThreadsPerCore, m.CoresPerSocket = number(topology.Attr("threads")), scaled(m.CoresPerSocket, max(number(topology.Attr("dies")), 1))
	m.UUID, m.UEFIVariables = cmp.Or(root.Value("hwuuid"), root.Value("uuid")), root.Value("os", "nvram")
	for _, entry := range root.Child("sysinfo", "system").All("entry") {
		if entry.Attr("name") == "serial" {
			m.Serial = entry.Value()
		}
	}
	if root.Child("devices", "tpm", "backend").Attr("type") == "emulator" {
		m.TPMState = "/var/lib/libvirt/swtpm/" + root.Value("uuid")
	}
	offset := cmp.Or(root.Child("clock").Attr("offset"), "utc")
	if m.LocalClock = offset == "localtime"; !m.LocalClock && (m.Windows || offset != "utc") {
		m.PassOver("the clock's offset " + offset)
	}
	if mode := root.Child("cpu").Attr("mode"); mode == "host-passthrough" || mode == "maximum" {
		m.PassOver("the CPU mode " + mode)
	}
}

// readLibvirtBootOrder completes what readLibvirtDisks has done by sorting the disks.
func readLibvirtBootOrder(m *Machine, root *xmltree.Element) {
	var kinds []string
	for _, boot := range root.Child("os").All("boot") {
		kinds = append(kinds, boot.Attr("dev"))
	}
	m.readBootKinds(kinds, "hd")
	firstDisk := int64(math.MaxInt64)
	for _, d := range root.Child("devices").All("disk") {
		if order := number(d.Child("boot").Attr("order")); order > 0 && !isRemovable(d) {
			m.BootDisks, firstDisk = m.BootDisks+1, min(firstDisk, order)
		}
	}
	for _, d := range root.Child("devices").Children() {
		if order := number(d.Child("boot").Attr("order")); order > 0 && order < firstDisk {
			m.BootsFirst = append(m.BootsFirst, cmp.Or(d.Attr("device"), d.Name))
		}
	}
}

func isRemovable(disk *xmltree.Element) bool {
	return disk.Attr("device") == "cdrom" || disk.Attr("device") == "floppy"
}

func libvirtSlot(address *xmltree.Element) string {
	if address.Attr("type") != "pci" {
		return ""
	}
	return strings.ReplaceAll(address.Attr("bus")+":"+address.Attr("slot")+"."+cmp.Or(address.Attr("function"), "0"), "0x", "")
}

func passOverLibvirt(m *Machine, parent *xmltree.Element, prefix string) {
	for _, e := range parent.Children() {
		switch path, source := prefix+e.Name, e.Child("source"); {
		case isRemovable(e):
			m.LeaveMedium(cmp.Or(source.Attr("file"), source.Attr("dev"), source.Attr("volume"), source.Attr("name")))
		case libvirtGroup(path):
			passOverLibvirt(m, e, path+"/")
		case path == "devices/serial" && e.Attr("type") == "pty": // Every server has a serial console.
		case !knownLibvirt(path):
			m.PassOver(path)
		}
	}
}
