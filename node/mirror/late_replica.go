package mirror

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// startedAlone is the note of a replica whose guest started after a clean stop without waiting for it.
const startedAlone = "the guest started while the replica's node was unreachable"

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
	tracker, able := c.sender.Driver.(virt.WriteTracker)
	if !ok || node.DeadForGood() || !able {
		return nil, nil
	}
	alone, err := tracker.Refusers(ctx, c.in.ID, c.disks())
	if err != nil {
		c.log.Info("failed to track the guest's writes, its replica will be compared", "err", err)
		return nil, nil
	}
	return func(ctx context.Context) error { return c.start(ctx, alone) }, c.say(ctx, cluster.ReplicaBuilding, startedAlone)
}

// refuseWith is refuse(true) with other streams than those of virt.Mirrors.Refuse.
func (l *diskStream) refuseWith(open func(context.Context) (net.Conn, error)) {
	l.refuse(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refuser = open
}
