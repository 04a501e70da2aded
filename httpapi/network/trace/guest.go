package trace

import (
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// services are the addresses of the metadata and DNS services on every host.
var services = []netip.Addr{netip.MustParseAddr("169.254.169.254"), netip.MustParseAddr("169.254.169.253")}

// send starts the packet at the server.
func (t *tracer) send() Result {
	in := t.From
	if in.Status.Power != cluster.PowerRunning {
		return end(Dropped, "Server %s is not running.", label(in.Spec.Name, in.ID))
	}
	if slices.Contains(services, t.To) {
		return t.service()
	}
	for _, port := range t.view.PortsWithSubports(in) {
		if hasAddress(port, t.To) {
			if result, ok := t.isMeant(port); !ok {
				return result
			}
			return end(Delivered, "%s is the server's own address.", t.To)
		}
	}
	best := t.guestRoute(in, t.To)
	if !best.found && slices.ContainsFunc(t.view.PortsWithSubports(in), t.isUnmanaged) {
		return end(Leaves, "Server %s is on an unmanaged network, where no address of this IP version has been seen for it.",
			label(in.Spec.Name, in.ID))
	}
	if !best.found {
		return end(Dropped, "Server %s has no route to %s: none of its subnets contains the address or has a gateway for it.",
			label(in.Spec.Name, in.ID), t.To)
	}
	t.first, t.sender, t.source = best.port.ID, best.port.ID, best.from
	t.step("Server %s%s sends the packet from %s.", label(in.Spec.Name, in.ID), t.on(in.Node), t.source)
	if result, passes := t.filter(best.port, cluster.Egress, t.To); !passes {
		return result
	}
	return t.cross(best.port.Network, best.next)
}

func (t *tracer) service() Result {
	for port := range t.view.PortsOfDevice(string(t.From.ID)) {
		if !port.Binding.Direct && !port.Down {
			return end(Delivered, "The server's own host answers for metadata and DNS, whatever the security groups say.")
		}
	}
	return end(Dropped, "The server has no enabled port with metadata and DNS.")
}

// guestRoute returns the route that a guest has from DHCP or its config drive. Of several default
// routes, that of the first port counts.
func (t *tracer) guestRoute(in *cluster.Instance, to netip.Addr) route {
	var best route
	for _, port := range t.view.PortsWithSubports(in) {
		for _, address := range t.view.ObservedAddresses(port.ID) { // Its routes are unknown.
			if from := parseAddress(address); from.Is4() == to.Is4() {
				best.consider(defaultRoute(to), to, route{port: port, from: from, next: to})
			}
		}
		t.addSubnetRoutes(&best, port, to, true)
	}
	return best
}

// addSubnetRoutes considers the routes that a port has from its subnets. With siblings, the other
// subnets of its network are on the link too.
func (t *tracer) addSubnetRoutes(best *route, port *cluster.Port, to netip.Addr, siblings bool) {
	for _, ip := range port.FixedIPs {
		subnet, ok := t.view.Subnet(ip.Subnet)
		from := parseAddress(ip.Address)
		if !ok || from.Is4() != to.Is4() {
			continue
		}
		via := func(next netip.Addr) route { return route{port: port, from: from, next: next} }
		best.consider(subnet.CIDR, to, via(to))
		for sibling := range t.view.SubnetsOf(port.Network) {
			if siblings {
				best.consider(sibling.CIDR, to, via(to))
			}
		}
		for _, r := range subnet.Routes {
			best.consider(r.Destination, to, via(parseAddress(r.NextHop)))
		}
		best.consider(defaultRoute(to), to, via(parseAddress(subnet.Gateway)))
	}
}

// receive ends the trace at a server's port.
func (t *tracer) receive(port *cluster.Port, in *cluster.Instance) Result {
	name := label(in.Spec.Name, in.ID)
	t.step("The packet arrives at server %s%s.", name, t.on(in.Node))
	if result, passes := t.filter(port, cluster.Ingress, t.source); !passes {
		return result
	}
	if in.Status.Power != cluster.PowerRunning {
		return end(Dropped, "Server %s is not running.", name)
	}
	if !hasAddress(port, t.To) && !t.isUnmanaged(port) && !pairsWith(port, t.To) {
		return end(Leaves, "Server %s is the next hop. Its own routes decide what happens then.", name)
	}
	if t.isReply {
		return t.receiveReply(port)
	}
	back := t.reply()
	return withReply(back.sendReply(in), "Server %s receives the packet from %s", name, t.source)
}

func (t *tracer) isUnmanaged(port *cluster.Port) bool {
	n, ok := t.view.Network(port.Network)
	return ok && n.Unmanaged
}

func hasAddress(port *cluster.Port, a netip.Addr) bool {
	return slices.ContainsFunc(port.FixedIPs, func(ip cluster.FixedIP) bool { return parseAddress(ip.Address) == a })
}

func pairsWith(port *cluster.Port, a netip.Addr) bool {
	return slices.ContainsFunc(port.AddressPairs, func(pair cluster.AddressPair) bool {
		p, err := pair.Prefix()
		return err == nil && p.IsSingleIP() && p.Addr() == a
	})
}
