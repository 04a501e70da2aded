package lead

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// Replicas, routers and load balancers are spread by their number. Each such move costs something, a
// new copy or the connections through it, so small differences are left alone.

// tally counts the objects of one kind on each node.
type tally map[cluster.NodeID]int

func (t tally) uneven(from, to cluster.NodeID) bool { return t[from]-t[to] >= max(2, t[from]/3) }

// afterMoves applies the planned moves of a kind to the counts, and returns the objects that move.
func (p *planner) afterMoves(kind string, counts tally) map[string]bool {
	moved := map[string]bool{}
	for _, m := range p.moves {
		if m.Kind == kind {
			counts[m.From]--
			counts[m.To]++
			moved[m.ID] = true
		}
	}
	return moved
}

// fullestFirst returns the hosts by their counts.
func (p *planner) fullestFirst(counts tally) []*plannedHost {
	return slices.SortedStableFunc(slices.Values(p.hosts), func(a, b *plannedHost) int { return cmp.Compare(counts[b.ID], counts[a.ID]) })
}

func (p *planner) addSpread(m cluster.RebalanceMove, counts tally, plural string) {
	from, _ := p.view.Node(m.From)
	to, _ := p.view.Node(m.To)
	m.Reason = fmt.Sprintf("%s has %d %s, and %s has %d.", from.Name, counts[m.From], plural, to.Name, counts[m.To])
	p.moves = append(p.moves, m)
}

func (p *planner) moveReplica() bool {
	counts, movable := tally{}, map[cluster.NodeID][]*cluster.Instance{}
	for in := range p.view.InstancesWithReplica() {
		if c := in.UsableThird(); c == nil || !c.Third.Replaces {
			counts[in.Replica.Node]++
		}
		if in.Third != nil {
			counts[in.Third.Node]++
		}
	}
	moved := p.afterMoves(cluster.MoveReplica, counts)
	for _, m := range p.moves {
		if in, ok := p.view.Instance(cluster.InstanceID(m.ID)); ok && m.Kind == cluster.MoveServer && in.Replica != nil && in.Replica.Node == m.To {
			counts[m.To]-- // They swap roles.
			counts[m.From]++
		}
	}
	for _, h := range p.hosts {
		for _, in := range h.guests {
			if r := in.CurrentReplica(); r != nil && in.Third == nil && !moved[string(in.ID)] && p.view.MayMoveReplica(in) {
				movable[r.Node] = append(movable[r.Node], in)
			}
		}
	}
	hosts := p.fullestFirst(counts)
	for _, from := range hosts {
		smallestFirst := movable[from.ID]
		slices.SortStableFunc(smallestFirst, func(a, b *cluster.Instance) int { return cmp.Compare(a.Replica.RoomGiB(), b.Replica.RoomGiB()) })
		for _, to := range slices.Backward(hosts) {
			if _, failed := p.failed[route{from.ID, to.ID}]; failed || !counts.uneven(from.ID, to.ID) {
				continue
			}
			if i := slices.IndexFunc(smallestFirst, func(in *cluster.Instance) bool { return p.claimReplica(in, to) }); i >= 0 {
				in := smallestFirst[i]
				p.addSpread(cluster.RebalanceMove{Kind: cluster.MoveReplica, ID: string(in.ID), Name: in.Spec.Name, From: from.ID, To: to.ID, CopiesDisk: true},
					counts, "replicas")
				return true
			}
		}
	}
	return false
}

// claimReplica takes the space for a replica on a node to which its instance could fail over.
func (p *planner) claimReplica(in *cluster.Instance, to *plannedHost) bool {
	if to.ID == in.Node || p.view.SharesZone(in, to.ID) && !p.view.SharesZone(in, in.Replica.Node) || p.tries >= maxTries {
		return false
	}
	p.tries++
	request := placement.ForReplica(p.view, in)
	if request.Host != "" || p.view.ReplicaStrays(in, to.ID) != "" { // Its group's replicas stay together.
		return false
	}
	request.Host = to.Name
	if _, ok := p.index.Choose(&request); !ok {
		return false
	}
	request.Resources = cluster.Resources{DiskGiB: request.Resources.DiskGiB}
	after := p.reserve.held[in.ID]
	after.copy = to.ID
	return p.keepsReserve(in, to.ID, &request, after)
}

// networkObject is a router or a load balancer.
type networkObject struct {
	id, name string
	networks []cluster.NetworkID
	avoid    []cluster.NodeID // the nodes that lack a program for it
}

func (p *planner) moveRouter() bool {
	on := map[cluster.NodeID][]networkObject{}
	for r := range p.view.Routers() {
		if r.Gateway.Network != "" { // Without a gateway, its node carries none of its traffic.
			on[r.Node] = append(on[r.Node], networkObject{id: string(r.ID), name: r.Name, networks: r.Networks()})
		}
	}
	return p.moveNetworkObject(cluster.MoveRouter, "routers", on)
}

func (p *planner) moveBalancer() bool {
	on := map[cluster.NodeID][]networkObject{}
	var withoutProxy []cluster.NodeID
	for n := range p.view.Nodes() {
		if !n.Host.Network.HAProxy {
			withoutProxy = append(withoutProxy, n.ID)
		}
	}
	for b := range p.view.LoadBalancers() {
		o := networkObject{id: string(b.ID), name: b.Name, networks: []cluster.NetworkID{b.Network}}
		if b.NeedsProxy() {
			o.avoid = withoutProxy
		}
		on[b.Node] = append(on[b.Node], o)
	}
	return p.moveNetworkObject(cluster.MoveLoadBalancer, "load balancers", on)
}

func (p *planner) moveNetworkObject(kind, plural string, on map[cluster.NodeID][]networkObject) bool {
	counts := tally{}
	for node, objects := range on {
		counts[node] = len(objects)
	}
	moved, hosts := p.afterMoves(kind, counts), p.fullestFirst(counts)
	for _, from := range hosts {
		if !counts.uneven(from.ID, hosts[len(hosts)-1].ID) {
			return false
		}
		var avoid []cluster.NodeID
		for n := range p.view.Nodes() {
			_, failed := p.failed[route{from.ID, n.ID}]
			if _, open := p.index.Room(n.ID); failed || !open {
				avoid = append(avoid, n.ID)
			}
		}
		for _, o := range on[from.ID] {
			if moved[o.id] || p.tries >= maxTries {
				continue
			}
			p.tries++
			if to := p.view.LeastLoadedNetworkNode(o.networks, func(id cluster.NodeID) int { return counts[id] }, slices.Concat(avoid, o.avoid)); to != "" && counts.uneven(from.ID, to) {
				p.addSpread(cluster.RebalanceMove{Kind: kind, ID: o.id, Name: cmp.Or(o.name, o.id), From: from.ID, To: to}, counts, plural)
				return true
			}
		}
	}
	return false
}
