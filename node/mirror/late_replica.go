package mirror

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// refusers opens, for each disk, a stream that refuses the writes of a mirror that is just beginning.
type refusers = map[virt.DiskID]func(context.Context) (net.Conn, error)

// prepareStart is BeforeStart for disks that equal their replica. If the replica's node is away, the
// guest starts with mirrors whose writes are refused, and the replica catches up later. It returns
// no function if the replica has to be given up.
func (c *replicaLink) prepareStart(ctx context.Context, view *cluster.View) (func(context.Context) error, error) {
	node, ok := view.Node(c.now.Replica.Node)
	if !ok || node.Lost == nil {
		err := c.answers(ctx)
		if err == nil {
			return func(ctx context.Context) error { return c.start(ctx, nil) }, c.say(ctx, cluster.ReplicaBuilding, restarting)
		}
		c.log.Info("failed to reach replica, the guest starts without it", "err", err)
		if code := cluster.CodeOf(err); code == cluster.NotFound || code == cluster.Stale {
			return nil, nil
		}
	}
	if !ok || node.DeadForGood() {
		return nil, nil
	}
	alone := c.refusers(ctx)
	if alone == nil {
		return nil, nil
	}
	return func(ctx context.Context) error { return c.start(ctx, alone) }, c.say(ctx, cluster.ReplicaBuilding, startedAlone)
}

// refusers returns nil if the guest cannot start without its replica.
func (c *replicaLink) refusers(ctx context.Context) refusers {
	alone, err := c.sender.can.Refusers(ctx, c.in.ID, c.disks())
	if err != nil {
		c.log.Info("failed to track the guest's writes, its replica will be compared", "err", err)
		return nil
	}
	return alone
}

// startSockets returns the sockets for a guest that is about to start. Unless alone is nil, it answers them.
func (c *replicaLink) startSockets(alone refusers) map[virt.DiskID]string {
	c.sender.forgetStop(c.in.ID)
	c.alone = alone != nil
	sockets := map[virt.DiskID]string{}
	for _, l := range c.streams {
		if sockets[l.disk] = l.path; c.alone {
			l.refuse(true)
			l.mu.Lock()
			l.refuser = alone[l.disk]
			l.mu.Unlock()
		}
	}
	return sockets
}
