package vmimport

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/xmltree"
)

// libvirtSCSI has the controller for each model of a SCSI controller in libvirt.
var libvirtSCSI = map[string]Controller{
	"virtio-scsi": VirtioSCSI, "virtio-transitional": VirtioSCSI, "virtio-non-transitional": VirtioSCSI,
	"vmpvscsi": PVSCSI, "lsisas1068": LSISAS, "lsisas1078": MegaRAID, "buslogic": BusLogic,
}

// parseLibvirt reads what "virsh dumpxml" prints.
func parseLibvirt(text []byte, open func(name, format string) (Disk, error)) (*Machine, error) {
	root, err := xmltree.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("the file is not valid XML: %w", err)
	}
	if root.Name == "VirtualBox" {
		return nil, errors.New("VirtualBox's .vbox files are not supported; export the machine as an OVA")
	}
	if root.Name != "domain" {
		return nil, errors.New("the file is neither an OVF descriptor nor a libvirt domain")
	}
	os, devices := root.Child("os"), root.Child("devices")
	m := &Machine{
		ID: "libvirt " + cmp.Or(root.Value("uuid"), root.Value("name")), Name: root.Value("name"),
		VCPUs:          cmp.Or(number(root.Child("vcpu").Attr("current")), number(root.Value("vcpu")), 1),
		CoresPerSocket: number(root.Child("cpu", "topology").Attr("cores")),
		MemoryMiB:      scaled(number(root.Value("memory")), libvirtUnit(root.Child("memory").Attr("unit"))) >> 20,
		UEFI:           libvirtUEFI(root),
		TPM:            devices.Child("tpm") != nil,
		Windows:        libvirtWindows(root),
		Running:        number(root.Attr("id")) > 0,
	}
	m.SecureBoot = hasEnrolledKeys(os.Child("nvram").Attr("template")) || slices.ContainsFunc(os.All("feature"), func(f *xmltree.Element) bool {
		return f.Attr("name") == "enrolled-keys" && f.Attr("enabled") == "yes"
	})
	if arch := cmp.Or(os.Child("type").Attr("arch"), "x86_64"); arch != "x86_64" && arch != "i686" {
		m.Refuse("Its architecture is %s.", arch)
	}
	if os.Value("kernel") != "" {
		m.Refuse("It boots a kernel from its host instead of from a disk.")
	}
	if devices.Child("hostdev") != nil || devices.Child("filesystem") != nil {
		m.Warn("The devices and folders that it has from its host are left out.")
	}
	for _, e := range devices.All("filesystem", "memory") { // The latter is an NVDIMM if it has a file.
		source := e.Child("source")
		if name := cmp.Or(source.Attr("dir"), source.Attr("file"), source.Attr("dev"), source.Value("path")); name != "" {
			m.leaveData(name)
		}
	}
	for _, e := range devices.All("interface") {
		n := NIC{
			MAC: e.Child("mac").Attr("address"), Model: cmp.Or(e.Child("model").Attr("type"), "rtl8139"),
			Slot: libvirtSlot(e.Child("address")), LinkDown: e.Child("link").Attr("state") == "down",
		}
		n.readLibvirtNetwork(e)
		m.NICs = append(m.NICs, n)
	}
	SeparateNetworks(m)
	readLibvirtDisks(m, devices, open)
	readLibvirtPlatform(m, root)
	readLibvirtBootOrder(m, root)
	implyLibvirt(m, root)
	passOverLibvirt(m, root, "")
	return m, new(totals).add(m)
}

func readLibvirtDisks(m *Machine, devices *xmltree.Element, open func(name, format string) (Disk, error)) {
	disks := slices.DeleteFunc(devices.All("disk"), isRemovable)
	if len(disks) > maxDevices {
		m.Refuse("It has more than %d disks.", maxDevices)
		return
	}
	order := func(d *xmltree.Element) int64 { return cmp.Or(number(d.Child("boot").Attr("order")), math.MaxInt64) }
	slices.SortStableFunc(disks, func(a, b *xmltree.Element) int { return cmp.Compare(order(a), order(b)) })
	scsi := LSI895
	for _, c := range devices.All("controller") {
		if model, ok := libvirtSCSI[c.Attr("model")]; ok && c.Attr("type") == "scsi" {
			scsi = model
		}
	}
	for _, disk := range disks {
		var d Disk
		var err error
		source := disk.Child("source")
		path := cmp.Or(source.Attr("file"), source.Attr("dev"))
		if volume := source.Attr("volume"); path == "" && volume != "" { // Pools can have volumes of the same name.
			path = filepath.Join(source.Attr("pool"), volume)
		}
		switch {
		case disk.Attr("device") == "lun":
			err = errors.New("it is a device that is passed through")
		case len(disk.All("encryption")) > 0:
			err = errors.New("it is encrypted")
		case disk.Child("shareable") != nil:
			err = errors.New("it is shared with other machines")
		case source.Child("slices") != nil:
			err = errors.New("it is only a part of its file; copy it to a file with qemu-img")
		case path == "":
			err = errors.New("it is not a file or a block device; copy it to a file with qemu-img")
		default:
			if d, err = open(path, cmp.Or(disk.Child("driver").Attr("type"), "raw")); err == nil {
				err = checkUnsized(m, d)
			}
		}
		target := disk.Child("target")
		controller, known := map[string]Controller{"virtio": VirtioBlock, "ide": IDE, "usb": USB, "scsi": scsi, "nvme": NVMe, "xen": XenBlock, "sata": SATA}[target.Attr("bus")]
		if !known {
			controller = SATA
			m.PassOver("the bus of disk " + target.Attr("dev"))
		}
		d.Serial, d.WWN = disk.Value("serial"), disk.Value("wwn")
		sizes := disk.Child("blockio")
		d.SectorBytes, d.PhysicalSectorBytes = number(sizes.Attr("logical_block_size")), number(sizes.Attr("physical_block_size"))
		m.addDisk(target.Attr("dev"), controller, d, err)
	}
}

// libvirtUnit returns the bytes in a unit of libvirt, in which "MB" is decimal and "M" is binary.
func libvirtUnit(unit string) int64 {
	unit = strings.ToLower(cmp.Or(unit, "KiB"))
	base, bytes := int64(1024), int64(1)
	if len(unit) == 2 && unit[1] == 'b' {
		base = 1000
	}
	for range strings.IndexByte("bkmgt", unit[0]) {
		bytes *= base
	}
	return bytes
}
