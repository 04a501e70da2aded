package mirror

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// This file copies the marked regions to a replica under a running guest; see cluster.ReplicaRepair.

// formerPeers is an optional interface of Peers. See peer.FormerPrimary.
type formerPeers interface {
	FormerWrites(ctx context.Context, node cluster.NodeID, c peer.Copy) ([]peer.Extent, error)
}

var (
	_ formerPeers        = (*peer.Client)(nil)
	_ peer.FormerPrimary = (*Receiver)(nil)
)

// pause is the worker's wait for a replica that is behind. It lasts while the guest is about to start,
// which needs the turn. It returns false if the replica has to be given up.
func (c *replicaLink) pause(ctx context.Context, wait time.Duration) bool {
	if c.sender.recorder() == nil {
		return backoff.Sleep(ctx, wait)
	}
	for {
		c.leave()
		on := backoff.Sleep(ctx, wait)
		c.turn <- struct{}{}
		if c.alone = false; !on || c.failed {
			return false
		}
		_, err := c.sender.states(ctx, c.in.ID)
		if _, in := c.latest(); !notRunning(err) || in.Wanted != cluster.WantOn {
			return true
		}
	}
}

// lostFormer reports whether the node that the guest has failed over from has stayed away for as
// long as a full copy to another node would take.
func (c *replicaLink) lostFormer(view *cluster.View) bool {
	r := c.now.Replica
	node, ok := view.Node(r.Node)
	if r.Repair.Former == 0 || !ok || !view.DeclaredDead(r.Node) {
		return false
	}
	return node.DeadForGood() || c.resyncTimeout() <= leastWaited && time.Since(c.lag.since) > time.Duration(r.RoomGiB())*copyPace
}

// repair sends the regions that the replica is owed, if any. The mirrors have been refused since the
// guest started. The error is NotFound if the replica has to be compared in full.
func (c *replicaLink) repair(ctx context.Context) error {
	if !c.now.Replica.Repair.Pending {
		return nil
	}
	began := time.Now()
	err := c.sendOwed(ctx)
	switch {
	case err == nil:
		c.log.Info("repaired the replica from the records of recent writes", "took", time.Since(began))
	case errors.Is(err, virt.ErrNotFound), cluster.CodeOf(err) == cluster.NotFound:
		c.log.Info("found no usable record of recent writes, the replica will be compared in full", "err", err)
		return cluster.Errorf(cluster.NotFound, "%v", err)
	case c.recording.failure != err.Error():
		c.recording.failure = err.Error()
		c.log.Info("failed to repair the replica, will retry", "err", err)
	}
	return err
}

func (c *replicaLink) sendOwed(ctx context.Context) error {
	if err := c.readRepair(ctx); err != nil {
		return err
	}
	driver, repair := c.sender.recorder(), c.now.Replica.Repair
	if driver == nil {
		return virt.ErrNotFound
	}
	if repair.Former != 0 {
		if err := c.mergeFormer(ctx, driver); err != nil {
			return err
		}
	}
	if err := c.oweRecent(ctx); err != nil {
		return err
	}
	if err := c.readOwed(ctx, driver); err != nil {
		return err
	}
	for _, l := range c.streams {
		err := l.withComparison(ctx, func(replica, differences net.Conn) error {
			return driver.SendOwed(ctx, pairOf(c.in), l.disk, replica, differences)
		})
		if err != nil {
			return err
		}
	}
	return c.reportRepair(ctx, cluster.RepairDone)
}

// readOwed proves, once in a round, that a repair can be finished before it overwrites any of the replica.
func (c *replicaLink) readOwed(ctx context.Context, driver virt.WriteRecorder) error {
	if c.recording.readBefore > c.now.Replica.Round {
		return nil
	}
	for _, l := range c.streams {
		if err := driver.ReadOwed(ctx, pairOf(c.in), l.disk); err != nil {
			return err
		}
	}
	c.recording.readBefore = c.now.Replica.Round + 1
	return nil
}

// mergeFormer adds the records of the former primary to this node's, before a write outdates them.
func (c *replicaLink) mergeFormer(ctx context.Context, driver virt.WriteRecorder) error {
	if c.sender.can.former == nil {
		return virt.ErrNotFound
	}
	view, _ := c.sender.Cluster.Latest()
	if _, pending := view.Tombstone(c.in.Replica.Node, c.in.ID); pending || view.DeclaredDead(c.in.Replica.Node) {
		return errors.New("the former primary is not back yet")
	}
	for _, l := range c.streams {
		bounded, cancel := context.WithTimeout(ctx, dialTimeout+time.Duration(c.in.Replica.DiskGiB)*scanPerGiB) // It checks the disk.
		theirs, err := c.sender.can.former.FormerWrites(bounded, c.in.Replica.Node, l.name())
		if cancel(); err != nil {
			return err
		}
		if err := driver.Owe(ctx, pairOf(c.in), l.disk, convertExtents[virt.Extent](theirs)); err != nil {
			return err
		}
	}
	c.lag.since = time.Now()
	return c.reportRepair(ctx, cluster.RepairMerged)
}

// FormerWrites implements peer.FormerPrimary.
func (r *Receiver) FormerWrites(ctx context.Context, c peer.Copy) ([]peer.Extent, error) {
	c.Anew = false
	view, in, err := r.allowed(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, pending := view.Tombstone(r.Node, in.ID); pending {
		return nil, cluster.Errorf(cluster.Unavailable, "The node is still removing the former guest.")
	}
	if r.can.recorder == nil {
		return nil, cluster.Errorf(cluster.NotFound, "The hypervisor of this node does not record writes.")
	}
	var ours []virt.Extent
	disk, err := r.disk(ctx, view, in, c)
	if err == nil {
		repair := in.Replica.Repair
		ours, err = r.can.recorder.FormerWrites(ctx, virt.CopyPair{Instance: in.ID, Epoch: repair.Former, Replica: cmp.Or(repair.FormerOrigin, in.DiskEpoch())}, disk)
	}
	if errors.Is(err, virt.ErrNotFound) {
		return nil, cluster.Errorf(cluster.NotFound, "The former primary has no usable record: %v", err)
	}
	if err != nil {
		return nil, r.refusal(c, err)
	}
	return convertExtents[peer.Extent](ours), nil
}
