package network

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// planner derives what one host should have from successive views. Create it with newPlanner.
type planner struct {
	self cluster.NodeID

	// bridges are the configured provider bridges. The node's record lacks one while it is down, and
	// the guests' taps must outlast that.
	bridges map[string]string
	slow    set[string] // the physical networks whose bridge runs spanning tree

	planned bool
	index   uint64                    // of the last view
	nodes   map[cluster.NodeID]string // what plans use of each node; see describeNode
	members []netip.Addr              // the sorted tunnel addresses of the nodes that may send VXLAN; replaced, never changed
	failed  []cluster.NodeID          // the members that are admitted only as long as they have guests
	port    spec.UDPPort
	tunnels bool // the cluster has had a private network or a router

	hosts      cluster.HostAccess
	hostInputs string // what that depends on besides the nodes

	handovers map[cluster.InstanceID]handover
	touched   set[cluster.NetworkID] // to plan again, whatever the feeds say

	networks  map[cluster.NetworkID]*spec.Network
	groups    map[cluster.NetworkID]set[cluster.SecurityGroupID] // that the networks' rules depend on
	routers   map[cluster.RouterID]*routerPlan
	claims    map[cluster.RouterID][]prefixClaim     // of the routers on all hosts
	routing   map[cluster.RouterID]cluster.ProjectID // the routers with unchangedRoutes
	pools     map[cluster.SubnetPoolID]bool          // whether the claims from each pool are pooled
	balancers map[cluster.NetworkID]map[string]*spec.Balancer
}

type set[K comparable] map[K]bool

// newPlanner returns a Planner for a node.
func newPlanner(self cluster.NodeID) *planner {
	return &planner{
		self: self, nodes: map[cluster.NodeID]string{}, handovers: map[cluster.InstanceID]handover{},
		touched: set[cluster.NetworkID]{}, networks: map[cluster.NetworkID]*spec.Network{},
		groups: map[cluster.NetworkID]set[cluster.SecurityGroupID]{}, routers: map[cluster.RouterID]*routerPlan{},
		balancers: map[cluster.NetworkID]map[string]*spec.Balancer{}, claims: map[cluster.RouterID][]prefixClaim{},
		pools: map[cluster.SubnetPoolID]bool{}, routing: map[cluster.RouterID]cluster.ProjectID{},
	}
}

// setSpanningTree tells the planner on which physical networks a new link is slow to forward.
func (p *planner) setSpanningTree(physical set[string]) {
	if !maps.Equal(p.slow, physical) {
		p.slow, p.planned = physical, false
	}
}

// Update plans for a view that is not older than the last one, and returns what differs from the
// last plan. The first call returns everything.
func (p *planner) Update(view *cluster.View) spec.Changes {
	networks, routers := p.changed(view)
	p.planned, p.index = true, view.Index()
	changes := spec.Changes{}
	if len(networks) == 0 && len(routers) == 0 {
		return changes
	}
	p.forgetHandovers(view)
	t := p.newTopology(view)
	for id := range routers {
		if r, ok := view.Router(id); ok && t.isPrivate(r.Gateway.Network) {
			networks[r.Gateway.Network] = true // its ports there are on its gateway node
		}
	}
	for id := range networks {
		for r := range view.RoutersOn(id) {
			routers[r.ID] = true
		}
	}
	p.updateClaims(view, networks, routers)
	for id := range routers {
		p.updateRouter(t, id, networks, &changes)
	}
	for id := range networks {
		p.updateNetwork(t, id, &changes)
		p.updateBalancers(t, id, &changes)
	}
	return changes
}

// changed returns the networks and routers that may differ from the last view.
func (p *planner) changed(view *cluster.View) (set[cluster.NetworkID], set[cluster.RouterID]) {
	networks, routers := p.touched, set[cluster.RouterID]{}
	p.touched = set[cluster.NetworkID]{}
	networkIDs, networksKnown := view.NetworksChanged(p.index)
	routerIDs, routersKnown := view.RoutersChanged(p.index)
	groupIDs, groupsKnown := view.SecurityGroupsChanged(p.index)
	oldPort := p.port
	p.port = spec.UDPPort(view.Settings().Tunnel.Port)
	if p.hostsChanged(view, p.nodesChanged(view)) || p.port != oldPort || p.poolsChanged(view) || !p.planned || !networksKnown || !routersKnown || !groupsKnown {
		for n := range view.Networks() {
			networks[n.ID] = true
		}
		for r := range view.Routers() {
			routers[r.ID] = true
		}
		for id := range p.claims {
			routers[id] = true
		}
		networkIDs, routerIDs, groupIDs = maps.Keys(p.networks), maps.Keys(p.routers), slices.Values([]cluster.SecurityGroupID{})
	}
	for id := range networkIDs {
		networks[id] = true
	}
	for id := range routerIDs {
		routers[id] = true
	}
	for group := range groupIDs {
		for id, needs := range p.groups {
			if needs[group] {
				networks[id] = true
			}
		}
	}
	return networks, routers
}

// nodesChanged reports whether a node came, went, or changed in a way that plans depend on.
func (p *planner) nodesChanged(view *cluster.View) bool {
	var ids []cluster.NodeID
	if recent, known := view.NodesChanged(p.index); known && p.planned {
		ids = slices.AppendSeq(slices.Clone(p.failed), recent)
	} else {
		ids = slices.Collect(maps.Keys(p.nodes))
		for n := range view.Nodes() {
			ids = append(ids, n.ID)
		}
	}
	changed := false
	for _, id := range ids {
		if n, ok := view.Node(id); !ok {
			changed = changed || p.nodes[id] != ""
			delete(p.nodes, id)
		} else if text := describeNode(view, n); text != p.nodes[id] {
			changed, p.nodes[id] = true, text
		}
	}
	if changed {
		p.members, p.failed = nil, nil
		for n := range view.Nodes() {
			if !maySendVXLAN(view, n) {
				continue
			}
			p.members = append(p.members, parseAddress(n.TunnelAddress()))
			if failedToStart(n) {
				p.failed = append(p.failed, n.ID)
			}
		}
		slices.SortFunc(p.members, netip.Addr.Compare)
	}
	return changed
}

func describeNode(view *cluster.View, n *cluster.Node) string {
	return fmt.Sprint(n.TunnelAddress(), n.Host.Network.Ready, n.Host.Network.MTU, n.Bridges, n.Host.Network.Unreachable,
		n.Address, n.Host.Network.Addresses, failedToStart(n), maySendVXLAN(view, n))
}

// updateRouter plans one router, and adds the networks that follow from it to networks.
func (p *planner) updateRouter(t *topology, id cluster.RouterID, networks set[cluster.NetworkID], changes *spec.Changes) {
	var plan *routerPlan
	if r, ok := t.view.Router(id); ok {
		p.tunnels = true
		if plan = t.planRouter(r); plan != nil && plan.router.Gateway != nil {
			plan.router.Foreign, plan.router.Routable = p.foreignPrefixes(r), p.routablePrefixes(t.view, r)
		}
		for _, i := range r.Interfaces {
			networks[i.Network] = true // the hosts of a router have all of its networks
		}
	}
	old := p.routers[id]
	if reflect.DeepEqual(old, plan) {
		return
	}
	// An external network can have the ports of hundreds of routers, so it is planned again only if
	// this router's ports there changed.
	if old == nil || plan == nil || old.external != plan.external || !reflect.DeepEqual(old.externalPorts, plan.externalPorts) {
		for _, each := range []*routerPlan{old, plan} {
			if each != nil && len(each.externalPorts) > 0 {
				networks[each.external] = true
			}
		}
	}
	if plan == nil {
		delete(p.routers, id)
		changes.SetRouter(string(id), nil)
		return
	}
	p.routers[id] = plan
	changes.SetRouter(string(id), plan.router)
}

func (p *planner) updateNetwork(t *topology, id cluster.NetworkID, changes *spec.Changes) {
	var plan *spec.Network
	groups := set[cluster.SecurityGroupID]{}
	if n, ok := t.view.Network(id); ok {
		p.tunnels = p.tunnels || n.Type == cluster.NetworkVXLAN
		ports := t.localPorts(n, groups)
		for r := range t.view.RoutersThrough(id) {
			if router := p.routers[r.ID]; router != nil {
				ports = append(ports, router.externalPorts...)
			}
		}
		slices.SortFunc(ports, func(a, b spec.Port) int { return strings.Compare(a.ID, b.ID) })
		plan = t.planNetwork(n, ports)
	}
	if !reflect.DeepEqual(p.networks[id], plan) {
		changes.SetNetwork(string(id), plan)
	}
	p.networks[id], p.groups[id] = plan, groups
	if plan == nil {
		delete(p.networks, id)
		delete(p.groups, id)
	}
}

func (p *planner) updateBalancers(t *topology, network cluster.NetworkID, changes *spec.Changes) {
	plans := map[string]*spec.Balancer{}
	for b := range t.view.LoadBalancersOn(network) {
		if b.Node != p.self || p.networks[network] == nil {
			continue
		}
		if plan := t.planBalancer(b); plan != nil {
			plans[plan.ID] = plan
		}
	}
	for id := range p.balancers[network] {
		if plans[id] == nil {
			changes.SetBalancer(id, nil)
		}
	}
	for id, plan := range plans {
		if !reflect.DeepEqual(p.balancers[network][id], plan) {
			changes.SetBalancer(id, plan)
		}
	}
	p.balancers[network] = plans
	if len(plans) == 0 {
		delete(p.balancers, network)
	}
}
