package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// This file lets a replica sync when the guest flushes, and repairs one that may have lost the writes in
// between; see virt.FlushFollower.

// lastSyncWithin is how long a worker that ends waits for the replica's sync.
const lastSyncWithin = 2 * time.Second

// syncsAtFlush reports whether the replica of this disk may wait for the guest's flush. Without a record of
// recent writes, each outage would cost a comparison of the whole disk.
func (l *diskStream) syncsAtFlush() bool {
	view, in := l.latest()
	pool := cluster.DefaultBackend()
	if volume, ok := in.Replica.Copy(cluster.VolumeID(l.disk)); ok {
		pool = volume.Backend()
	}
	return view.ReplicaSync(pool) == cluster.SyncAtFlush && l.sender.recorder() != nil && in.Replica.Repair.Recorded
}

// lostWrites reports whether a connection has ended before the replica had synced its writes. The guest's
// flushes then wait.
func (l *diskStream) lostWrites() bool {
	driver := l.sender.can.flushes
	return driver != nil && driver.LostWrites(l.in.ID, l.disk)
}

// syncReplica returns nil when the replica has synced every write. It syncs each further one until the next adjustAhead.
func (c *replicaLink) syncReplica(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, lastSyncWithin)
	defer cancel()
	for _, l := range c.streams {
		if driver := c.sender.can.flushes; driver != nil {
			err = errors.Join(err, driver.SyncReplica(ctx, c.in.ID, l.disk))
		}
	}
	return err
}

// oweLostWrites commits that the replica needs a repair if it may have lost writes, and then lets the guest's
// flushes pass. The replica is not current and has no connection. It returns false if that has to be given up.
func (c *replicaLink) oweLostWrites(ctx context.Context) bool {
	if !slices.ContainsFunc(c.streams, (*diskStream).lostWrites) {
		return true
	}
	c.log.Info("the replica may have lost writes that it had not synced, it will be repaired")
	c.recording.aged = false
	for {
		err := c.reportRepair(ctx, cluster.RepairBegun)
		if err == nil {
			err = c.sender.can.flushes.ForgetLostWrites(c.in.ID)
		}
		if err == nil || cluster.CodeOf(err) == cluster.Stale {
			return err == nil
		}
		c.log.Warn("failed to begin the repair of the replica, will retry", "err", err)
		if !backoff.Sleep(ctx, retryPause) {
			return false
		}
	}
}

// oweRecent makes sure that the owed regions include all writes from before the mirrors were refused. A guest
// that was started owing has made no such write.
func (c *replicaLink) oweRecent(ctx context.Context) error {
	driver := c.sender.can.flushes
	if driver == nil || c.recording.aged {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := driver.OweRecent(ctx, pairOf(c.in), c.disks())
	if c.recording.aged = err == nil; notRunning(err) { // Its next start owes all marked regions.
		return nil
	}
	return err
}

// releaseFlushes lets the flushes of a guest pass whose replica is stale.
func (k *Sender) releaseFlushes(id cluster.InstanceID) error {
	if k.can.flushes == nil {
		return nil
	}
	return k.can.flushes.ForgetLostWrites(id)
}

// flushedDisks returns the disks for virt.FlushFollower.SyncAtFlush.
func (c *replicaLink) flushedDisks() map[virt.DiskID]bool {
	disks := map[virt.DiskID]bool{}
	for _, l := range c.streams {
		disks[l.disk] = l.syncsAtFlush()
	}
	return disks
}
