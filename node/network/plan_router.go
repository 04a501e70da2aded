package network

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// routerPlan is a router on this host, with the ports that it has here on its external network.
type routerPlan struct {
	router        *spec.Router
	external      cluster.NetworkID
	externalPorts []spec.Port
}

// planRouter returns nil if the router is not on this host.
func (t *topology) planRouter(r *cluster.Router) *routerPlan {
	if !t.runsHere(r) {
		return nil
	}
	isGateway := r.Node == t.self.ID
	router := &spec.Router{
		ID: string(r.ID), Routes: routesOf(r.Routes), HasExternal: r.Gateway.Port != "", SNAT: r.Gateway.SNAT,
		Transit: spec.Transit{VNI: r.TransitVNI, Port: t.port, IsGateway: isGateway, Gateway: t.tunnelAddress(r.Node)},
	}
	for _, i := range r.Interfaces {
		port, ok := t.view.Port(i.Port)
		network, found := t.view.Network(i.Network)
		if !ok || !found {
			continue
		}
		private := network.Type == cluster.NetworkVXLAN
		if private {
			router.Transit.MTU = max(router.Transit.MTU, network.MTU)
		}
		switch {
		case private || isGateway && t.self.Reaches(network):
			router.Interfaces = append(router.Interfaces, t.planInterface(port, private))
		case !isGateway:
			for _, address := range prefixesOf(t.view, port) {
				router.Central = append(router.Central, address.Masked())
			}
		}
	}
	router.Transit.MTU = cmp.Or(router.Transit.MTU, ethernetMTU-spec.TunnelOverhead)
	plan := &routerPlan{router: router, external: r.Gateway.Network}
	if external, ok := t.view.Network(r.Gateway.Network); ok {
		t.addExternal(plan, r, external)
	}
	return plan
}

func (t *topology) planInterface(port *cluster.Port, private bool) spec.Interface {
	plan := spec.Interface{Port: string(port.ID), MAC: parseMAC(port.MAC), Addresses: prefixesOf(t.view, port)}
	if !private {
		return plan // the router is in one place there, so ARP and neighbour discovery work as usual
	}
	m := t.membersOf(port.Network)
	plan.Movable = slices.SortedFunc(maps.Keys(m.movable), netip.Addr.Compare)
	add := func(other *cluster.Port) {
		for _, a := range addressesOf(other) {
			if !m.movable[a] {
				plan.Neighbors = append(plan.Neighbors, spec.Neighbor{Address: a, MAC: parseMAC(other.MAC)})
			}
		}
	}
	for _, other := range m.ports {
		add(other)
	}
	for _, other := range t.interfacesOn(port.Network) {
		if other.ID != port.ID {
			add(other)
		}
	}
	slices.SortFunc(plan.Neighbors, func(a, b spec.Neighbor) int { return a.Address.Compare(b.Address) })
	return plan
}

// addExternal adds the gateway port and the floating IPs that this host holds.
func (t *topology) addExternal(plan *routerPlan, r *cluster.Router, external *cluster.Network) {
	router := plan.router
	router.External, router.ExternalNetwork = t.planSubnets(external.ID), string(external.ID)
	device := spec.Device{Namespace: spec.RouterPrefix + string(r.ID), Exclusive: external.Type != cluster.NetworkVXLAN}
	reachable := t.self.Reaches(external)
	if port, ok := t.view.Port(r.Gateway.Port); ok && router.Transit.IsGateway && reachable && !port.Down {
		router.Gateway = &spec.ExternalPort{Port: string(port.ID), MAC: parseMAC(port.MAC), Addresses: addressesOf(port)}
		plan.externalPorts = append(plan.externalPorts, t.devicePort(port, device))
	}
	for f := range t.view.FloatingIPsVia(r.ID) {
		fixed := parseAddress(f.FixedAddress)
		if fixed.IsValid() {
			router.Translated = append(router.Translated, fixed)
		}
		at := t.holder(f, r, external)
		port, ok := t.view.Port(f.Port)
		if !ok || !reachable || !at.includes(t.self.ID) {
			continue
		}
		router.FloatingIPs = append(router.FloatingIPs, spec.FloatingIP{
			Port: string(port.ID), MAC: parseMAC(port.MAC), Address: parseAddress(f.Address), Fixed: fixed,
			Forwardings: planForwardings(f),
		})
		planned := t.devicePort(port, device)
		planned.Standby = at.node != t.self.ID
		t.addQoS(&planned, port)
		plan.externalPorts = append(plan.externalPorts, planned)
	}
	for i := range plan.externalPorts {
		plan.externalPorts[i].ReachesHosts = t.opensHosts(r)
	}
	slices.SortFunc(router.Translated, netip.Addr.Compare)
}

// holder returns the node that answers for a floating IP. That is the node of its target, if the
// target's address cannot move and that node is on the external network. Otherwise it is the
// router's gateway node. That also takes over from a node whose link to the network is dead, unless
// its own is too.
func (t *topology) holder(f *cluster.FloatingIP, r *cluster.Router, external *cluster.Network) location {
	target, ok := t.view.Port(f.Target)
	if !ok || !t.isPrivate(target.Network) || external.Type == cluster.NetworkVXLAN {
		return location{node: r.Node}
	}
	m := t.membersOf(target.Network)
	at := m.at[target.ID]
	if at.node == "" || m.movable[parseAddress(f.FixedAddress)] {
		return location{node: r.Node}
	}
	gateway, ok := t.view.Node(r.Node)
	gatewayWorks := ok && gateway.Reaches(external) && !gateway.CutOffFrom(external.ID)
	orGateway := func(id cluster.NodeID) cluster.NodeID {
		if n, ok := t.view.Node(id); ok && n.Reaches(external) && !(gatewayWorks && n.CutOffFrom(external.ID)) {
			return id
		}
		return r.Node
	}
	if at.standby != "" {
		at.standby = orGateway(at.standby)
	}
	at.node = orGateway(at.node)
	return at
}

func planForwardings(f *cluster.FloatingIP) []spec.Forwarding {
	var plans []spec.Forwarding
	for _, each := range f.Forwardings {
		plans = append(plans, spec.Forwarding{
			UDP: each.Protocol == "udp", Fixed: parseAddress(each.FixedAddress),
			ExternalFirst: each.External.First, ExternalLast: each.External.Last,
			InternalFirst: each.Internal.First, InternalLast: each.Internal.Last,
		})
	}
	return plans
}
