package libvirt

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.MirrorJoiner = (*Driver)(nil)

// MirrorUnwritten implements virt.MirrorJoiner. The pause completes the guest's requests, so QEMU has counted them all.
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
		all, err := d.blockStats(ctx, dom)
		s, there := all[disk]
		if err != nil || !there || s.Writes+s.Discards+s.FailedWrites+s.FailedDiscards > 0 {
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
