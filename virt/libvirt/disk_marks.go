package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var errFailed = errors.New("a disk had an I/O error when the guest last ran")

// Marks gives the marks of some of a domain's disks.
func (d *Driver) Marks(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID) (map[virt.DiskID]virt.DiskMark, error) {
	marks, err := d.marks(ctx, id, disks)
	if err != nil {
		return nil, fmt.Errorf("inspect the disks of %s: %w", id, err)
	}
	return marks, nil
}

func (d *Driver) marks(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID) (map[virt.DiskID]virt.DiskMark, error) {
	dom, err := d.find(ctx, id)
	if err != nil {
		return nil, err
	}
	v, err := d.look(ctx, dom, rpc.DomainXMLInactive)
	if err != nil {
		return nil, err
	}
	on, err := d.active(ctx, dom)
	if err == nil && on && !d.cfg.mock() {
		err = d.noteFailed(ctx, id, dom)
	}
	if err != nil {
		return nil, err
	}
	if _, failed := d.crash.failed.Load(id); failed {
		return nil, errFailed
	}
	marks := map[virt.DiskID]virt.DiskMark{}
	for _, disk := range disks {
		one, ok := v.disk(disk)
		if !ok {
			return nil, fmt.Errorf("disk %s: %w", disk, virt.ErrNotFound)
		}
		if marks[disk], err = markOf(one.Source.File); err == nil && !on {
			err = syncMarked(one.Source.File)
		}
		if err != nil {
			return nil, fmt.Errorf("disk %s: %w", disk, err)
		}
	}
	return marks, nil
}

// noteFailed takes note of writes of a running guest that failed when no daemon was there to hear of it.
func (d *Driver) noteFailed(ctx context.Context, id cluster.InstanceID, dom rpc.Domain) error {
	failed, err := d.failedDisks(ctx, dom)
	if len(failed) > 0 {
		d.crash.failed.Store(id, true)
	}
	return err
}

// markOf gives the mark of a file. The number of a file that is gone is soon another's, so the time at which it was made is part of what it is.
// The device number is not, because it can change at a boot.
func markOf(path string) (virt.DiskMark, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &s); err != nil {
		return virt.DiskMark{}, err
	}
	at := func(t unix.StatxTimestamp) time.Time { return time.Unix(t.Sec, int64(t.Nsec)) }
	return virt.DiskMark{File: fmt.Sprintf("%d:%d.%d", s.Ino, s.Btime.Sec, s.Btime.Nsec), Size: int64(s.Size), Written: at(s.Mtime), Changed: at(s.Ctime),
		Linked: s.Nlink > 1}, nil
}

// syncMarked makes a file's data and timestamps durable, so that its mark holds after a power loss.
func syncMarked(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
