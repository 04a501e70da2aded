package trace

import (
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// cross carries the packet over a network to the port that has the next hop's address.
func (t *tracer) cross(id cluster.NetworkID, next netip.Addr) Result {
	network, _ := t.view.Network(id)
	name := label(network.Name, network.ID)
	t.step("It crosses network %s to %s.", name, next)
	port := t.owner(id, next)
	switch {
	case port == nil && network.Type != cluster.NetworkVXLAN && t.isTargetPrivate():
		return end(Dropped, "No router leads to the private network of %s, so the packet leaves by network %s.", t.holder(t.Target), name)
	case port == nil && network.Type != cluster.NetworkVXLAN && !t.isReply && t.isKeptFromHost(id):
		return end(Dropped, "%s is an address of a host, which only ports with the grant reach-hosts can reach.", t.To)
	case port == nil && network.Unmanaged:
		return end(Leaves, "Network %s is unmanaged, so its own routers decide how the packet reaches %s.", name, next)
	case port == nil && network.Type != cluster.NetworkVXLAN:
		return end(Leaves, "The packet goes to %s on the physical network, with the source address %s.", next, t.source)
	case port == nil && next != t.To:
		return end(Dropped, "No port on network %s has the next hop's address %s. If that is a subnet's gateway, add the subnet to a router.", name, next)
	case port == nil:
		return end(Dropped, "No port on network %s has the address %s.", name, next)
	}
	if next == t.To {
		if result, ok := t.isMeant(port); !ok {
			return result
		}
	}
	return t.arrive(port, next)
}

// arrive hands the packet to what has a port.
func (t *tracer) arrive(port *cluster.Port, next netip.Addr) Result {
	if r, ok := t.view.RouterOfPort(port); ok && t.sees(r.Project) {
		return t.route(r, port)
	}
	if f, ok := t.view.FloatingIPOfPort(port); ok && t.sees(f.Project) {
		return t.float(f)
	}
	if !t.sees(port.Project) {
		return end(Leaves, "The address %s belongs to another project.", next)
	}
	if in, ok := t.view.InstanceBehind(port); ok {
		return t.receive(port, in)
	}
	if b := t.balancerOf(port); b != nil {
		return t.balance(b, port)
	}
	for other := range t.view.PortsOf(port.Network) {
		if in, ok := t.view.InstanceBehind(other); ok && t.sees(other.Project) && pairsWith(other, next) {
			t.step("%s is a virtual IP. The trace follows the first server that may hold it.", next)
			return t.receive(other, in)
		}
	}
	return end(Dropped, "No server has the port with the address %s, or an address pair for it.", next)
}

// owner returns the port that has an address on a network or, failing that, an address pair for it.
func (t *tracer) owner(id cluster.NetworkID, a netip.Addr) *cluster.Port {
	for subnet := range t.view.SubnetsOf(id) {
		if portID, ok := t.view.AddressTaken(subnet.ID, a.String()); ok {
			port, _ := t.view.Port(portID)
			return port
		}
	}
	for port := range t.view.PortsOf(id) {
		if pairsWith(port, a) || slices.Contains(t.view.ObservedAddresses(port.ID), a.String()) {
			return port
		}
	}
	return nil
}

// isMeant checks that a port with the packet's destination address is on the target's network.
func (t *tracer) isMeant(port *cluster.Port) (_ Result, ok bool) {
	if t.Target != nil && t.Target.Network != port.Network {
		return end(Dropped, "The packet does not reach %s. It goes to %s, which has the address %s on another network.",
			t.holder(t.Target), t.holder(port), t.To), false
	}
	t.Target = nil
	return Result{}, true
}

// isTargetPrivate reports whether there is a target to which no physical router can have a route.
func (t *tracer) isTargetPrivate() bool {
	if t.Target == nil {
		return false
	}
	for r := range t.view.RoutersOn(t.Target.Network) {
		if r.Gateway.Port != "" && (!r.Gateway.SNAT || t.To.Is6()) {
			return false
		}
	}
	n, _ := t.view.Network(t.Target.Network)
	return n.Type == cluster.NetworkVXLAN
}

// holder names what has a port.
func (t *tracer) holder(port *cluster.Port) string {
	if f, ok := t.view.FloatingIPOfPort(port); ok && t.sees(f.Project) {
		return "floating IP " + f.Address
	}
	if r, ok := t.view.RouterOfPort(port); ok && t.sees(r.Project) {
		return "router " + label(r.Name, r.ID)
	}
	if !t.sees(port.Project) {
		return "a port of another project"
	}
	if in, ok := t.view.InstanceBehind(port); ok {
		return "server " + label(in.Spec.Name, in.ID)
	}
	if b := t.balancerOf(port); b != nil {
		return "load balancer " + label(b.Name, b.ID)
	}
	return "port " + label(port.Name, port.ID)
}
