package libvirt

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/oldcopies"
)

var _ virt.Resyncer = (*Driver)(nil)

func (d *Driver) oldCopies() oldcopies.Store { return oldcopies.In(filepath.Dir(d.store.root)) }

// KeepOldDisks implements virt.Resyncer.
func (d *Driver) KeepOldDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if _, defined, err := d.usedFiles(ctx, id); err != nil || defined {
		return err
	}
	epochs, err := d.OwnDisks(id)
	for _, epoch := range slices.Sorted(maps.Keys(epochs)) {
		for _, which := range epochs[epoch] {
			if epoch <= through && epoch != keep && which != virt.DiskRescue {
				err = errors.Join(err, d.KeepOldVolume(id, which, at.disk(epoch, which)))
			}
		}
	}
	return err
}

// KeepOldVolume implements virt.Resyncer.
func (d *Driver) KeepOldVolume(id cluster.InstanceID, volume virt.DiskID, path string) error {
	return d.oldCopies().Keep(id, volume, path)
}

// OldCopies implements virt.Resyncer.
func (d *Driver) OldCopies() (map[cluster.InstanceID][]virt.DiskID, error) {
	return d.oldCopies().List()
}

// DropOldCopy implements virt.Resyncer.
func (d *Driver) DropOldCopy(id cluster.InstanceID, which virt.DiskID) error {
	return d.oldCopies().Drop(id, which)
}

// ReuseOldCopy implements virt.Resyncer.
func (d *Driver) ReuseOldCopy(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk, unmirrored []virt.Extent) (bool, error) {
	empty, err := d.replicaPath(ctx, id, r)
	if err != nil {
		return false, err
	}
	reused, err := d.oldCopies().Reuse(id, r.ID, empty, func(old string) (bool, error) {
		format := disk.Format(formatOf(r.ID))
		if fits, err := fitOldCopy(ctx, old, empty, format); err != nil || !fits || format != disk.QCOW2 {
			return fits, err
		}
		return true, d.resetRanges(ctx, old, empty, unmirrored)
	})
	if err == nil && !reused && len(unmirrored) > 0 && formatOf(r.ID) == string(disk.QCOW2) {
		err = d.allocateTables(ctx, empty, unmirrored)
	}
	return reused, err
}

// fitOldCopy gives an old copy the size of an empty disk, and reports whether it can replace that.
func fitOldCopy(ctx context.Context, old, empty string, format disk.Format) (bool, error) {
	want, err := disk.Stat(ctx, empty, format)
	if err != nil {
		return false, err
	}
	if format == disk.Raw {
		if _, err := disk.SizeLUKS(ctx, empty); err == nil { // The volume is encrypted, and the old copy keeps its own header.
			if _, err := disk.SizeLUKS(ctx, old); err != nil {
				return false, nil
			}
		}
		return true, os.Truncate(old, want.VirtualSize)
	}
	if _, _, err := disk.Inspect(old); err != nil {
		return false, err
	}
	have, err := disk.Stat(ctx, old, format)
	if err != nil || have.Corrupt || have.Backing != want.Backing || have.BackingFormat != want.BackingFormat || have.VirtualSize > want.VirtualSize {
		return false, err
	}
	if err := disk.Check(ctx, old); err != nil || have.VirtualSize == want.VirtualSize {
		return err == nil, err
	}
	return true, disk.Resize(ctx, old, format, want.VirtualSize)
}
