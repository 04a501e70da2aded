package compute

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// cdromKind is the device_type of a CD-ROM.
const cdromKind = "cdrom"

func isISO(image *cluster.Image) bool { return image != nil && image.Format.Disk == "iso" }

// chooseLayout records the buses of new servers, and what the request says about each local disk.
// The map has the entries of the ephemeral disks and the swap disk, by disk ID.
func (o *order) chooseLayout(locals map[string]*blockDevice) error {
	l, err := cluster.NewDiskLayout(o.spec.Boot.Properties)
	if err != nil {
		return err
	}
	if l.ISO = isISO(o.image); o.installer != nil {
		l.ISO, locals[cluster.ISODiskID] = true, o.installer
	}
	o.View.AddWindowsDrives(l, o.spec.Boot.Properties)
	switch {
	case o.local == nil:
	case o.local.Kind == cdromKind && l.ISO:
		locals[cluster.ISODiskID] = o.local
	default:
		locals[cluster.RootDiskID] = o.local
	}
	for id, d := range locals {
		if d.Kind == cdromKind && id != cluster.ISODiskID {
			return wrongDevice("a local disk can have the device_type cdrom only if it is an image with the disk format iso.")
		}
		l.Local = append(l.Local, cluster.LocalDevice{ID: id, Bus: d.Bus, Tag: d.Tag, BootIndex: d.laterBootIndex()})
	}
	slices.SortFunc(l.Local, func(a, b cluster.LocalDevice) int { return cmp.Compare(a.ID, b.ID) })
	o.spec.Boot.Layout = l
	return o.checkSectors(l)
}

// rebuildLayout gives a rebuilt server the buses of its new image. A server without a layout gets
// one only for an ISO image, which it could not boot otherwise.
func (c *call) rebuildLayout(op *cluster.RebuildInstance, in *cluster.Instance, image *cluster.Image) error {
	old, iso := in.Spec.Boot.Layout, isISO(image) && !in.Spec.Boot.Volume
	if old == nil && !iso {
		return nil
	}
	l, err := cluster.NewDiskLayout(op.Boot.Properties)
	if err != nil {
		return err
	}
	if l.ISO = iso; old != nil {
		l.Local = old.Local
	}
	if in.Spec.Boot.Hardware >= cluster.HardwareV1 {
		c.View.AddWindowsDrives(l, op.Boot.Properties)
	}
	op.Boot.Layout = l
	next := *in
	next.Spec.Boot.Layout = l
	return c.View.CheckDisks(&next)
}

// rootDevice returns the guest's name for its root disk, or "" before the server has a host.
func rootDevice(view *cluster.View, in *cluster.Instance) string {
	l := in.Spec.Boot.Layout
	switch {
	case in.Node == "":
		return ""
	case l != nil && !in.Spec.Boot.Volume:
		return l.Find(cluster.RootDiskID).Device
	case l != nil:
		for _, a := range view.VolumesOf(in.ID) {
			if a.Boot {
				return a.Device
			}
		}
	}
	switch in.Spec.Boot.Properties["hw_disk_bus"] {
	case "scsi", "sata", "usb":
		return "/dev/sda"
	case "ide":
		return "/dev/hda"
	}
	return "/dev/vda"
}
