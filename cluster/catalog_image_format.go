package cluster

import "slices"

// convertedFormats are the disk formats that a node converts to raw before a guest or a volume gets
// the disk.
var convertedFormats = []string{"vmdk", "vhd", "vhdx", "vdi"}

// wrappingContainers are the container formats whose data a node unpacks to find the disk.
var wrappingContainers = []string{"ova", "ovf", "compressed"}

// Converted reports whether a node converts a disk of this format before it is used.
func (f ImageFormat) Converted() bool { return slices.Contains(convertedFormats, f.Disk) }

// Wrapped reports whether the image's data may be an archive that holds the disk.
func (f ImageFormat) Wrapped() bool { return slices.Contains(wrappingContainers, f.Container) }

// DiskBytes returns the size of the disk in an image that has data. The file can be smaller than
// the disk, or larger: a fixed VHD has a footer, and an OVA has other files.
func (i *Image) DiskBytes() int64 {
	if i.Data.VirtualSize > 0 {
		return i.Data.VirtualSize
	}
	return i.Data.Size
}

// CheckImageFormat returns Invalid unless nodes can make a disk from the image.
func (v *View) CheckImageFormat(i *Image) error {
	f := i.Format
	// The inspection proves that an image with a header is a plain disk, whatever its container is called.
	plain := f.Disk == "qcow2" || f.Disk == "iso"
	switch {
	case !plain && !f.Converted() && !slices.Contains([]string{"raw", "ami", "aki", "ari"}, f.Disk):
		return Errorf(Invalid, "Image %s is unacceptable: disk format %s is not supported.", i.ID, f.Disk)
	case f.Container == "docker" && !plain:
		return Errorf(Invalid, "Image %s is unacceptable: container format docker does not hold a disk.", i.ID)
	}
	return nil
}

// containerOf returns the container format that nodes need to know to read the image, or "".
func (t *tables) containerOf(i *Image) string {
	if i.Format.Wrapped() && t.allKnow(commandSet11) {
		return i.Format.Container
	}
	return ""
}

// bootImageOf returns what an instance records about an image that has data. A kernel or a ramdisk is
// used as it is.
func (t *tables) bootImageOf(part BootPart, i *Image) BootImage {
	b := BootImage{Part: part, Image: i.ID, Root: i.Data.Root, Format: i.Format.Disk}
	if part == BootDisk {
		b.Container = t.containerOf(i)
	}
	return b
}

// volumeBytesFor returns the smallest size of a volume that is made from the image.
func (t *tables) volumeBytesFor(i *Image) int64 {
	if t.allKnow(commandSet11) {
		return i.DiskBytes()
	}
	return max(i.Data.VirtualSize, i.Data.Size)
}

// checkUploadFormat refuses a disk format in which nodes cannot write an image of a volume.
func (t *tables) checkUploadFormat(f ImageFormat) *Error {
	if f.Converted() && t.allKnow(commandSet11) {
		return nil
	}
	return oneOf("Disk format", f.Disk, "raw", "qcow2")
}
