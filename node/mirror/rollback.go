package mirror

import (
	"context"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// This file takes over a replica that a rollback has written or a stopped guest has swapped with; see cluster.Replica.Restored.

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
	if in, ok := view.Instance(c.in.ID); ok && in.Replica != nil && c.isOf(in.Replica) && in.Replica.Restored {
		return in.Replica
	}
	return nil
}

// recordRestored turns what the state says of the disks of a stopped server into the record of a clean stop.
func (c *replicaLink) recordRestored(ctx context.Context) {
	view, in := c.latest()
	if !in.Replica.Restored || !in.DisksAtRest() || !view.AllKnow(cluster.CommandSet20) || !c.isBuilt(ctx, in) {
		return
	}
	if c.markRestored(ctx, view); c.left != "" {
		c.recordStop()
		_ = c.reportRepair(ctx, cluster.RepairStopped) // The next look repeats it.
	}
}

// isBuilt reports whether the domain names the instance's present disks.
func (c *replicaLink) isBuilt(ctx context.Context, in *cluster.Instance) bool {
	driver, able := c.sender.Driver.(virt.Driver)
	if !able {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all, _ := driver.Domains(ctx) // The next look asks again.
	return slices.ContainsFunc(all, func(d virt.Domain) bool {
		return d.ID == in.ID && d.Stamp.Epoch == in.Epoch && d.Stamp.Generation == in.Generation
	})
}

// markRestored takes the fingerprint of the disks before the first start after a rollback, unless
// one of them has been written since the server switched to them.
func (c *replicaLink) markRestored(ctx context.Context, view *cluster.View) {
	r := c.stillRestored(view)
	if r == nil || c.build.equal { // Both sides have grown since.
		return
	}
	c.left = ""
	marks, err := c.attachedMarks(ctx)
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
