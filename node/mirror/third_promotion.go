package mirror

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// Thirds knows the third copies that this node has written; see cluster.ThirdCopy.
type Thirds interface {
	// Unsettled returns the regions in which an instance that has just failed over to this node may differ
	// from its former third copy. The error is virt.ErrNotFound if they are not known.
	Unsettled(in *cluster.Instance) (map[virt.DiskID][]virt.Extent, error)
}

// promoteThird replaces a replica that does not respond by its third copy, so that the guest continues
// with a current replica. The hypervisor sends its unanswered writes again to the next link.
func (c *replicaLink) promoteThird(ctx context.Context) bool {
	view, in := c.latest()
	if !view.MayPromoteThird(in) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	// The third copy's node refuses this node as long as it is that. Its refusal shows that it works.
	conn, err := c.sender.Peers.Replica(ctx, in.Third.Node, peer.Copy{Instance: in.ID, Epoch: in.Third.Epoch, Disk: string(c.streams[0].disk)})
	if err == nil {
		conn.Close()
	} else if cluster.CodeOf(err) == cluster.Stale {
		err = loop.Propose(ctx, c.sender.Cluster, &cluster.PromoteThird{ID: in.ID, Replica: in.Replica.Epoch, Third: in.Third.Epoch, Note: string(notResponding)})
	}
	if err != nil {
		c.log.Info("failed to replace the replica by the third copy, the guest continues without both", "err", err)
		return false
	}
	c.log.Info("the third copy has replaced the replica", "node", in.Third.Node)
	return true
}
