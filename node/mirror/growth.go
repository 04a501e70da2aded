package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// growingVolumes is an optional interface of Volumes.
type growingVolumes interface {
	// GrowCopy gives the file of a volume's copy at least the size that c records.
	GrowCopy(ctx context.Context, v *cluster.Volume, c cluster.ReplicaVolume) error
}

// GrowDisk calls resize, which must be idempotent, to extend a disk of an instance. If the state wants
// the replica to grow too, GrowDisk returns nil only after it has done that or made the replica stale.
// The replica cannot become current before the caller reports the new size.
func (k *Sender) GrowDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64, resize func() error) error {
	view, _ := k.Cluster.Latest()
	in, ok := view.Instance(id)
	if !ok || !k.counts(in) || growsTo(view, in, disk) == 0 {
		return resize()
	}
	if err := k.changeReplica(ctx, in, func(c *replicaLink) error { return c.grow(ctx, disk, bytes, resize) }); err != nil {
		return err
	}
	return resize()
}

// changeReplica calls change with the instance's link. It returns nil after a success, or once the replica is stale.
func (k *Sender) changeReplica(ctx context.Context, in *cluster.Instance, change func(*replicaLink) error) error {
	k.awaitArrival(ctx, in.ID)
	err := errors.New("the node has restarted")
	if c := k.awaitLink(ctx, in); c != nil && c.in.Replica.Epoch == in.Replica.Epoch {
		err = change(c)
	}
	if err != nil {
		if err := k.say(ctx, in, cluster.ReplicaStale, because("the replica could not be extended: %v", err)); err != nil {
			return fmt.Errorf("%w: %v", virt.ErrUnavailable, err)
		}
	}
	return nil
}

// growsTo returns the size in bytes that a disk is about to get on both sides, or 0.
func growsTo(view *cluster.View, in *cluster.Instance, disk virt.DiskID) int64 {
	if v, ok := view.Volume(cluster.VolumeID(disk)); ok && in.Replica.GrowsWith(v) {
		return v.SizeGiB << 30
	}
	if in.Replica.Growing {
		return reconcile.GrownBytes(in, disk)
	}
	return 0
}

// growing reports whether a mirror may be missing only because a disk is being extended or switched.
func (c *replicaLink) growing() bool {
	view, in := c.latest()
	return view.ReplicaAwaitsGrowth(in) || c.switches()
}

// grows reports whether the link's replica is building only because its disks are being extended.
func (c *replicaLink) grows(now *cluster.Instance) bool {
	r := now.Replica
	return r.Growing && !r.Behind && r.Epoch == c.in.Replica.Epoch
}

func (c *replicaLink) grow(ctx context.Context, disk virt.DiskID, bytes int64, resize func() error) error {
	if !c.take(ctx) {
		return errors.New("it is not in sync")
	}
	i := slices.Index(c.disks(), disk)
	if i < 0 {
		c.leave()
		return fmt.Errorf("it has no disk %s", disk)
	}
	l := c.streams[i]
	_, err := c.sender.states(ctx, c.in.ID)
	switch {
	case l.grown.Load() == bytes: // The report of the new size was lost.
		c.leave()
		return nil
	case notRunning(err):
		err = c.growStopped(ctx, resize)
		c.leave()
	default:
		c.leave()      // If the replica's node fails now, the worker has to release the guest.
		l.standBy(nil) // That connection may be to the old size.
		l.rests()
		bounded, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		err = c.sender.can.GrowMirrored(bounded, c.in.ID, disk, bytes, l.path)
	}
	if err == nil {
		l.grown.Store(bytes)
	}
	return err
}

// growStopped extends a disk that equals its replica. The replica's node extends its own when it is opened.
func (c *replicaLink) growStopped(ctx context.Context, resize func() error) error {
	view, in := c.latest()
	c.markRestored(ctx, view)
	if in.Replica.Behind || !c.untouched(ctx) {
		return errNotClean
	}
	c.left = ""
	if err := resize(); err != nil {
		return err
	}
	marks, err := c.marks(ctx)
	if err == nil {
		err = c.answers(ctx)
	}
	if err == nil {
		c.left, c.build.equal = fingerprint(marks), true
	}
	return err
}

// grow extends a disk of the replica before it is opened, if the state asks for that.
func (r *Receiver) grow(ctx context.Context, view *cluster.View, in *cluster.Instance, disk virt.ReplicaDisk) error {
	bytes := growsTo(view, in, disk.ID)
	if bytes == 0 {
		return nil
	}
	if disk.Path == "" {
		return r.can.GrowReplica(ctx, in.ID, disk, bytes)
	}
	v, isVolume := view.Volume(cluster.VolumeID(disk.ID))
	volumes, able := r.Volumes.(growingVolumes)
	if !able || !isVolume {
		return virt.ErrUnsupported
	}
	copied, _ := in.Replica.Copy(v.ID)
	return volumes.GrowCopy(ctx, v, copied)
}
