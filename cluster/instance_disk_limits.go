package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// How many disks an instance with a DiskLayout can have.
const (
	// MaxVolumes is the limit on volumes, which only virtio-scsi reaches.
	MaxVolumes = 256

	// MaxVirtioDisks is the limit on virtio disks, local ones included. Each is a PCI device, and
	// a running guest accepts one only in a slot that existed when it started.
	MaxVirtioDisks = 64

	maxIDEDevices = 4  // two channels with two devices each, CD-ROMs included
	maxOtherDisks = 26 // on SATA and on USB, where libvirt adds controllers and hubs as needed
)

// VirtioSCSI is the default SCSI controller.
const VirtioSCSI = "virtio-scsi"

// SCSICapacity is how many devices a SCSI controller takes.
type SCSICapacity struct{ Disks, CDROMs int }

// scsiModels has the values of hw_scsi_model that QEMU emulates on x86. The sums are the numbers of
// targets of QEMU's devices. virtio-scsi has 256 targets, with many logical units each.
var scsiModels = map[string]SCSICapacity{
	VirtioSCSI:   {Disks: MaxVolumes + MaxEphemeral + 3, CDROMs: 8}, // 3: root, swap and rescue
	"lsilogic":   {Disks: 5, CDROMs: 2},
	"lsisas1068": {Disks: 6, CDROMs: 2},
	"lsisas1078": {Disks: 60, CDROMs: 4},
	"vmpvscsi":   {Disks: 60, CDROMs: 4},
}

// SCSICapacityOf returns the capacity of a controller model, where an empty model means
// virtio-scsi. It is zero for a model that is not supported.
func SCSICapacityOf(model string) SCSICapacity { return scsiModels[cmp.Or(model, VirtioSCSI)] }

// CheckDisks refuses an instance whose buses cannot take its disks. Callers pass a copy with the
// flavor, the layout or the rescue disk that a request would give it.
func (v *View) CheckDisks(in *Instance) error {
	l := in.Spec.Boot.Layout
	if l == nil {
		return nil
	}
	if err := l.checkCapacity(arrangeDisks(listDisks(in, tablesOf(v).attachedDisks(in)), true)); err != nil {
		return err
	}
	return nil
}

// checkCapacity refuses named disks that have no place on their bus.
func (l *DiskLayout) checkCapacity(disks []GuestDisk) *Error {
	scsi := SCSICapacityOf(l.SCSIModel)
	count := map[string]int{}
	for _, d := range disks {
		used, _ := DeviceNumber(d.Device) // On virtio and SCSI, the name determines the address.
		limit, what := MaxVirtioDisks, "disks on the "+d.Bus+" bus"
		switch {
		case l.DiskBus == BusXen && d.Bus == BusXen:
			limit = MaxXenDisks
		case l.DiskBus == BusXen || !slices.Contains(diskBuses, d.Bus) || d.CDROM && d.Bus == BusVirtio:
			return Errorf(Invalid, "Disk %s cannot use the bus %.64q", d.ID, d.Bus)
		case d.Bus == BusSCSI && scsi.Disks == 0:
			return Errorf(Invalid, "The image property hw_scsi_model=%.64s is not supported: use one of %s",
				l.SCSIModel, strings.Join(slices.Sorted(maps.Keys(scsiModels)), ", "))
		case d.Bus == BusSCSI && d.CDROM:
			limit, what = scsi.CDROMs, "CD-ROMs on its SCSI controller, the config drive included"
		case d.Bus == BusSCSI:
			limit, what = scsi.Disks, "disks on its SCSI controller"
		case d.Bus == BusIDE:
			used, limit, what = count[d.Bus], maxIDEDevices, "disks and CD-ROMs on the ide bus"
		case d.Bus != BusVirtio:
			used, limit = count[d.Bus], maxOtherDisks
		}
		count[d.Bus]++
		if used >= limit {
			return Errorf(Forbidden, tooManyDisks+" That is the limit for %s.", limit, what)
		}
	}
	return nil
}

// MaxXenDisks is the limit for disks on the xen bus. The config drive comes after them.
const MaxXenDisks = 26

// tooManyDisks is Nova's message.
const tooManyDisks = "The maximum allowed number of disk devices (%d) to attach to a single instance has been exceeded."

// volumeLimit is how many volumes the instance may have, whatever their buses.
func (p *Spec) volumeLimit() int {
	if p.Boot.Layout == nil {
		return MaxVolumesPerInstance
	}
	return MaxVolumes
}
