package sim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// AttachDisk adds a volume.
func (d *Driver) AttachDisk(ctx context.Context, id cluster.InstanceID, disk virt.Disk) error {
	return d.change(ctx, OpAttachDisk, id, func(r *record, now time.Time) (bool, error) {
		if err := checkVolume(disk); err != nil {
			return false, err
		}
		if r.Storage.volume(disk.ID) >= 0 {
			return false, nil
		}
		r.Storage.Volumes = append(slices.Clone(r.Storage.Volumes), volumeOf(disk))
		r.say(now, "sim: disk %s attached", disk.ID)
		return true, nil
	})
}

// DetachDisk removes a volume. With Fault.Hold, the guest does not release it.
func (d *Driver) DetachDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	return d.letGo(ctx, OpDetachDisk, id, func(r *record, now time.Time) (bool, error) {
		if made(disk) {
			return false, fmt.Errorf("disk %s is a local disk of the guest, not a volume", disk)
		}
		i := r.Storage.volume(disk)
		if i < 0 {
			return false, nil
		}
		r.Storage.Volumes = slices.Delete(slices.Clone(r.Storage.Volumes), i, i+1)
		r.unmirror(disk)
		r.say(now, "sim: disk %s detached", disk)
		return true, nil
	})
}

// AttachNIC adds a NIC.
func (d *Driver) AttachNIC(ctx context.Context, id cluster.InstanceID, n virt.NIC) error {
	return d.change(ctx, OpAttachNIC, id, func(r *record, now time.Time) (bool, error) {
		if n.MAC == "" {
			return false, errors.New("the NIC has no MAC address")
		}
		if slices.ContainsFunc(r.NICs, func(o nic) bool { return o.MAC == n.MAC }) {
			return false, nil
		}
		r.NICs = append(slices.Clone(r.NICs), card(n))
		r.say(now, "sim: NIC %s attached", n.MAC)
		return true, nil
	})
}

// DetachNIC removes the NIC with that MAC.
func (d *Driver) DetachNIC(ctx context.Context, id cluster.InstanceID, mac string) error {
	return d.letGo(ctx, OpDetachNIC, id, func(r *record, now time.Time) (bool, error) {
		i := slices.IndexFunc(r.NICs, func(n nic) bool { return n.MAC == mac })
		if i < 0 {
			return false, nil
		}
		r.NICs = slices.Delete(slices.Clone(r.NICs), i, i+1)
		r.say(now, "sim: NIC %s detached", mac)
		return true, nil
	})
}

// letGo is change for what a running guest has to agree to.
func (d *Driver) letGo(ctx context.Context, op Op, id cluster.InstanceID, f func(*record, time.Time) (bool, error)) error {
	held := false
	err := d.change(ctx, op, id, func(r *record, now time.Time) (bool, error) {
		changed, err := f(r, now)
		if fault := d.faults[op]; err == nil && changed && fault != nil && fault.Hold && r.up() {
			held = true
			return false, nil
		}
		return changed, err
	})
	if err != nil || !held {
		return err
	}
	select {
	case <-ctx.Done():
		return fmt.Errorf("%s %s: the guest did not release the device: %w", op, id, virt.ErrUnsupported)
	case <-d.done:
		return fmt.Errorf("%s %s: the driver is closed: %w", op, id, virt.ErrUnavailable)
	}
}

// ResizeDisk grows a disk. The file of a raw volume grows with it, if it is there.
func (d *Driver) ResizeDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64) error {
	return d.change(ctx, OpResizeDisk, id, func(r *record, now time.Time) (bool, error) {
		if i := r.Storage.volume(disk); i >= 0 {
			if err := growVolume(ctx, r.Storage.Volumes[i], bytes); err != nil {
				return false, fmt.Errorf("disk %s: %w", disk, err)
			}
			r.unmirror(disk)
			d.diskChanged(id, disk, "resized")
			r.say(now, "sim: disk %s has %d bytes", disk, bytes)
			return r.up(), nil
		}
		f := r.Storage.own(disk)
		switch {
		case f == nil:
			return false, fmt.Errorf("disk %s: %w", disk, virt.ErrNotFound)
		case bytes < f.Bytes:
			return false, fmt.Errorf("disk %s: cannot shrink to %d bytes from %d: data would be lost", disk, bytes, f.Bytes)
		case bytes == f.Bytes:
			return false, nil
		}
		f.Bytes = bytes
		d.diskChanged(id, disk, "resized")
		r.unmirror(disk)
		r.say(now, "sim: disk %s has %d bytes", disk, bytes)
		return true, nil
	})
}

func growVolume(ctx context.Context, v volume, bytes int64) error {
	if !filepath.IsAbs(v.Path) {
		return nil // The backend extends an RBD image.
	}
	info, err := os.Stat(v.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist) || v.Format != formatRaw:
		return nil
	case err != nil:
		return err
	case v.Encrypted:
		if payload, err := disk.SizeLUKS(ctx, v.Path); err == nil {
			bytes += info.Size() - payload
		}
	}
	if bytes < info.Size() {
		return fmt.Errorf("cannot shrink the disk to %d bytes from %d: data would be lost", bytes, info.Size())
	}
	return os.Truncate(v.Path, bytes)
}
