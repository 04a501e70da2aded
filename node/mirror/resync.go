package mirror

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// preparingPeers is an optional interface of Peers. See peer.ReplicaPreparer.
type preparingPeers interface {
	PrepareReplica(ctx context.Context, node cluster.NodeID, c peer.Copy, unmirrored []peer.Extent) (reused bool, err error)
}

var _ preparingPeers = (*peer.Client)(nil)

// prepare has the replica's node create the disks, from old copies where it has some. It reports
// false if the cluster or the hypervisor cannot do that. The first connection then creates them.
func (c *replicaLink) prepare(ctx context.Context, streams []*diskStream) (bool, error) {
	driver, peers := c.sender.can.resyncer, c.sender.can.preparer
	if driver == nil || peers == nil {
		return false, nil
	}
	for _, l := range streams {
		if l.prepared { // A second time would discard the old copy.
			continue
		}
		if l.unmirrored == nil {
			ranges, err := driver.Unmirrored(ctx, c.in.ID, l.disk)
			if err != nil {
				return false, err
			}
			l.unmirrored = convertExtents[peer.Extent](ranges)
		}
		bounded, cancel := context.WithTimeout(ctx, beginWithin)
		reused, err := peers.PrepareReplica(bounded, c.in.Replica.Node, l.name(), l.unmirrored)
		cancel()
		if err != nil {
			return false, err
		}
		l.prepared, l.unmirrored = true, nil
		// A first copy is compared too, so that the guest's writes can overtake it.
		l.compares.Store(true)
		if reused {
			l.log.Info("building replica from an old copy, sending only the blocks that differ")
		}
	}
	return true, nil
}

// comparing wraps a connection to a disk that is being built, so that it skips the
// blocks that the replica has. If that fails, all blocks are sent.
func (l *diskStream) comparing(ctx context.Context, far net.Conn) net.Conn {
	if l.sender.can.resyncer == nil || !l.compares.Load() {
		return far
	}
	bounded, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	differences, err := dialDifferences(bounded, l.sender.Peers, l.in.Replica.Node, l.name(), lanes(l.sender.Cluster))
	if err != nil {
		l.log.Warn("failed to compare disk with its replica, sending all blocks", "err", err)
		return far
	}
	return l.sender.can.resyncer.SendDifferences(far, differences, l.compares.Load)
}
