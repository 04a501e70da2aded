package virt

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// DiskISO is the CD-ROM of a guest that was made from an ISO image. The guest reads the node's copy
// of the image, so the disk is never captured, copied or mirrored.
const DiskISO DiskID = cluster.ISODiskID

// Layout says where a guest has its disks. The cluster decided it and reports it in the API, so a
// driver connects the disks such that Linux gives them these names.
type Layout struct {
	// Disks has an entry for every disk of the guest and for its config drive. It may also list
	// volumes that the guest does not have yet.
	Disks []cluster.GuestDisk

	DiskBus   string   // of volumes that are attached later
	SCSIModel string   // as the image property hw_scsi_model; empty means virtio-scsi
	ISO       RootDisk // Base and BaseFormat of DiskISO; zero if the guest has none

	// Media has an entry for each CD-ROM drive whose medium can be changed, with its Base and
	// BaseFormat. That of an empty drive is zero. An entry for DiskISO overrides ISO.
	Media map[DiskID]RootDisk
}

// MediaChanger is an optional interface of a Driver.
type MediaChanger interface {
	// ChangeMedia gives a running guest and its definition the drives and the media of its Layout.
	ChangeMedia(ctx context.Context, g Guest) error
}

// Find returns the entry of a disk.
func (l *Layout) Find(id DiskID) (cluster.GuestDisk, bool) {
	i := slices.IndexFunc(l.Disks, func(d cluster.GuestDisk) bool { return d.ID == string(id) })
	if i < 0 {
		return cluster.GuestDisk{}, false
	}
	return l.Disks[i], true
}

// CheckLayout refuses a guest whose layout omits one of its disks, or gives two disks one name.
func (g *Guest) CheckLayout() error {
	l := g.Layout
	if l == nil {
		return nil
	}
	named := map[string]bool{}
	for _, d := range l.Disks {
		if _, ok := cluster.DeviceNumber(d.Device); !ok || named[d.Device] {
			return fmt.Errorf("disk %s: the device name %q is invalid or used twice", d.ID, d.Device)
		}
		named[d.Device] = true
	}
	var ids []DiskID
	for id, has := range map[DiskID]bool{
		DiskRoot: !g.Root.None, DiskRescue: g.Rescue != nil, DiskISO: l.ISO.Base != "", cluster.ConfigDriveID: g.ConfigDrive != nil,
	} {
		if has {
			ids = append(ids, id)
		}
	}
	for _, d := range g.Disks {
		ids = append(ids, d.ID)
	}
	for _, id := range ids {
		if _, ok := l.Find(id); !ok {
			return fmt.Errorf("disk %s is missing from the layout", id)
		}
	}
	return nil
}

// LocalSerial returns the serial number of a disk that is not a volume, in a guest with a Layout.
// Linux shows it in /dev/disk/by-id.
func LocalSerial(instance cluster.InstanceID, disk DiskID) string {
	switch disk {
	case DiskRoot:
		digits := strings.ReplaceAll(string(instance), "-", "")
		return digits[:min(len(digits), 20)] // the limit of virtio-blk
	case DiskEphemeral:
		return "ephemeral0"
	}
	return string(disk)
}

// VolumeLister is an optional interface of a Driver.
type VolumeLister interface {
	// AttachedVolumes returns the volumes that both the running guest and its definition have. One
	// call is much cheaper than repeating AttachDisk for each volume of a guest that has many.
	AttachedVolumes(ctx context.Context, id cluster.InstanceID) ([]DiskID, error)
}
