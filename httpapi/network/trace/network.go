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
	case port == nil && network.Type != cluster.NetworkVXLAN && t.isKeptFromHost(id):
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
	if r, ok := t.view.RouterOfPort(port); ok && t.sees(r.Project) {
		return t.route(r, port)
	}
	if f, ok := t.view.FloatingIPOfPort(port); ok && t.sees(f.Project) {
		return t.translate(f)
	}
	if !t.sees(port.Project) {
		return end(Leaves, "The address %s belongs to another project.", next)
	}
	if in, ok := t.view.InstanceBehind(port); ok {
		return t.receive(port, in)
	}
	for b := range t.view.LoadBalancersOn(id) {
		if b.Port == port.ID {
			return t.balance(b)
		}
	}
	for other := range t.view.PortsOf(id) {
		if in, ok := t.view.InstanceBehind(other); ok && t.sees(other.Project) && pairsWith(other, next) {
			t.step("%s is a virtual IP. The trace follows the first server that may hold it.", next)
			return t.receive(other, in)
		}
	}
	return end(Dropped, "Port %s has the address %s, but no server has that port or an address pair for it.", port.ID, next)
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

// balance ends the trace at a load balancer.
func (t *tracer) balance(b *cluster.LoadBalancer) Result {
	name := label(b.Name, b.ID)
	t.step("The packet arrives at load balancer %s%s.", name, t.on(b.Node))
	if b.Down || b.Node == "" {
		return end(Dropped, "Load balancer %s is disabled or has no node.", name)
	}
	protocol := map[int]string{TCP: cluster.BalanceTCP, UDP: cluster.BalanceUDP}[t.Protocol]
	for _, l := range b.Listeners {
		if l.Down || l.Transport() != protocol || l.Port != t.Port {
			continue
		}
		if len(l.Allowed) > 0 && !slices.ContainsFunc(l.Allowed, func(prefix string) bool { return contains(prefix, t.source) }) {
			return end(Dropped, "The allowed_cidrs of listener %s do not contain %s.", label(l.Name, l.ID), t.source)
		}
		if l.IsHTTP() {
			return end(Delivered, "Listener %s accepts the connection. Its policies and its pool decide about each HTTP request.", label(l.Name, l.ID))
		}
		if slices.ContainsFunc(b.Pools, func(p cluster.BalancerPool) bool { return p.ID == l.Pool && !p.Down }) &&
			slices.ContainsFunc(b.Members, func(m cluster.BalancerMember) bool {
				return m.Pool == l.Pool && !m.Down && m.Weight > 0 && !slices.Contains(b.Failed, m.ID)
			}) {
			return end(Delivered, "Listener %s passes the packet to a member, with the source address %s.", label(l.Name, l.ID), b.Address)
		}
		return end(Dropped, "Listener %s has no pool with an enabled and healthy member.", label(l.Name, l.ID))
	}
	return end(Dropped, "Load balancer %s has no enabled listener for %s.", name, t.traffic())
}
