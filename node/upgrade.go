package node

import (
	"context"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
)

// This file keeps a node from running beside a release that is older than cluster.MinCommandVersion.

const (
	maxContacts    = 16               // peers that a starting node asks which releases run
	olderNodesWait = time.Second      // for their answers
	floorWarnAfter = 10 * time.Second // nodes that were upgraded together have reported that by then
)

// checkUpgrade refuses to start this build where it would harm running guests or nodes. It runs before the node
// has touched its guests, disks or networks, so the former release can still be installed again.
func (n *node) checkUpgrade() error {
	return n.checkNoOlderNodeRuns()
}

// checkNoOlderNodeRuns asks gossip, because the records are also old when all nodes were stopped and upgraded
// together. A node that has just joined has no records yet.
func (n *node) checkNoOlderNodeRuns() error {
	if view := n.state.Local(); view.CountNodes() > 0 && len(view.NodesBelowFloor()) == 0 {
		return nil
	}
	n.contactAnyPeer()
	for _, m := range n.members.gossip.Members() {
		if m.ID != n.id.Node && m.Heard && m.State == gossip.Alive && m.Advert.Commands < cluster.MinCommandVersion {
			return fmt.Errorf("the node at %s runs kilonova %s, which is too old to run beside this release: upgrade one "+
				"release at a time, or stop the daemons of all older nodes first", m.Addr.Addr(), m.Advert.Version)
		}
	}
	return nil
}

// contactAnyPeer returns when one peer has told its list of members, none answers, or olderNodesWait is over.
// The attempts that are left end with the gossip at the latest.
func (n *node) contactAnyPeer() {
	peers := n.members.peers(n.id)()
	peers = peers[:min(len(peers), maxContacts)]
	results, timeout := make(chan error, len(peers)), time.After(olderNodesWait)
	for _, p := range peers {
		go func() { results <- n.members.gossip.Join(p) }()
	}
	for range peers {
		select {
		case err := <-results:
			if err == nil {
				return
			}
		case <-timeout:
			return
		}
	}
}

// awaitFloor waits until no node's record is below cluster.MinCommandVersion. It returns false if ctx ends first.
func (n *node) awaitFloor(ctx context.Context) bool {
	warn := time.After(floorWarnAfter)
	for {
		view, changed := n.state.raft.Latest()
		old := view.NodesBelowFloor()
		if len(old) == 0 {
			return true
		}
		select {
		case <-changed:
		case <-warn:
			n.cfg.Log.Warn("a node last ran a release that is too old, waiting until it is upgraded or removed",
				"node", old[0].Name, "version", old[0].Version)
		case <-ctx.Done():
			return false
		}
	}
}
