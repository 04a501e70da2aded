package mirror

import (
	"context"
	"io"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// This file has writes sent to the replica while the local disk is still writing them; see virt.AheadSender.

// adjustEvery is the least time between two decisions. A change makes the guest wait for its open requests.
const adjustEvery = 2 * time.Second

// sendAhead returns what carries a connection of the disk's mirror to the replica, or nil.
func (l *diskStream) sendAhead() func(replica, mirror io.Writer) virt.AheadStream {
	driver := l.sender.can.ahead
	if driver == nil {
		return nil
	}
	return func(replica, mirror io.Writer) virt.AheadStream {
		return driver.SendAhead(l.in.ID, l.disk, replica, mirror, l.isCurrent)
	}
}

// isCurrent reports whether the state has the replica as current. Otherwise the mirror may leave writes out.
func (c *replicaLink) isCurrent() bool {
	view, _ := c.sender.Cluster.Latest()
	in, ok := view.Instance(c.in.ID)
	return ok && in.Replica != nil && in.Replica.Epoch == c.in.Replica.Epoch && in.Replica.State == cluster.ReplicaCurrent
}

// adjustAhead is the worker's step for a replica that is current. It reports whether the replica has stopped
// answering meanwhile.
func (c *replicaLink) adjustAhead(ctx context.Context) (away bool) {
	if c.sender.can.ahead == nil || time.Since(c.adjusted) < adjustEvery || !c.mayDrain() {
		return false
	}
	c.adjusted = time.Now()
	ctx, cancel := c.whileAnswering(ctx)
	defer cancel()
	var err error
	if driver := c.sender.can.flushes; driver != nil {
		err = driver.SyncAtFlush(c.in.ID, c.flushedDisks())
	}
	if err == nil {
		err = c.sender.can.ahead.AdjustSendingAhead(ctx, c.in.ID, c.disks())
	}
	if err == nil || notRunning(err) {
		return false
	}
	c.adjusted = time.Now().Add(recordPause)
	c.log.Info("failed to begin or end sending writes ahead, will retry", "err", err)
	return c.anySilent()
}
