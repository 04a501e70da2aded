package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbdstream"
	"github.com/kilonova/kilonova/virt/oldcopies"
	"github.com/kilonova/kilonova/virt/resync"
)

var _ virt.Resyncer = (*Driver)(nil)

// KeepOldDisks implements virt.Resyncer.
func (d *Driver) KeepOldDisks(_ context.Context, id cluster.InstanceID, through, keep uint64) error {
	if h, _ := d.Look(id); h.Defined {
		return nil
	}
	epochs, err := d.OwnDisks(id)
	for _, epoch := range slices.Sorted(maps.Keys(epochs)) {
		for _, which := range epochs[epoch] {
			if epoch <= through && epoch != keep && which != virt.DiskRescue {
				path, _, fileErr := d.OwnDiskFile(id, epoch, which)
				err = errors.Join(err, fileErr, d.KeepOldVolume(id, which, path))
			}
		}
	}
	return err
}

// KeepOldVolume implements virt.Resyncer.
func (d *Driver) KeepOldVolume(id cluster.InstanceID, volume virt.DiskID, path string) error {
	return oldcopies.In(d.dir).Keep(id, volume, path)
}

// OldCopies implements virt.Resyncer.
func (d *Driver) OldCopies() (map[cluster.InstanceID][]virt.DiskID, error) {
	return oldcopies.In(d.dir).List()
}

// DropOldCopy implements virt.Resyncer.
func (d *Driver) DropOldCopy(id cluster.InstanceID, disk virt.DiskID) error {
	return oldcopies.In(d.dir).Drop(id, disk)
}

// Unmirrored implements virt.Resyncer. A simulated mirror leaves nothing to a base image.
func (d *Driver) Unmirrored(context.Context, cluster.InstanceID, virt.DiskID) ([]virt.Extent, error) {
	return nil, nil
}

// ReuseOldCopy implements virt.Resyncer.
func (d *Driver) ReuseOldCopy(ctx context.Context, id cluster.InstanceID, one virt.ReplicaDisk, _ []virt.Extent) (bool, error) {
	return act(ctx, d, OpMakeReplica, func() (bool, error) {
		empty, err := d.replicaFile(id, one)
		if err != nil {
			return false, fmt.Errorf("reuse the old copy of disk %s of %s: %w", one.ID, id, err)
		}
		reused, err := oldcopies.In(d.dir).Reuse(id, one.ID, empty, func(old string) (bool, error) {
			want, err := os.Stat(empty)
			if err != nil {
				return false, err
			}
			return true, os.Truncate(old, want.Size())
		})
		if reused && one.Path == "" {
			err = errors.Join(err, d.refresh(id, one.Epoch))
		}
		return reused, err
	})
}

// ServeDifferences implements virt.Resyncer.
func (d *Driver) ServeDifferences(ctx context.Context, replica net.Conn) (net.Conn, error) {
	c, ok := replica.(replicaConn)
	if !ok {
		return nil, errors.New("compare a replica: the stream is not one of this driver")
	}
	return act(ctx, d, OpServeReplica, func() (net.Conn, error) {
		near, far := net.Pipe()
		d.held[far] = struct{}{}
		d.loop.Go(func() {
			defer d.release(far)
			defer context.AfterFunc(c.replica.ctx, func() { far.Close() })()
			_ = resync.ServeDifferences(far, c.replica) // The other end sees that the stream has ended.
		})
		return near, nil
	})
}

// SendDifferences implements virt.Resyncer.
func (d *Driver) SendDifferences(replica, differences net.Conn, wanted func() bool) net.Conn {
	return nbdstream.Comparing(replica, differences, wanted, false)
}
