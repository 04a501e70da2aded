package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// DiskLayout records how an instance's disks are connected to its guest. An instance that was
// created before command set 11 has none: its driver places its disks, and its config drive is
// a disk on the bus of the root disk. A stored layout is never modified, only replaced.
type DiskLayout struct {
	DiskBus   string `json:"disk_bus"`             // of disks that name none
	CDROMBus  string `json:"cdrom_bus"`            // of CD-ROMs that name none
	ConfigBus string `json:"config_bus"`           // of the config drive, which is a CD-ROM
	SCSIModel string `json:"scsi_model,omitempty"` // hw_scsi_model; empty means virtio-scsi
	IDE       bool   `json:"ide,omitempty"`        // the machine has an IDE bus; otherwise SATA replaces it
	ISO       bool   `json:"iso,omitempty"`        // the image is a CD-ROM, and the root disk starts empty
	Drives    int    `json:"drives,omitempty"`     // CD-ROM drives for images; ISO implies the first. See Instance.Drives

	// Local has the disks that are not volumes. A volume's entry is its Attachment.
	Local []LocalDevice `json:"local,omitempty"`
}

// LocalDevice is the entry of a disk that is not a volume.
type LocalDevice struct {
	ID        string `json:"id"`                   // RootDiskID, SwapDiskID and so on
	Device    string `json:"device,omitempty"`     // the name in the guest, which Apply assigns
	Bus       string `json:"bus,omitempty"`        // as requested; empty means the layout's
	Tag       string `json:"tag,omitempty"`        // for the device metadata
	BootIndex int    `json:"boot_index,omitempty"` // as Attachment.BootIndex
}

// The IDs of disks that are not volumes. EphemeralDiskID gives the others.
const (
	RootDiskID    = "root"
	SwapDiskID    = "swap"
	rescueDiskID  = "rescue"
	ISODiskID     = "iso"
	ConfigDriveID = "config"
)

// EphemeralDiskID returns the ID of an instance's ephemeral disk number i, counted from 0.
func EphemeralDiskID(i int) string {
	if i == 0 {
		return "ephemeral"
	}
	return "ephemeral" + strconv.Itoa(i)
}

// BootCDROM is the part of an ISO image that the guest has as a CD-ROM; see DiskLayout.ISO.
const BootCDROM BootPart = "cdrom"

// The buses of disks, under the names of the image property hw_disk_bus.
const (
	BusVirtio = "virtio"
	BusSCSI   = "scsi"
	BusIDE    = "ide"
	BusSATA   = "sata"
	BusUSB    = "usb"
	BusXen    = "xen" // a guest that has it has no other; see Capabilities.Bus
)

// diskBuses lists the buses in the order in which Linux usually finds their disks. The order matters
// when disks on different buses share the names sda, sdb and so on.
var diskBuses = []string{BusVirtio, BusSCSI, BusIDE, BusSATA, BusUSB}

// NewDiskLayout returns the layout for a new instance whose image has the given properties. The
// error has the code Invalid if a property names an unknown bus.
func NewDiskLayout(properties map[string]string) (*DiskLayout, error) {
	get := func(name string) string { return strings.ToLower(strings.TrimSpace(properties[name])) }
	if bus := HostBus(properties); bus != "" {
		return &DiskLayout{DiskBus: bus, CDROMBus: bus, ConfigBus: bus}, nil
	}
	for _, name := range []string{"hw_disk_bus", "hw_cdrom_bus"} {
		if bus := get(name); bus != "" && !slices.Contains(diskBuses, bus) {
			return nil, Errorf(Invalid, "The image property %s=%.64s is not supported: use one of %s",
				name, bus, strings.Join(diskBuses, ", "))
		}
	}
	disk, cdrom, machine := cmp.Or(get("hw_disk_bus"), BusVirtio), get("hw_cdrom_bus"), get("hw_machine_type")
	l := &DiskLayout{IDE: machine == "pc" || strings.HasPrefix(machine, "pc-i440fx") ||
		machine == "" && (disk == BusIDE || cdrom == BusIDE)}
	if model := get("hw_scsi_model"); model != VirtioSCSI {
		l.SCSIModel = model
	}
	if cdrom == BusVirtio { // virtio-blk has no CD-ROM drives.
		cdrom = ""
	}
	l.DiskBus, l.CDROMBus = l.existing(disk), l.existing(cmp.Or(cdrom, BusIDE))
	switch {
	case cdrom != "":
		l.ConfigBus = l.CDROMBus
	case disk != BusVirtio && disk != BusUSB: // A guest has a driver for the bus that it boots from.
		l.ConfigBus = l.DiskBus
	case l.IDE || l.SCSIModel != "" || get("os_type") == "windows":
		l.ConfigBus = l.CDROMBus
	default: // Kernels for clouds, such as Debian's, have a driver for virtio-scsi but none for SATA.
		l.ConfigBus = BusSCSI
	}
	return l, nil
}

// existing returns the bus that the machine has for a requested one.
func (l *DiskLayout) existing(bus string) string {
	if bus == BusIDE && !l.IDE {
		return BusSATA
	}
	if bus == BusVirtio && l.DiskBus == BusXen {
		return BusXen
	}
	return bus
}

// Find returns the entry of a local disk. A disk without one has the defaults.
func (l *DiskLayout) Find(id string) LocalDevice {
	for _, d := range l.Local {
		if d.ID == id {
			return d
		}
	}
	return LocalDevice{ID: id}
}

// GuestDisk is a disk or a CD-ROM as its guest sees it.
type GuestDisk struct {
	ID        string // of a volume or a local disk
	Volume    bool
	Device    string // the name that Linux gives it: /dev/vda, /dev/sda or /dev/sr0
	Bus       string
	CDROM     bool
	BootOrder int // the firmware tries the disks from 1 upwards; 0 means that it skips this one
	Tag       string
	Replaces  string // as Attachment.Replaces
}

// DisksOf returns the disks of an instance, without the volumes that are being detached. It returns
// nil if the instance has no DiskLayout.
func (v *View) DisksOf(in *Instance) []GuestDisk {
	if in.Spec.Boot.Layout == nil {
		return nil
	}
	return arrangeDisks(listDisks(in, tablesOf(v).attachedDisks(in)), false)
}

// attachedDisk is an attachment with the ID of its volume.
type attachedDisk struct {
	volume VolumeID
	Attachment
}

// attachedDisks returns the attachments of an instance that are not being detached, oldest first.
func (t *tables) attachedDisks(in *Instance) []attachedDisk {
	var all []attachedDisk
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if a, ok := v.AttachmentTo(in.ID); ok && a.State != Detaching {
			all = append(all, attachedDisk{v.ID, *a})
		}
	}
	return all
}

// listDisks returns the disks of an instance that has a layout, with the names that they had last.
func listDisks(in *Instance, volumes []attachedDisk) []GuestDisk {
	l := in.Spec.Boot.Layout
	var disks []GuestDisk
	add := func(d GuestDisk, bootIndex int) {
		if d.CDROM {
			d.Bus = cmp.Or(d.Bus, l.CDROMBus)
		}
		d.Bus = l.existing(cmp.Or(d.Bus, l.DiskBus))
		if bootIndex > 0 {
			d.BootOrder = bootIndex + 2 // after the root disk and the ISO image
		}
		if in.Mode.Rescue != nil && d.ID != rescueDiskID {
			d.BootOrder = 0
		}
		disks = append(disks, d)
	}
	local := func(id string, d GuestDisk) {
		entry := l.Find(id)
		d.ID, d.Device, d.Bus, d.Tag = id, entry.Device, cmp.Or(d.Bus, entry.Bus), entry.Tag
		add(d, entry.BootIndex)
	}
	volume := func(a attachedDisk, order int) {
		add(GuestDisk{ID: string(a.volume), Volume: true, Device: a.Device, Bus: a.Bus, CDROM: a.CDROM, Tag: a.Tag,
			BootOrder: order, Replaces: a.Replaces}, a.BootIndex)
	}
	if !in.Spec.Boot.Volume {
		local(RootDiskID, GuestDisk{BootOrder: 1})
	}
	if i := slices.IndexFunc(volumes, func(a attachedDisk) bool { return a.Boot }); i >= 0 {
		volume(volumes[i], 1)
	}
	if l.ISO { // The firmware skips an empty root disk, and boots from it once a system is installed.
		local(ISODiskID, GuestDisk{CDROM: true, BootOrder: 2})
	}
	for n, id := range driveIDs[:l.driveCount()] {
		if n > 0 || !l.ISO {
			local(id, GuestDisk{Bus: l.driveBus(), CDROM: true})
		}
	}
	for _, d := range in.Spec.flavorDisks(&in.Spec.Flavor)[1:] {
		if i := slices.IndexFunc(volumes, func(a attachedDisk) bool { return a.Replaces == d.id }); i >= 0 {
			volume(volumes[i], 0)
			volumes = slices.Concat(volumes[:i], volumes[i+1:])
		} else if !in.Spec.Boot.IsMoved(d.id) {
			local(d.id, GuestDisk{})
		}
	}
	for _, a := range volumes {
		if !a.Boot {
			volume(a, 0)
		}
	}
	if in.Spec.HasConfigDrive() {
		local(ConfigDriveID, GuestDisk{Bus: l.ConfigBus, CDROM: true})
	}
	if r := in.Mode.Rescue; r != nil {
		local(rescueDiskID, GuestDisk{Bus: r.Bus, CDROM: r.Device == "cdrom" && r.Bus != BusVirtio, BootOrder: 1})
		if last := len(disks) - 1; r.Device == "" { // It comes first, and shifts the others.
			disks[last].Device = ""
			disks = slices.Concat(disks[last:], disks[:last])
		}
	}
	return disks
}

// arrangeDisks names the disks as Linux does, and is the only function that does so. It is pure.
//
// A running guest gives a new disk the lowest free name, and renames no other. A booting guest
// numbers its disks without gaps, in the order in which it finds them. The driver connects the disks
// in the order of their names, so at a boot a disk keeps its name unless one before it is gone.
// The first disk of the list is the system disk, and comes first on its bus.
func arrangeDisks(disks []GuestDisk, boot bool) []GuestDisk {
	disks = slices.Clone(disks)
	order := make([]*GuestDisk, len(disks))
	for i := range disks {
		order[i] = &disks[i]
	}
	if boot {
		position := func(d *GuestDisk) int {
			const unnamed = 1 << 20
			switch n, named := DeviceNumber(d.Device); {
			case d == &disks[0]:
				return -1
			case d.ID == ConfigDriveID:
				return unnamed + 1
			case named:
				return n
			}
			return unnamed
		}
		slices.SortStableFunc(order, func(a, b *GuestDisk) int {
			return cmp.Or(slices.Index(diskBuses, a.Bus)-slices.Index(diskBuses, b.Bus), position(a)-position(b))
		})
	}
	taken := make(map[string]bool, len(disks))
	for _, d := range order {
		if boot || taken[d.Device] || !strings.HasPrefix(d.Device, d.prefix()) {
			d.Device = ""
		} else {
			taken[d.Device] = true
		}
	}
	next := map[string]int{} // by prefix: every lower number is taken
	for _, d := range order {
		for prefix := d.prefix(); d.Device == ""; next[prefix]++ {
			if name := deviceName(prefix, next[prefix]); !taken[name] {
				d.Device = name
			}
		}
	}
	return disks
}

const cdromPrefix = "/dev/sr"

// prefix is the beginning of the disk's name. Linux drives IDE, SATA and USB disks as SCSI disks.
func (d *GuestDisk) prefix() string {
	switch {
	case d.CDROM:
		return cdromPrefix
	case d.Bus == BusVirtio:
		return "/dev/vd"
	case d.Bus == BusXen:
		return "/dev/xvd"
	}
	return "/dev/sd"
}

// deviceName returns name number n, from 0: vda to vdz and then vdaa, or sr0 and so on.
func deviceName(prefix string, n int) string {
	if prefix == cdromPrefix {
		return prefix + strconv.Itoa(n)
	}
	letters := ""
	for ; n >= 0; n = n/26 - 1 {
		letters = letter(n%26) + letters
	}
	return prefix + letters
}

// DeviceNumber returns the position of a device name among those with its prefix: 0 for /dev/vda,
// sda and sr0, and 26 for vdaa. It returns false for anything else.
func DeviceNumber(device string) (int, bool) {
	name := strings.TrimPrefix(device, "/dev/")
	if strings.HasPrefix(name, "xvd") {
		name = name[1:]
	}
	if len(name) < 3 || len(name) > 5 {
		return 0, false
	}
	if name[:2] == "sr" {
		n, err := strconv.ParseUint(name[2:], 10, 16)
		return int(n), err == nil
	}
	n := 0
	for _, c := range name[2:] {
		if c < 'a' || c > 'z' {
			return 0, false
		}
		n = n*26 + int(c-'a') + 1
	}
	return n - 1, name[:2] == "vd" || name[:2] == "sd" || name[:2] == "hd"
}
