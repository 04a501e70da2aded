package network

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// ethernetMTU is the MTU of a network whose record names none.
const ethernetMTU = 1500

// planNetwork describes a network that has the given ports on this host. It returns nil if the host
// does not need the network or has no bridge for it.
func (t *topology) planNetwork(n *cluster.Network, ports []spec.Port) *spec.Network {
	plan := &spec.Network{ID: string(n.ID), MTU: cmp.Or(n.MTU, ethernetMTU), Ports: ports, Domain: n.Domain(), TunnelPort: t.port}
	if n.Type == cluster.NetworkVXLAN {
		plan.Uplink.VNI = n.Segment
	} else {
		plan.Uplink = spec.Uplink{Bridge: cmp.Or(t.self.Bridges[n.Physical], t.bridges[n.Physical]), VLAN: uint16(n.Segment)}
		plan.ForwardDNS = true
	}
	if len(ports) == 0 && !t.keeps(n) || plan.Uplink.VNI == 0 && plan.Uplink.Bridge == "" {
		return nil
	}
	plan.Subnets, plan.Unmanaged = t.planSubnets(n.ID), n.Unmanaged
	plan.Sets, plan.HostFilter = t.planSets(ports), t.planHostFilter(n)
	for r := range t.view.RoutersOn(n.ID) {
		plan.ForwardDNS = plan.ForwardDNS || r.Gateway.Port != "" && !r.Down
	}
	if n.Type == cluster.NetworkVXLAN {
		t.addRemotePorts(plan, n.ID)
	}
	return plan
}

// keeps reports whether this host has a provider network even without a port on it. The external
// networks of routers are probed from every host, also from one that has lost its addresses to a
// dead link. A flat network stays in a bridge on which a new port would wait for spanning tree.
func (t *topology) keeps(n *cluster.Network) bool {
	if n.Type == cluster.NetworkVXLAN || !t.self.Reaches(n) {
		return false
	}
	return isRouted(t.view, n) || n.Type == cluster.NetworkFlat && t.slow[n.Physical]
}

// isRouted reports whether a router has its gateway on a network.
func isRouted(view *cluster.View, n *cluster.Network) bool {
	for range view.RoutersThrough(n.ID) {
		return true
	}
	return false
}

// interfacesOn yields the ports that routers have on an internal network, unless the router is down.
func (t *topology) interfacesOn(id cluster.NetworkID) iter.Seq2[*cluster.Router, *cluster.Port] {
	return func(yield func(*cluster.Router, *cluster.Port) bool) {
		for r := range t.view.RoutersOn(id) {
			for _, i := range r.Interfaces {
				if port, ok := t.view.Port(i.Port); ok && i.Network == id && !r.Down && !yield(r, port) {
					return
				}
			}
		}
	}
}

func (t *topology) planSubnets(network cluster.NetworkID) []spec.Subnet {
	var subnets []spec.Subnet
	n, ok := t.view.Network(network)
	dhcp := ok && !slices.Contains(n.NoDHCP, t.self.ID)
	for s := range t.view.SubnetsOf(network) {
		plan := spec.Subnet{
			Prefix: parsePrefix(s.CIDR), Gateway: parseAddress(s.Gateway), DHCP: dhcp && s.DHCP, Routes: routesOf(s.Routes),
			AddressMode: spec.IPv6Mode(s.AddressMode), RAMode: spec.IPv6Mode(s.RAMode),
		}
		for _, server := range s.DNS {
			plan.DNS = append(plan.DNS, parseAddress(server))
		}
		for _, port := range t.interfacesOn(network) {
			if slices.Contains(port.FixedIPs, cluster.FixedIP{Subnet: s.ID, Address: s.Gateway}) {
				plan.RouterMAC = parseMAC(port.MAC)
			}
		}
		subnets = append(subnets, plan)
	}
	return subnets
}

// localPorts describes the ports that a network has on this host, except those that routers have on
// an external network. It adds the security groups that they depend on to groups.
func (t *topology) localPorts(n *cluster.Network, groups set[cluster.SecurityGroupID]) []spec.Port {
	var ports []spec.Port
	for _, g := range t.guests[n.ID] {
		if g.port.Binding.Direct {
			continue
		}
		ports = append(ports, t.planGuestPort(g))
		for _, id := range t.view.FirewallNeeds(g.port) {
			groups[id] = true
		}
	}
	private := n.Type == cluster.NetworkVXLAN
	for r, port := range t.interfacesOn(n.ID) {
		if r.Node == t.self.ID || private && t.runsHere(r) {
			device := spec.Device{Namespace: spec.RouterPrefix + string(r.ID), Distributed: private, Exclusive: !private}
			device.Foreign = r.Project != n.Project && !t.hasGatewayAddress(port)
			plan := t.devicePort(port, device)
			plan.ReachesHosts = plan.ReachesHosts || !private && t.opensHosts(r)
			ports = append(ports, plan)
		}
	}
	for b := range t.view.LoadBalancersOn(n.ID) {
		if port, ok := t.view.Port(b.Port); ok && b.Node == t.self.ID {
			plan := t.devicePort(port, spec.Device{Namespace: spec.BalancerPrefix + string(b.ID), Exclusive: !private})
			plan.Down = false // as in Octavia, the load balancer's own state counts and not its port's
			t.addQoS(&plan, port)
			ports = append(ports, plan)
		}
	}
	return ports
}

// hasGatewayAddress reports whether a port is the gateway of a subnet, which takes its owner's consent.
func (t *topology) hasGatewayAddress(port *cluster.Port) bool {
	return slices.ContainsFunc(port.FixedIPs, func(ip cluster.FixedIP) bool {
		subnet, ok := t.view.Subnet(ip.Subnet)
		return ok && subnet.Gateway == ip.Address
	})
}

func (t *topology) devicePort(port *cluster.Port, device spec.Device) spec.Port {
	return spec.Port{
		ID: string(port.ID), MAC: parseMAC(port.MAC), Addresses: addressesOf(port), Down: port.Down, Device: &device,
		ReachesHosts: t.reachesHosts(port),
	}
}

// addRemotePorts says which other hosts have a private network, and which MACs are there.
func (t *topology) addRemotePorts(plan *spec.Network, id cluster.NetworkID) {
	m := t.membersOf(id)
	nodes := maps.Clone(m.nodes)
	for _, port := range m.ports {
		at := m.at[port.ID]
		host := t.tunnelAddress(at.node)
		if at.node == t.self.ID || !host.IsValid() {
			continue
		}
		left := false
		if at.standby == t.self.ID && len(t.handovers) > 0 {
			if in, ok := t.view.InstanceBehind(port); ok {
				_, left = t.handovers[in.ID]
			}
		}
		remote := spec.RemotePort{MAC: parseMAC(port.MAC), Host: host, Relay: left}
		plan.Remote = append(plan.Remote, remote)
	}
	for r, port := range t.interfacesOn(id) {
		maps.Copy(nodes, t.nodesOfRouter(r))
		if host := t.tunnelAddress(r.Node); host.IsValid() && !t.runsHere(r) {
			plan.Remote = append(plan.Remote, spec.RemotePort{MAC: parseMAC(port.MAC), Host: host})
		}
	}
	slices.SortFunc(plan.Remote, func(a, b spec.RemotePort) int { return bytes.Compare(a.MAC[:], b.MAC[:]) })
	plan.Hosts = t.otherHosts(nodes)
}
