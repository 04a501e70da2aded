package apiaddr

import (
	"context"
	"net/netip"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Candidates try one after the other, so that a large cluster does not propose all at once.
const (
	turnLength = 250 * time.Millisecond
	maxTurns   = 8
)

// candidacy is what a node remembers about its attempts to take the address.
type candidacy struct {
	epoch     uint64        // of the holder that it wants to replace
	since     time.Duration // when it first wanted to; 0: it does not
	notBefore time.Duration // after a failure
	obstacle  string        // why this host cannot hold the address, as logged last
}

// campaign takes the address if it needs another holder and this node's turn has come. It returns
// the time until the next pass.
func (l *Loop) campaign(ctx context.Context, view *cluster.View, ip netip.Addr) time.Duration {
	c, h, silent := &l.candidate, view.APIHolder(), l.cfg.Silent()
	reason := reasonToTake(view, l.cfg.Node, silent)
	if reason == "" {
		c.since = 0
		return renewEvery
	}
	if c.since == 0 || c.epoch != h.Epoch {
		c.since, c.epoch = l.cfg.Clock(), h.Epoch
	}
	if left := c.since + turnOf(view, l.cfg.Node, silent) - l.cfg.Clock(); left > 0 {
		return min(left, renewEvery)
	}
	if _, err := l.cfg.Find(ip); err != nil {
		if err.Error() != c.obstacle {
			c.obstacle = err.Error()
			l.cfg.Log.Warn("this node cannot hold the API address, leaving it to another node", "address", ip, "err", err)
		}
		return renewEvery
	}
	if reason == holderSilent && l.cfg.Answers(ctx, h.Node) {
		return renewEvery // this node's gossip is out of date
	}
	if l.take(ctx, h.Epoch); l.took {
		l.cfg.Log.Info("taking over the API address", "address", ip, "reason", reason)
	}
	return renewEvery
}

// The reasons to take the address.
const (
	noHolder       = "no live node holds it"
	holderSilent   = "its holder is silent"
	holderCutOff   = "the management link of its holder is down"
	holderDraining = "its holder is draining"
)

// reasonToTake returns why the node self should take the address from another, or "".
func reasonToTake(view *cluster.View, self cluster.NodeID, silent map[cluster.NodeID]bool) string {
	holder := view.APIHolder().Node
	switch {
	case !view.MayHoldAPIAddress(holder):
		return noHolder
	case silent[holder]:
		return holderSilent
	case view.LinksOf(self).Management.Down:
	case view.LinksOf(holder).Management.Down:
		return holderCutOff
	case isDraining(view, holder) && !isDraining(view, self):
		return holderDraining
	}
	return ""
}

func isDraining(view *cluster.View, id cluster.NodeID) bool {
	n, ok := view.Node(id)
	return ok && n.Service.Draining
}

// turnOf returns how long a node lets better candidates go first. Draining nodes are last.
func turnOf(view *cluster.View, self cluster.NodeID, silent map[cluster.NodeID]bool) time.Duration {
	if isDraining(view, self) {
		return 2 * maxTurns * turnLength
	}
	turn := 0
	for n := range view.Nodes() {
		if n.ID < self && !n.Service.Draining && !silent[n.ID] && view.MayHoldAPIAddress(n.ID) {
			turn++
		}
	}
	return time.Duration(min(turn, maxTurns)) * turnLength
}
