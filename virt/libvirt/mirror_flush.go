package libvirt

import (
	"context"
	"errors"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// A mirror does not pass the guest's flushes on, but the quorum below it does; see mirror_ahead.go.

var _ virt.FlushFollower = (*Driver)(nil)

// SyncAtFlush implements virt.FlushFollower.
func (d *Driver) SyncAtFlush(id cluster.InstanceID, disks map[virt.DiskID]bool) error {
	return d.records.SyncAtFlush(id, disks)
}

// SyncReplica implements virt.FlushFollower.
func (d *Driver) SyncReplica(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	return d.records.SyncReplica(ctx, id, disk)
}

// LostWrites implements virt.FlushFollower.
func (d *Driver) LostWrites(id cluster.InstanceID, disk virt.DiskID) bool {
	return d.records.LostWrites(id, disk)
}

// ForgetLostWrites implements virt.FlushFollower.
func (d *Driver) ForgetLostWrites(id cluster.InstanceID) error { return d.records.ForgetLostWrites(id) }

// OweRecent implements virt.FlushFollower. A mark is cleared only after a flush, so the records cover all that
// the replica has not synced. New filters also flush the disks, whose files a repair reads beside QEMU.
func (d *Driver) OweRecent(ctx context.Context, p virt.CopyPair, disks []virt.DiskID) error {
	return d.withMirrors(ctx, p.Instance, func(dom rpc.Domain) error {
		for _, disk := range disks {
			if _, _, err := d.domainRecord(ctx, p, disk); err != nil {
				return err
			}
		}
		_, err := d.renewFilters(ctx, dom, p, disks)
		if errors.Is(err, virt.ErrUnsupported) {
			return fmt.Errorf("%w: %w", virt.ErrNotFound, err)
		}
		return err
	})
}
