package network

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// topology answers where ports, networks and routers are in one view. It remembers its answers.
type topology struct {
	view      *cluster.View
	self      *cluster.Node
	handovers map[cluster.InstanceID]handover
	bridges   map[string]string // see Planner
	slow      set[string]       // see Planner
	port      spec.UDPPort
	hosts     cluster.HostAccess

	guests  map[cluster.NetworkID][]guestPort // on this host
	members map[cluster.NetworkID]*members
	sets    map[setKey]spec.AddressSet
	granted set[cluster.NetworkID] // have a port that may reach the hosts; nil: not known yet
}

// guestPort is a port and the instance that has it.
type guestPort struct {
	port     *cluster.Port
	instance *cluster.Instance
	parent   spec.Parent // of a subport
}

// location is where a port is. standby is the other end of a live migration.
type location struct {
	node, standby cluster.NodeID
}

func (l location) includes(node cluster.NodeID) bool { return l.node == node || l.standby == node }

// members are the ports of a private network that are in one place, unlike routers' interfaces.
type members struct {
	ports   []*cluster.Port
	at      map[cluster.PortID]location
	nodes   set[cluster.NodeID]
	movable set[netip.Addr] // the single addresses in address pairs
}

func (p *planner) newTopology(view *cluster.View) *topology {
	self := p.self
	t := &topology{
		view: view, self: &cluster.Node{ID: self}, handovers: p.handovers, bridges: p.bridges, slow: p.slow, port: p.port,
		guests: map[cluster.NetworkID][]guestPort{}, members: map[cluster.NetworkID]*members{},
		sets: map[setKey]spec.AddressSet{}, hosts: p.hosts,
	}
	if n, ok := view.Node(self); ok {
		own := *n
		own.Host.Network.Ready = true // it plans, so it is, whatever an earlier daemon has reported
		t.self = &own
	}
	add := func(in *cluster.Instance) {
		for _, id := range in.Ports {
			if port, ok := view.Port(id); ok && port.Device == string(in.ID) {
				t.guests[port.Network] = append(t.guests[port.Network], guestPort{port: port, instance: in})
				t.addSubports(port, in)
			}
		}
	}
	for in := range view.InstancesOn(self) {
		add(in)
	}
	for in := range view.UnderWay() {
		if in.LiveDestination() == self {
			add(in)
		}
	}
	return t
}

// addSubports adds the subports of a local guest's port, if that is attached to a switch.
func (t *topology) addSubports(parent *cluster.Port, in *cluster.Instance) {
	for _, sub := range t.view.Subports(parent.ID) {
		port, ok := t.view.Port(sub.Port)
		if ok && !parent.Binding.Direct {
			carrier := spec.Parent{Network: string(parent.Network), Port: string(parent.ID), VLAN: uint16(sub.VLAN)}
			t.guests[port.Network] = append(t.guests[port.Network], guestPort{port, in, carrier})
		}
	}
}

func (t *topology) isPrivate(id cluster.NetworkID) bool {
	n, ok := t.view.Network(id)
	return ok && n.Type == cluster.NetworkVXLAN
}

func (t *topology) locate(in *cluster.Instance) location {
	if h, ok := t.handovers[in.ID]; ok {
		return location{node: h.to, standby: in.Node}
	}
	return location{node: in.Node, standby: in.LiveDestination()}
}

// membersOf returns the members of a private network.
func (t *topology) membersOf(id cluster.NetworkID) *members {
	if m, ok := t.members[id]; ok {
		return m
	}
	m := &members{at: map[cluster.PortID]location{}, nodes: set[cluster.NodeID]{}, movable: set[netip.Addr]{}}
	t.members[id] = m
	for b := range t.view.LoadBalancersOn(id) {
		m.at[b.Port] = location{node: b.Node}
	}
	for r := range t.view.RoutersThrough(id) {
		if r.Down {
			continue
		}
		m.at[r.Gateway.Port] = location{node: r.Node}
		for f := range t.view.FloatingIPsVia(r.ID) {
			m.at[f.Port] = location{node: r.Node}
		}
	}
	for port := range t.view.PortsOf(id) {
		if in, ok := t.view.InstanceBehind(port); ok {
			m.at[port.ID] = t.locate(in)
		}
		for _, pair := range port.AddressPairs {
			if p, err := pair.Prefix(); err == nil && p.IsSingleIP() {
				m.movable[p.Addr()] = true
			}
		}
		if at := m.at[port.ID]; at.node != "" {
			m.ports = append(m.ports, port)
			m.nodes[at.node], m.nodes[at.standby] = true, true
		}
	}
	delete(m.nodes, "")
	return m
}

// hasMembersHere reports whether this host has a member of a private network. It does not look at
// the ports of other hosts, because most networks that change are not on this one.
func (t *topology) hasMembersHere(id cluster.NetworkID) bool {
	if len(t.guests[id]) > 0 {
		return true
	}
	for b := range t.view.LoadBalancersOn(id) {
		if b.Node == t.self.ID {
			return true
		}
	}
	for r := range t.view.RoutersThrough(id) {
		if r.Node == t.self.ID && !r.Down {
			return true
		}
	}
	return false
}

// runsHere reports whether this host has a router: its gateway node does, and so does every host
// with a member of one of its private networks.
func (t *topology) runsHere(r *cluster.Router) bool {
	if r.Down {
		return false
	}
	if r.Node == t.self.ID {
		return len(r.Interfaces) > 0 || r.Gateway.Port != ""
	}
	return slices.ContainsFunc(r.Interfaces, func(i cluster.RouterInterface) bool {
		return t.isPrivate(i.Network) && t.hasMembersHere(i.Network)
	})
}

// nodesOfRouter returns the nodes that have a router.
func (t *topology) nodesOfRouter(r *cluster.Router) set[cluster.NodeID] {
	if r.Down {
		return nil
	}
	nodes := set[cluster.NodeID]{r.Node: true}
	for _, i := range r.Interfaces {
		if t.isPrivate(i.Network) {
			maps.Copy(nodes, t.membersOf(i.Network).nodes)
		}
	}
	return nodes
}

// tunnelAddress returns the address at which a node takes VXLAN packets, or the invalid address.
func (t *topology) tunnelAddress(id cluster.NodeID) netip.Addr {
	n, ok := t.view.Node(id)
	if !ok {
		return netip.Addr{}
	}
	return parseAddress(n.TunnelAddress())
}

// otherHosts returns the sorted tunnel addresses of the nodes other than this one.
func (t *topology) otherHosts(nodes set[cluster.NodeID]) []netip.Addr {
	var hosts []netip.Addr
	for id := range nodes {
		if a := t.tunnelAddress(id); a.IsValid() && id != t.self.ID {
			hosts = append(hosts, a)
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return hosts
}
