package volumes

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// growAttached extends a volume of an instance on this node, together with its copy in the replica.
func (l *Loop) growAttached(ctx context.Context, b Backend, vol *cluster.Volume, id cluster.InstanceID) error {
	disk, bytes := virt.DiskID(vol.ID), vol.SizeGiB*bytesPerGiB
	tell := func() error {
		err := l.cfg.Driver.ResizeDisk(ctx, id, disk, bytes)
		if errors.Is(err, virt.ErrNotFound) || errors.Is(err, virt.ErrNotRunning) {
			return nil
		}
		return err
	}
	if err := b.GrowDevice(ctx, l.ownedRef(vol), bytes); err != nil {
		return err
	}
	if l.cfg.GrowReplicated == nil || vol.Backend().ClusterWide() || vol.Traits.Multiattach {
		return tell()
	}
	done := false
	return l.cfg.GrowReplicated(ctx, id, disk, bytes, func() error {
		if done { // The hypervisor would take the header of a stopped guest's encrypted volume for data.
			return nil
		}
		err := tell()
		if err == nil {
			err = b.Grow(ctx, l.ownedRef(vol), bytes)
		}
		done = err == nil
		return err
	})
}

// GrowCopy extends a replica's copy of a volume to the size that the replica records.
func (l *Loop) GrowCopy(ctx context.Context, vol *cluster.Volume, one cluster.ReplicaVolume) error {
	b, err := l.cfg.Backends.named(one.Backend().Name())
	if err != nil {
		return err
	}
	return b.Grow(ctx, refAt(vol, one.Place), one.SizeGiB*bytesPerGiB)
}
