package libvirt

import (
	"context"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.MirrorJoiner = (*Driver)(nil)

// pluggedMemory is how long a disk that a guest has got can still join its replica without a copy.
const pluggedMemory = 10 * time.Minute

// contentOf leaves out the time that libvirt changes when it gives the file to QEMU.
func contentOf(mark virt.DiskMark) string {
	return fmt.Sprint(mark.File, mark.Size, mark.Written.UnixNano())
}

// notePlugged remembers the file of a disk that a running guest is about to get. Its modification time also shows
// discards, which QEMU does not count for virtio-blk.
func (d *Driver) notePlugged(ctx context.Context, id cluster.InstanceID, disk virt.Disk) {
	key := mirroredDisk{id, disk.ID}
	d.plugged.Delete(key)
	_ = abandon.On(ctx, func() error { // Without a mark, the disk is copied.
		mark, err := markOf(disk.Path)
		if content := contentOf(mark); err == nil && ctx.Err() == nil {
			d.plugged.Store(key, content)
			time.AfterFunc(pluggedMemory, func() { d.plugged.CompareAndDelete(key, content) })
		}
		return err
	})
}

// MirrorUnwritten implements virt.MirrorJoiner. The pause completes the guest's requests.
func (d *Driver) MirrorUnwritten(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, socket string) (started bool, err error) {
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return false, err
	}
	allow, err := d.excludeBackups(ctx, id, fmt.Sprintf("disk %s was added to the server's replica", disk), disk)
	if err != nil {
		return false, err
	}
	defer allow()
	err = d.whilePaused(ctx, id, dom, func() error {
		view, err := d.look(ctx, dom, 0)
		if err != nil {
			return err
		}
		file, _ := view.disk(disk)
		now, err := markOf(file.Source.File)
		if then, known := d.plugged.LoadAndDelete(mirroredDisk{id, disk}); err != nil || !known || then != any(contentOf(now)) {
			return err
		}
		devices, err := d.blockDevices(ctx, dom)
		if err != nil {
			return err
		}
		started = true
		return d.beginMirror(ctx, dom, mirroring{disk: disk, device: devices[disk], socket: socket, sync: syncNothing})
	})
	if err != nil {
		return false, fmt.Errorf("mirror disk %s of %s: %w", disk, id, err)
	}
	return started, nil
}
