package reconcile

import (
	"context"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// This file fits the disks that an instance keeps in a resize to its new flavor; see cluster.Instance.ChangesOwnDisks.

// resizedReplicas is an optional interface of Replicas that changes a replica's disks with the guest's.
type resizedReplicas interface {
	GrowDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64, resize func() error) error
	RemakeDisks(ctx context.Context, id cluster.InstanceID) error
}

// RemadeDisks lists the disks that a resize has yet to add, remove or replace with empty ones.
func RemadeDisks(in *cluster.Instance) (disks []virt.DiskID) {
	was, now := in.FormerLocalDisks(), in.Spec.LocalDisks(&in.Spec.Flavor)
	for i := len(was.EphemeralGiB); i < len(now.EphemeralGiB); i++ {
		disks = append(disks, virt.EphemeralDisk(i))
	}
	if was.SwapMiB != now.SwapMiB {
		disks = append(disks, virt.DiskSwap)
	}
	return disks
}

// GrownBytes returns the size to which a resize has yet to extend one of the instance's own disks, or 0.
func GrownBytes(in *cluster.Instance, disk virt.DiskID) int64 {
	if disk == virt.DiskRoot && in.GrowsRootDisk() {
		return in.Spec.Flavor.DiskGiB << 30
	}
	now := in.Spec.LocalDisks(&in.Spec.Flavor).EphemeralGiB
	for i, size := range in.FormerLocalDisks().EphemeralGiB {
		if disk == virt.EphemeralDisk(i) && i < len(now) && now[i] > size {
			return now[i] << 30
		}
	}
	return 0
}

// buildResized is Driver.Build for an instance whose disks have to change. The domain gets its stamp
// last, so that all of this is repeated after a crash.
func (j *job) buildResized(ctx context.Context, g virt.Guest) error {
	driver, stamp := j.loop.Driver, g.Stamp
	if slices.Contains(RemadeDisks(j.in), virt.DiskSwap) {
		remover, able := driver.(virt.DiskMover)
		if !able {
			return virt.ErrUnsupported
		}
		if err := remover.RemoveMovedDisk(ctx, j.id, g.DiskEpoch, virt.DiskSwap); err != nil {
			return err
		}
	}
	g.Stamp.Generation--
	if err := driver.Build(ctx, g); err != nil {
		return err
	}
	if r, able := j.loop.Replicas.(resizedReplicas); able {
		if err := r.RemakeDisks(ctx, j.id); err != nil {
			return err
		}
	}
	if err := j.growOwnDisks(ctx); err != nil {
		return err
	}
	return driver.Stamp(ctx, stamp)
}

// growOwnDisks extends the disks that a resize makes larger, whether the guest runs or not.
func (j *job) growOwnDisks(ctx context.Context) error {
	for _, d := range append(OwnDisks(j.in), virt.Disk{ID: virt.DiskRoot}) {
		bytes := GrownBytes(j.in, d.ID)
		if bytes == 0 {
			continue
		}
		resize := func() error { return j.loop.Driver.ResizeDisk(ctx, j.id, d.ID, bytes) }
		var err error
		if r, able := j.loop.Replicas.(resizedReplicas); able {
			err = r.GrowDisk(ctx, j.id, d.ID, bytes, resize)
		} else {
			err = resize()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
