package libvirt

import (
	"context"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	clusterBytes = 64 << 10
	tableSpan    = clusterBytes / 8 * clusterBytes // the part of a disk that one L2 table of qcow2 maps, or half of it with subclusters
)

// allocateTables gives a new qcow2 replica the tables for all but the unmirrored ranges, and leaves its content as it
// is. QEMU would otherwise sync three times for each table during the build, while the guest's writes wait. Here one
// sync suffices, because the image is created again after a failure.
func (d *Driver) allocateTables(ctx context.Context, path string, unmirrored []virt.Extent) error {
	image, err := d.openLocal(ctx, virt.DiskRoot, path, []string{"--format=" + string(disk.QCOW2), "--cache=unsafe", "--", path})
	if err != nil {
		return err
	}
	defer image.Close()
	defer context.AfterFunc(ctx, func() { image.server.Close() })()
	at, next := int64(0), int64(0) // next is where the tables so far end
	for _, skipped := range append(slices.Clip(unmirrored), virt.Extent{Offset: image.Size()}) {
		for at = max(at-at%clusterBytes, next); at < skipped.Offset && at+clusterBytes <= image.Size(); at = next {
			next = (at/tableSpan + 1) * tableSpan
			base, err := image.DataWithin(ctx, virt.Extent{Offset: at, Length: clusterBytes})
			if err == nil && len(base) == 0 {
				err = image.WriteZeroes(at, clusterBytes)
			}
			if err != nil {
				return err
			}
		}
		at = skipped.Offset + skipped.Length
	}
	return errors.Join(image.Sync(), syncMarked(path))
}
