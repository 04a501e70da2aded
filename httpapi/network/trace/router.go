package trace

import (
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// portsOf returns a router's ports. Any other port can claim to be one by its device ID.
func (t *tracer) portsOf(r *cluster.Router) (ports []*cluster.Port) {
	for port := range t.view.PortsOfDevice(string(r.ID)) {
		if _, ok := t.view.RouterOfPort(port); ok {
			ports = append(ports, port)
		}
	}
	return ports
}

// enter checks that a router can forward the packet.
func (t *tracer) enter(r *cluster.Router) (_ Result, ok bool) {
	if r.Down {
		return end(Dropped, "Router %s is disabled (admin_state_up is false).", label(r.Name, r.ID)), false
	}
	if t.routers++; t.routers > maxRouters {
		return end(Dropped, "The routes to %s form a loop through router %s.", t.To, label(r.Name, r.ID)), false
	}
	return Result{}, true
}

// route passes the packet through a router, at which it arrived by a port.
func (t *tracer) route(r *cluster.Router, by *cluster.Port) Result {
	name := label(r.Name, r.ID)
	if result, ok := t.enter(r); !ok {
		return result
	}
	if by.Down {
		return end(Dropped, "Port %s of router %s is disabled (admin_state_up is false).", by.ID, name)
	}
	for _, port := range t.portsOf(r) {
		if hasAddress(port, t.To) && t.Protocol == ICMP {
			return end(Delivered, "Router %s has the address %s and answers.", name, t.To)
		} else if hasAddress(port, t.To) {
			return end(Dropped, "%s is an address of router %s, which has no service for %s.", t.To, name, t.traffic())
		}
	}
	if by.ID == r.Gateway.Port && r.Gateway.SNAT && t.To.Is4() {
		return end(Dropped, "Router %s has source NAT on, so it accepts no connection from outside to a private address.", name)
	}
	return t.forward(r)
}

// forward sends the packet on from a router.
func (t *tracer) forward(r *cluster.Router) Result {
	name := label(r.Name, r.ID)
	best := t.routerRoute(r)
	switch {
	case !best.found && r.Gateway.Port == "":
		return end(Dropped, "Router %s has no route to %s: it has no interface on that subnet, no extra route and no external gateway.", name, t.To)
	case !best.found:
		return end(Dropped, "Router %s has no route to %s: its external network has no gateway for that IP version.", name, t.To)
	case best.port.Down:
		return end(Dropped, "Port %s of router %s is disabled (admin_state_up is false).", best.port.ID, name)
	case best.port.ID != r.Gateway.Port:
		t.step("Router %s routes it to %s.", name, best.next)
		return t.cross(best.port.Network, best.next)
	}
	for f := range t.view.FloatingIPsVia(r.ID) {
		if parseAddress(f.FixedAddress) == t.source {
			t.source = parseAddress(f.Address)
			t.step("Router %s changes the source address to the floating IP %s.", name, t.source)
			return t.cross(best.port.Network, best.next)
		}
	}
	if r.Node == "" {
		return end(Dropped, "Router %s has no gateway node: no live node has a bridge for its external network.", name)
	}
	if t.To.Is6() && !t.isRoutable(r) {
		return end(Dropped, "Router %s does not let %s out, because no administrator has made its subnet routable.", name, t.source)
	}
	if r.Gateway.SNAT && t.To.Is4() {
		t.source = best.from
		t.step("Router %s%s changes the source address to %s (source NAT).", name, t.on(r.Node), t.source)
	} else {
		t.step("Router %s%s routes it to its external network without NAT.", name, t.on(r.Node))
	}
	return t.cross(best.port.Network, best.next)
}

// isRoutable reports whether a router lets the packet's IPv6 source out.
func (t *tracer) isRoutable(r *cluster.Router) bool {
	port, _ := t.view.Port(t.first)
	for _, ip := range port.FixedIPs {
		if s, ok := t.view.Subnet(ip.Subnet); ok && contains(s.CIDR, t.source) && t.view.IsRoutable(s) {
			return true
		}
	}
	grant, ok := t.view.NetworkGrant(cluster.GrantRoutedPrefixes, string(r.ID))
	return !t.view.AllKnow(cluster.CommandSet19) ||
		ok && slices.ContainsFunc(grant.Values, func(prefix string) bool { return contains(prefix, t.source) })
}

func (t *tracer) routerRoute(r *cluster.Router) route {
	var best route
	for _, port := range t.portsOf(r) {
		for _, ip := range port.FixedIPs {
			subnet, ok := t.view.Subnet(ip.Subnet)
			from := parseAddress(ip.Address)
			if !ok || from.Is4() != t.To.Is4() {
				continue
			}
			via := func(next netip.Addr) route { return route{port: port, from: from, next: next} }
			best.consider(subnet.CIDR, t.To, via(t.To))
			if port.ID == r.Gateway.Port {
				for sibling := range t.view.SubnetsOf(port.Network) {
					best.consider(sibling.CIDR, t.To, via(t.To))
				}
			}
			for _, extra := range r.Routes {
				if next := parseAddress(extra.NextHop); contains(subnet.CIDR, next) {
					best.consider(extra.Destination, t.To, via(next))
				}
			}
		}
	}
	if port, ok := t.view.Port(r.Gateway.Port); ok { // last, so that an extra default route wins
		for _, ip := range port.FixedIPs {
			if subnet, ok := t.view.Subnet(ip.Subnet); ok && parseAddress(ip.Address).Is4() == t.To.Is4() {
				best.consider(defaultRoute(t.To), t.To, route{port: port, from: parseAddress(ip.Address), next: parseAddress(subnet.Gateway)})
			}
		}
	}
	return best
}

// translate passes the packet through a floating IP, from outside.
func (t *tracer) translate(f *cluster.FloatingIP) Result {
	r, ok := t.view.Router(f.Router)
	if !ok {
		return end(Dropped, "Floating IP %s is not associated with a port and forwards no ports.", f.Address)
	}
	if result, ok := t.enter(r); !ok {
		return result
	}
	if f.Target != "" {
		t.To = parseAddress(f.FixedAddress)
		t.step("Floating IP %s changes the destination to %s.", f.Address, t.To)
		return t.forward(r)
	}
	protocol := map[int]string{TCP: "tcp", UDP: "udp"}[t.Protocol]
	for _, each := range f.Forwardings {
		offset := t.Port - int(each.External.First)
		if each.Protocol == protocol && offset >= 0 && t.Port <= int(each.External.Last) {
			t.To, t.Port = parseAddress(each.FixedAddress), min(int(each.Internal.First)+offset, int(each.Internal.Last))
			t.step("Port forwarding %s changes the destination to %s, %s.", each.ID, t.To, t.traffic())
			return t.forward(r)
		}
	}
	return end(Dropped, "Floating IP %s has no port forwarding for %s.", f.Address, t.traffic())
}
