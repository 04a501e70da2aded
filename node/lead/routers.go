package lead

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// routersEvery is how often the leader checks the gateway nodes of all routers.
	routersEvery = 500 * time.Millisecond

	// uplinkMemory is how long the leader avoids a node after its last report of a dead uplink. A
	// node stops probing when its last router has left, so the end of a report proves nothing.
	uplinkMemory = 5 * time.Minute

	// tunnelSettleTime is how long one node's tunnels must be down, and another's up, before routers
	// move between them. When a switch reboots, its nodes report that one after the other.
	tunnelSettleTime = 20 * time.Second

	maxRouterMoves = 256 // in one command
)

// uplinkBackoff spaces the moves of one router away from dead uplinks. If the upstream router is
// down, every node finds its uplink dead, and further moves gain nothing.
var uplinkBackoff = backoff.Policy{Min: 10 * time.Second, Max: uplinkMemory}

// uplink is one node's connection to one external network.
type uplink struct {
	node    cluster.NodeID
	network cluster.NetworkID
}

// gatewayPlanner decides which routers need another gateway node. The zero value is ready to use.
type gatewayPlanner struct {
	checked time.Time
	dead    map[uplink]time.Time          // when each was last reported dead
	fled    map[cluster.RouterID]wait     // routers that recently left a dead uplink
	tunnels map[cluster.NodeID]tunnelLink // of the nodes whose tunnels have been down
}

// tunnelLink is the last change of the link of a node's tunnels.
type tunnelLink struct {
	down bool
	at   time.Time
}

func (t tunnelLink) settled(now time.Time) bool { return now.Sub(t.at) >= tunnelSettleTime }

// moveRouters gives other gateway nodes to routers that need one.
func (l *Leader) moveRouters(ctx context.Context, view *cluster.View) {
	now := time.Now()
	if now.Sub(l.gateways.checked) < routersEvery {
		return
	}
	l.gateways.checked = now
	moves := l.gateways.plan(view, now)
	if len(moves) == 0 {
		return
	}
	l.attempt(ctx, newTask("move routers to other gateway nodes"), func() error {
		if err := l.propose(ctx, &cluster.MoveRouters{Moves: moves}); err != nil {
			return err
		}
		for _, m := range moves {
			r, _ := view.Router(m.Router)
			to, _ := view.Node(m.To)
			reason := reasonToMove(view, r)
			if reason == deadUplink {
				delay := uplinkBackoff.Next(l.gateways.fled[r.ID].pause)
				l.gateways.fled[r.ID] = wait{pause: delay, until: now.Add(delay)}
			}
			l.Log.Info("moved router to another gateway node", "router", r.ID, "name", r.Name, "node", to.Name, "reason", reason)
		}
		return nil
	})
}

// The reasons to move a router.
const (
	unsuitableNode = "it had no suitable node"
	deadUplink     = "the uplink of its node is dead"
	deadTunnels    = "the link of its node's tunnels is down"
	drainingNode   = "its node is draining"
)

func reasonToMove(view *cluster.View, r *cluster.Router) string {
	n, ok := view.Node(r.Node)
	switch {
	case !ok || !view.SuitsRouter(r.Node, r):
		return unsuitableNode
	case slices.Contains(n.Host.Network.DeadUplinks, r.Gateway.Network):
		return deadUplink
	case tunnelsAreDown(view, n):
		return deadTunnels
	case n.Service.Draining:
		return drainingNode
	}
	return ""
}

// tunnelsAreDown reports whether a node is alive only on a link that its tunnels do not use.
func tunnelsAreDown(view *cluster.View, n *cluster.Node) bool {
	l := view.LinksOf(n.ID)
	return l.Management.Down && n.TunnelAddress() == n.Address || l.Data.Down && n.TunnelAddress() == l.DataAddress
}

// plan returns the moves that are due.
func (p *gatewayPlanner) plan(view *cluster.View, now time.Time) []cluster.RouterMove {
	p.observe(view, now)
	var moves []cluster.RouterMove
	planned := map[cluster.NodeID]int{}
	for r := range view.Routers() {
		if to := p.destination(view, r, planned, now); to != "" && len(moves) < maxRouterMoves {
			moves = append(moves, cluster.RouterMove{Router: r.ID, Epoch: r.Epoch, To: to})
			planned[to]++
		}
	}
	return moves
}

// observe updates what the planner remembers about dead uplinks and tunnels.
func (p *gatewayPlanner) observe(view *cluster.View, now time.Time) {
	if p.dead == nil {
		p.dead, p.fled = map[uplink]time.Time{}, map[cluster.RouterID]wait{}
		p.tunnels = map[cluster.NodeID]tunnelLink{}
	}
	maps.DeleteFunc(p.fled, func(_ cluster.RouterID, w wait) bool { return now.Sub(w.until) > 2*uplinkMemory })
	maps.DeleteFunc(p.dead, func(u uplink, reported time.Time) bool {
		for r := range view.RoutersAt(u.node) {
			if r.Gateway.Network == u.network {
				return true // the node is probing, so its present report is the truth
			}
		}
		return now.Sub(reported) > uplinkMemory
	})
	for n := range view.Nodes() {
		if down := tunnelsAreDown(view, n); down != p.tunnels[n.ID].down {
			p.tunnels[n.ID] = tunnelLink{down, now}
		}
		for _, network := range n.Host.Network.DeadUplinks {
			p.dead[uplink{n.ID, network}] = now
		}
	}
}

// destination returns the node that a router should move to, or "" if it stays.
func (p *gatewayPlanner) destination(view *cluster.View, r *cluster.Router, planned map[cluster.NodeID]int, now time.Time) cluster.NodeID {
	reason := reasonToMove(view, r)
	if reason == "" || reason == deadUplink && now.Before(p.fled[r.ID].until) || reason == deadTunnels && !p.tunnels[r.Node].settled(now) {
		return ""
	}
	var avoid []cluster.NodeID
	for n := range view.Nodes() {
		cutOff := p.tunnels[n.ID].down || !p.tunnels[n.ID].settled(now)
		if _, dead := p.dead[uplink{n.ID, r.Gateway.Network}]; dead || cutOff || reason == drainingNode && n.Service.Draining {
			avoid = append(avoid, n.ID)
		}
	}
	to := view.BestRouterNode(r, planned, avoid)
	if to == "" && reason == unsuitableNode {
		return view.BestRouterNode(r, planned, nil)
	}
	return to
}
