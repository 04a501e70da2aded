package vmimport

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
)

// libvirtSCSI has the controller for each model of a SCSI controller in libvirt.
var libvirtSCSI = map[string]Controller{
	"virtio-scsi": VirtioSCSI, "virtio-transitional": VirtioSCSI, "virtio-non-transitional": VirtioSCSI,
	"vmpvscsi": PVSCSI, "lsisas1068": LSISAS, "lsisas1078": MegaRAID, "buslogic": BusLogic,
}

// parseLibvirt reads what "virsh dumpxml" prints.
func parseLibvirt(text []byte, open func(name, format string) (Disk, error)) (*Machine, error) {
	root, err := parseXML(text)
	if err != nil {
		return nil, fmt.Errorf("the file is not valid XML: %w", err)
	}
	if root.name == "VirtualBox" {
		return nil, errors.New("VirtualBox's .vbox files are not supported; export the machine as an OVA")
	}
	if root.name != "domain" {
		return nil, errors.New("the file is neither an OVF descriptor nor a libvirt domain")
	}
	os, devices := root.child("os"), root.child("devices")
	m := &Machine{
		ID: "libvirt " + cmp.Or(root.value("uuid"), root.value("name")), Name: root.value("name"),
		VCPUs:          cmp.Or(number(root.child("vcpu").attr("current")), number(root.value("vcpu")), 1),
		CoresPerSocket: number(root.child("cpu", "topology").attr("cores")),
		MemoryMiB:      scaled(number(root.value("memory")), libvirtUnit(root.child("memory").attr("unit"))) >> 20,
		UEFI:           os.attr("firmware") == "efi" || os.child("loader").attr("type") == "pflash",
		TPM:            devices.child("tpm") != nil,
		Windows:        root.child("features", "hyperv") != nil,
		Running:        number(root.attr("id")) > 0,
	}
	m.SecureBoot = strings.Contains(os.child("nvram").attr("template"), ".ms.") || slices.ContainsFunc(os.all("feature"), func(f *element) bool {
		return f.attr("name") == "enrolled-keys" && f.attr("enabled") == "yes"
	})
	if arch := cmp.Or(os.child("type").attr("arch"), "x86_64"); arch != "x86_64" && arch != "i686" {
		m.Refuse("Its architecture is %s.", arch)
	}
	if os.value("kernel") != "" {
		m.Refuse("It boots a kernel from its host instead of from a disk.")
	}
	if devices.child("hostdev") != nil || devices.child("filesystem") != nil {
		m.Warn("The devices and folders that it has from its host are left out.")
	}
	for _, n := range devices.all("interface") {
		source := n.child("source")
		m.NICs = append(m.NICs, NIC{
			MAC: n.child("mac").attr("address"), Model: cmp.Or(n.child("model").attr("type"), "rtl8139"),
			Network: cmp.Or(source.attr("network"), source.attr("bridge"), source.attr("dev")),
		})
	}
	readLibvirtDisks(m, devices, open)
	return m, new(totals).add(m)
}

func readLibvirtDisks(m *Machine, devices *element, open func(name, format string) (Disk, error)) {
	disks := slices.DeleteFunc(devices.all("disk"), func(d *element) bool { return d.attr("device") == "cdrom" || d.attr("device") == "floppy" })
	if len(disks) > maxDevices {
		m.Refuse("It has more than %d disks.", maxDevices)
		return
	}
	order := func(d *element) int64 { return cmp.Or(number(d.child("boot").attr("order")), math.MaxInt64) }
	slices.SortStableFunc(disks, func(a, b *element) int { return cmp.Compare(order(a), order(b)) })
	scsi := LSI895
	for _, c := range devices.all("controller") {
		if model, ok := libvirtSCSI[c.attr("model")]; ok && c.attr("type") == "scsi" {
			scsi = model
		}
	}
	for _, disk := range disks {
		var d Disk
		var err error
		source := disk.child("source")
		path := cmp.Or(source.attr("file"), source.attr("dev"))
		if volume := source.attr("volume"); path == "" && volume != "" { // Pools can have volumes of the same name.
			path = filepath.Join(source.attr("pool"), volume)
		}
		switch {
		case disk.attr("device") == "lun":
			err = errors.New("it is a device that is passed through")
		case len(disk.all("encryption")) > 0:
			err = errors.New("it is encrypted")
		case disk.child("shareable") != nil:
			err = errors.New("it is shared with other machines")
		case source.child("slices") != nil:
			err = errors.New("it is only a part of its file; copy it to a file with qemu-img")
		case path == "":
			err = errors.New("it is not a file or a block device; copy it to a file with qemu-img")
		default:
			if d, err = open(path, cmp.Or(disk.child("driver").attr("type"), "raw")); err == nil {
				err = checkUnsized(m, d)
			}
		}
		target := disk.child("target")
		controller, known := map[string]Controller{"virtio": VirtioBlock, "ide": IDE, "usb": USB, "scsi": scsi, "nvme": NVMe}[target.attr("bus")]
		if !known {
			controller = SATA
		}
		m.addDisk(target.attr("dev"), controller, d, err)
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
