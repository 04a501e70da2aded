package mirror

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/resync"
)

// optional has the optional operations of a driver and its peers. The embedded ones fail with
// virt.ErrUnsupported if the driver lacks them. The others are nil then, and replication takes another way.
type optional struct {
	virt.MirrorEnder
	virt.MirrorGrower
	virt.WriteTracker

	pacer     virt.MirrorPacer
	stopped   virt.StoppedSender
	resyncer  virt.Resyncer
	recorder  virt.WriteRecorder
	forwarder virt.ReplicaForwarder
	ahead     virt.AheadSender
	flushes   virt.FlushFollower
	preparer  preparingPeers
	former    formerPeers
	reclaimer virt.SpaceReclaimer
	jobs      virt.JobWatcher
	joiner    virt.MirrorJoiner
}

func resolve(driver virt.Mirrors, peers Peers) optional {
	return optional{
		as[virt.MirrorEnder](driver, unsupported{}), as[virt.MirrorGrower](driver, unsupported{}), as[virt.WriteTracker](driver, unsupported{}),
		as[virt.MirrorPacer](driver, nil), as[virt.StoppedSender](driver, nil), as[virt.Resyncer](driver, nil),
		as[virt.WriteRecorder](driver, nil), as[virt.ReplicaForwarder](driver, nil), as[virt.AheadSender](driver, nil),
		as[virt.FlushFollower](driver, nil), as[preparingPeers](peers, nil), as[formerPeers](peers, nil), as[virt.SpaceReclaimer](driver, nil),
		as[virt.JobWatcher](driver, nil), as[virt.MirrorJoiner](driver, nil),
	}
}

func as[T any](v any, otherwise T) T {
	if t, ok := v.(T); ok {
		return t
	}
	return otherwise
}

type unsupported struct{}

func (unsupported) EndDiskMirror(context.Context, cluster.InstanceID, virt.DiskID) error {
	return virt.ErrUnsupported
}

func (unsupported) GrowMirrored(context.Context, cluster.InstanceID, virt.DiskID, int64, string) error {
	return virt.ErrUnsupported
}

func (unsupported) GrowReplica(context.Context, cluster.InstanceID, virt.ReplicaDisk, int64) error {
	return virt.ErrUnsupported
}

func (unsupported) Refusers(context.Context, cluster.InstanceID, []virt.DiskID, virt.LUKSHeaders) (refusers, error) {
	return nil, virt.ErrUnsupported
}

func (unsupported) TrackWrites(context.Context, cluster.InstanceID, map[virt.DiskID]string) error {
	return virt.ErrUnsupported
}

// dialPair opens a stream to a copy, and one for its differences if the driver can use that.
func (o *optional) dialPair(ctx context.Context, peers Peers, node cluster.NodeID, c peer.Copy, lanes int) (p pair, err error) {
	if p.replica, err = peers.Replica(ctx, node, c); err != nil || o.resyncer == nil {
		return p, err
	}
	if p.differences, err = dialDifferences(ctx, peers, node, c, lanes); err != nil {
		p.replica.Close()
	}
	return p, err
}

// dialDifferences opens a bundle of streams for the differences of a copy that is open.
func dialDifferences(ctx context.Context, peers Peers, node cluster.NodeID, c peer.Copy, lanes int) (net.Conn, error) {
	c.Compare = true
	var all []net.Conn
	for range lanes {
		conn, err := peers.Replica(ctx, node, c)
		if err != nil && len(all) == 0 {
			return nil, err
		} else if err != nil {
			break
		}
		all = append(all, conn)
	}
	return resync.Bundle(all), nil
}

// lanes returns how many streams a copy may use. The replicas of the last release take only one.
func lanes(c Cluster) int {
	if view, _ := c.Latest(); view.AllKnow(cluster.CommandSet20) {
		return resync.Lanes
	}
	return 1
}

type pair struct{ replica, differences net.Conn }

func (p pair) close() {
	if p.replica.Close(); p.differences != nil {
		p.differences.Close()
	}
}

func convertExtents[To, From peer.Extent | virt.Extent](from []From) []To {
	to := make([]To, len(from))
	for i, e := range from {
		to[i] = To(e)
	}
	return to
}
