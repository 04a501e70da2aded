package libvirt

import (
	"context"
	"fmt"
	"net"

	"github.com/kilonova/kilonova/internal/nbd"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/internal/resync"
	"github.com/kilonova/kilonova/virt/internal/writerecord"
)

// domainRecord is recordOf for a disk of a domain.
func (d *Driver) domainRecord(ctx context.Context, p virt.CopyPair, which virt.DiskID) (r *writerecord.Record, path string, err error) {
	if path, err = d.DiskFile(ctx, p.Instance, which); err == nil {
		r, err = d.recordOf(ctx, p, which, path)
	}
	return r, path, err
}

// RecentWrites implements virt.WriteRecorder.
func (d *Driver) RecentWrites(ctx context.Context, p virt.CopyPair, which virt.DiskID) ([]virt.Extent, error) {
	r, _, err := d.domainRecord(ctx, p, which)
	if err != nil {
		return nil, err
	}
	return r.Ranges(true), nil
}

// FormerWrites implements virt.WriteRecorder.
func (d *Driver) FormerWrites(ctx context.Context, p virt.CopyPair, former virt.ReplicaDisk) ([]virt.Extent, error) {
	path, err := d.replicaPath(ctx, p.Instance, former)
	if err != nil {
		return nil, err
	}
	r, err := d.recordOf(ctx, p, former.ID, path)
	if err != nil {
		return nil, err
	}
	if why, err := disk.FindDamage(ctx, path, disk.Format(formatOf(former.ID)), 0); err != nil {
		return nil, err
	} else if why != "" { // The record says nothing about what the crash did to qcow2's tables.
		return nil, fmt.Errorf("%w: disk %s is damaged: %s", virt.ErrNotFound, former.ID, why)
	}
	return r.Ranges(true), nil
}

// Owe implements virt.WriteRecorder.
func (d *Driver) Owe(ctx context.Context, p virt.CopyPair, which virt.DiskID, regions []virt.Extent) error {
	r, _, err := d.domainRecord(ctx, p, which)
	if err != nil {
		return err
	}
	return r.MarkOlder(regions)
}

// FetchRecent implements virt.WriteRecorder. The copies differ only in writes that the guest has not
// flushed, so the disk stays consistent if this is interrupted.
func (d *Driver) FetchRecent(ctx context.Context, p virt.CopyPair, which virt.DiskID, replica net.Conn) error {
	return d.withMarked(ctx, p, which, true, func(local localDisk, marked []virt.Extent) error {
		return resync.Fetch(ctx, local, marked, replica)
	})
}

// SendOwed implements virt.WriteRecorder. It reads the file beside the guest's QEMU. What the file
// says about a block that the guest has not written since its start is always right.
func (d *Driver) SendOwed(ctx context.Context, p virt.CopyPair, which virt.DiskID, replica, differences net.Conn) error {
	return d.withMarked(ctx, p, which, false, func(local localDisk, owed []virt.Extent) error {
		return resync.Send(ctx, local, owed, replica, differences)
	})
}

// ReadOwed implements virt.WriteRecorder.
func (d *Driver) ReadOwed(ctx context.Context, p virt.CopyPair, which virt.DiskID) error {
	return d.withMarked(ctx, p, which, false, func(local localDisk, owed []virt.Extent) error { return resync.Read(ctx, local, owed) })
}

// withMarked calls f with a disk and its owed regions, or, if the guest is off, with the writable disk
// and all marked regions.
func (d *Driver) withMarked(ctx context.Context, p virt.CopyPair, which virt.DiskID, off bool, f func(localDisk, []virt.Extent) error) error {
	r, path, err := d.domainRecord(ctx, p, which)
	if err != nil {
		return err
	}
	args := unlocked(which, path, d.store.cacheOf(path))
	if off {
		args = []string{"--cache=writeback", "--image-opts", "--", fmt.Sprintf("driver=%s,%s", formatOf(which), nbd.FileOptions(path))}
		if err := r.Cover(writerecord.CoverSpan); err != nil {
			return err
		}
	}
	local, err := d.openLocal(ctx, which, path, args)
	if err != nil {
		return err
	}
	defer local.Close()
	if local.Size() != r.Size() {
		return fmt.Errorf("%w: disk %s does not have the size that its record says", virt.ErrNotFound, which)
	}
	return f(local, r.Ranges(off))
}
