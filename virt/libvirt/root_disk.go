package libvirt

import (
	"cmp"
	"context"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// subclusterDisks is an optional interface of Disks.
type subclusterDisks interface {
	createSubclusterOverlay(ctx context.Context, path string, r virt.RootDisk) error
}

func (realDisks) createSubclusterOverlay(ctx context.Context, path string, r virt.RootDisk) error {
	return disk.CreateSubclusterOverlay(ctx, path, r.Base, disk.Format(r.BaseFormat), r.SizeGiB*gib)
}

// subclusterBase returns the virtual size of the base image of a root disk that takes its size from
// there and has subclusters, or 0. An image that cannot be read fails when the disk is created.
func subclusterBase(r virt.RootDisk) int64 {
	if !r.Subclusters || r.SizeGiB != 0 {
		return 0
	}
	size, _ := disk.BaseSize(r.Base, disk.Format(r.BaseFormat))
	return size
}

// rootMetadataCache returns the size of the qcow2 metadata cache for a root disk, or nil for QEMU's default.
func rootMetadataCache(r virt.RootDisk, p platform) *libvirtxml.DomainDiskMetadataCache {
	size := disk.SubclusterCacheSize(cmp.Or(r.SizeGiB*gib, p.baseBytes))
	if !r.Subclusters || size == 0 || p.domainType == mockDomain {
		return nil
	}
	return &libvirtxml.DomainDiskMetadataCache{MaxSize: &libvirtxml.DomainDiskMetadataCacheSize{Value: int(size), Unit: "bytes"}}
}
