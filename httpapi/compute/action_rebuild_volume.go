package compute

import "github.com/kilonova/kilonova/cluster"

// rebuildVolume is the microversion from which a rebuild makes the volume anew that a server boots from, also from the image that it had.
// Before, the volume stays as it is, and only its own image will do.
const rebuildVolume version = 93

// rebuildOnVolume fits a rebuild to a server that boots from a volume.
func (c *call) rebuildOnVolume(op *cluster.RebuildInstance, in *cluster.Instance, image *cluster.Image) error {
	boot := cluster.BootSource{Volume: true, ConfigDrv: op.Boot.ConfigDrv, Kernel: op.Boot.Kernel, Ramdisk: op.Boot.Ramdisk, Properties: op.Boot.Properties}
	op.Image, op.Boot = "", boot
	var root *cluster.Volume
	var cdrom bool
	for v, a := range c.View.VolumesOf(in.ID) {
		if a.Boot {
			root, cdrom = v, a.CDROM
		}
	}
	snapshot, ofVolumes := image.RootSnapshot()
	keeps := c.Version < rebuildVolume && flavorRoot(c.View, in) == nil
	switch {
	case root == nil:
		return cluster.Errorf(cluster.Conflict, "Server %s has no volume to boot from.", in.ID)
	case keeps && root.ImageMetadata["image_id"] != string(image.ID) && (!ofVolumes || root.Source == nil || root.Source.Snapshot != snapshot):
		return bad("Image %s is unacceptable: Unable to rebuild with a different image for a volume-backed server.", image.ID)
	case in.Spec.Flavor.MemoryMiB < image.Format.MinRAMMiB:
		return bad("Flavor's memory is too small for requested image.")
	case root.SizeGiB < image.Format.MinDiskGiB:
		return bad("Volume is smaller than the minimum size specified in image metadata. Volume size is %d bytes, minimum size is %d bytes.",
			root.SizeGiB*gib, image.Format.MinDiskGiB*gib)
	case keeps:
		return nil
	case cdrom && !ofVolumes && !isISO(image):
		return bad("Image %s is unacceptable: the server boots from a CD-ROM, which needs an image with the disk format iso.", image.ID)
	case !cdrom && isISO(image) && root.ImageMetadata["disk_format"] != "iso" && in.Spec.Boot.Layout != nil:
		return bad("Image %s is unacceptable: it is a CD-ROM, and the server's boot volume is a disk. Create a server with the image as a cdrom.", image.ID)
	}
	op.Reimage = image.ID
	return nil
}
