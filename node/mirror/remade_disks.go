package mirror

import (
	"context"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// This file follows a resize that adds an ephemeral disk, or adds, replaces or removes the swap disk.
// The guest is off, and only these disks are sent. They hold nothing but an empty file system.

// remadeDisks lists those disks while the replica follows the resize.
func remadeDisks(in *cluster.Instance) []virt.DiskID {
	if !in.Replica.Growing {
		return nil
	}
	return reconcile.RemadeDisks(in)
}

// RemakeDisks gives the replica the disks that a resize has just created for a guest that is off. It
// returns nil only after it has done that or made the replica stale.
func (k *Sender) RemakeDisks(ctx context.Context, id cluster.InstanceID) error {
	view, _ := k.Cluster.Latest()
	in, ok := view.Instance(id)
	if !ok || !k.counts(in) || len(remadeDisks(in)) == 0 {
		return nil
	}
	return k.changeReplica(ctx, in, func(c *replicaLink) error { return c.remake(ctx, in) })
}

// followResize gives the link a stream for each disk that the guest has with its new flavor.
func (c *replicaLink) followResize(ctx context.Context, in *cluster.Instance) error {
	if slices.Equal(c.sockets(), c.sender.sockets(in)) {
		return nil
	}
	if !c.hasStopped(ctx) {
		return errNotClean
	}
	return c.renewStreams(ctx, in)
}

// hasStopped reports whether the guest is off after a farewell.
func (c *replicaLink) hasStopped(ctx context.Context) bool {
	_, err := c.sender.states(ctx, c.in.ID)
	return notRunning(err) && c.parts(ctx) && c.ended(ctx, err)
}

func (c *replicaLink) remake(ctx context.Context, in *cluster.Instance) error {
	if !c.takeFollowing(ctx, in) {
		return errors.New("it is not in sync")
	}
	defer c.leave()
	view, _ := c.latest()
	c.markRestored(ctx, view)
	if in.Replica.Behind || c.sender.can.stopped == nil || !slices.Equal(c.sockets(), c.sender.sockets(in)) || !c.hasStopped(ctx) {
		return errNotClean
	}
	left := c.left
	c.left, c.build.equal = "", false
	for _, l := range c.streams {
		if slices.Contains(remadeDisks(in), l.disk) {
			if err := l.recreateAndCopy(ctx); err != nil {
				return err
			}
		}
	}
	kept, keptErr := c.attachedMarks(ctx)
	all, err := c.marks(ctx)
	if err := errors.Join(keptErr, err, c.answers(ctx)); err != nil {
		return err
	}
	if left == "" || !includes(left, kept) {
		return errNotClean
	}
	c.left, c.build.equal = fingerprint(all), true
	return nil
}

// recreateAndCopy has the replica's node create the disk again, and copies the stopped guest's disk
// into it.
func (l *diskStream) recreateAndCopy(ctx context.Context) error {
	select {
	case l.turn <- struct{}{}: // Another connection would end this one.
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, beginWithin)
	defer cancel()
	from, err := l.sender.can.stopped.OpenStopped(ctx, l.in.ID, l.disk)
	if err != nil {
		return err
	}
	defer from.Close()
	conn, err := l.dial(ctx, true)
	if err != nil {
		return err
	}
	conn.Close()
	return l.send(ctx, from)
}

// dropSwap deletes the replica's swap disk if the new flavor has none.
func (r *Receiver) dropSwap(ctx context.Context, in *cluster.Instance) error {
	driver, able := r.Driver.(virt.DiskMover)
	if !able || !slices.Contains(remadeDisks(in), virt.DiskSwap) || slices.Contains(disksOf(in), virt.DiskSwap) {
		return nil
	}
	return driver.RemoveMovedDisk(ctx, in.ID, in.Replica.Epoch, virt.DiskSwap)
}
