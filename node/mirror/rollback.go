package mirror

import (
	"context"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

// This file takes over a replica that a rollback has written; see cluster.Replica.Restored.

// awaitFormerGuest returns true when the guest from before a rollback has ended, and the link can
// continue as after a clean stop. That guest's mirrors use the link's sockets. Its disks are
// discarded, and so are its writes: they must not reach the new replica.
func (c *replicaLink) awaitFormerGuest(ctx context.Context) bool {
	k := c.sender
	if view, err := k.Cluster.Read(ctx); err != nil || c.stillRestored(view) == nil { // Then the new guest may be running.
		backoff.Sleep(ctx, retryPause)
		return false
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	answering, stop := context.WithCancel(ctx)
	defer stop()
	for _, path := range k.everySocket(c.in) {
		wg.Go(func() { k.standIn(answering, c.in.ID, path) })
	}
	for pause := partEvery; ; pause = min(pause+partEvery, lookEvery) {
		view, _ := k.Cluster.Latest()
		_, err := c.sender.states(ctx, c.in.ID)
		if notRunning(err) {
			break
		}
		if _, removing := view.Tombstone(k.Node, c.in.ID); err == nil && !removing {
			c.giveUp(ctx, "the guest was started without its replica")
			return false
		}
		if !backoff.Sleep(ctx, pause) {
			return false
		}
	}
	c.markEqual(c.left)
	return true
}

// stillRestored returns the link's replica if no guest has been started with it.
func (c *replicaLink) stillRestored(view *cluster.View) *cluster.Replica {
	if in, ok := view.Instance(c.in.ID); ok && in.Replica != nil && in.Replica.Epoch == c.in.Replica.Epoch && in.Replica.Restored {
		return in.Replica
	}
	return nil
}

// markRestored takes the fingerprint of the disks before the first start after a rollback, unless
// one of them has been written since the server switched to them.
func (c *replicaLink) markRestored(ctx context.Context, view *cluster.View) {
	r := c.stillRestored(view)
	if r == nil {
		return
	}
	c.left = ""
	marks, err := c.marks(ctx)
	if err != nil {
		c.log.Info("failed to inspect disks after a rollback, the replica will be compared", "err", err)
		return
	}
	for _, m := range marks {
		if m.Written.After(r.Since.Std().Add(endsWithin)) {
			return
		}
	}
	c.files, c.left = marks, fingerprint(marks)
}
