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
		return end(Dropped, "Router %s is disabled.", label(r.Name, r.ID)), false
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
	outside := by.ID == r.Gateway.Port
	switch {
	case by.Down:
		return end(Dropped, "The port of router %s by which the packet arrives is disabled.", name)
	case outside && t.isInside(r, t.source):
		return end(Dropped, "Router %s has %s on its inside, so it drops packets with that source from outside.", name, t.source)
	case t.untranslate(string(r.ID)):
		return t.forward(r, false)
	case outside && hasAddress(by, t.To):
		return t.answerPing(r)
	case outside && r.Gateway.SNAT && t.To.Is4():
		return end(Dropped, "Router %s has source NAT on, so it accepts no connection from outside to a private address.", name)
	case outside && !t.isInside(r, t.To):
		return end(Dropped, "Router %s has no route to %s on its inside.", name, t.To)
	case slices.ContainsFunc(t.portsOf(r), func(port *cluster.Port) bool { return hasAddress(port, t.To) }):
		return t.answerPing(r)
	}
	return t.forward(r, true)
}

// answerPing ends the trace at an address of a router.
func (t *tracer) answerPing(r *cluster.Router) Result {
	name := label(r.Name, r.ID)
	switch {
	case t.Protocol != ICMP || t.isReply:
		return end(Dropped, "%s is an address of router %s, which has no service for %s.", t.To, name, t.traffic())
	case t.Target != nil:
		return end(Dropped, "The packet does not reach %s, because router %s has the address %s too.", t.holder(t.Target), name, t.To)
	}
	return withReply(t.reply().forward(r, t.isInside(r, t.To)), "Router %s has the address %s and answers", name, t.To)
}

// isInside reports whether a router reaches an address by an interface, and not by a default route.
func (t *tracer) isInside(r *cluster.Router, a netip.Addr) bool {
	best := t.routerRoute(r, a, false)
	return best.found && best.port.ID != r.Gateway.Port
}

// forward sends the packet on from a router. Unless fromInside is set, its source is final.
func (t *tracer) forward(r *cluster.Router, fromInside bool) Result {
	name, floating := label(r.Name, r.ID), t.floatingIPOf(r, t.source)
	best := t.routerRoute(r, t.To, fromInside && floating == nil)
	switch {
	case !best.found && r.Gateway.Port == "":
		return end(Dropped, "Router %s has no route to %s: it has no interface on that subnet, no extra route and no external gateway.", name, t.To)
	case !best.found:
		return end(Dropped, "Router %s has no route to %s: its external network has no gateway for that IP version.", name, t.To)
	case best.port.Down && (floating == nil || best.port.ID != r.Gateway.Port):
		return end(Dropped, "The port of router %s that leads to %s is disabled.", name, t.To)
	case best.port.ID != r.Gateway.Port:
		t.step("Router %s routes it to %s.", name, best.next)
	case !fromInside && !t.isInside(r, t.source):
	case t.isReply && (floating != nil || r.Gateway.SNAT && t.To.Is4()):
		return end(Dropped, "Router %s has no route to %s but by its external network, where the reply would get another source address.", name, t.To)
	case floating != nil:
		t.translate(string(r.ID), parseAddress(floating.Address), t.To)
		t.step("Router %s changes the source address to the floating IP %s.", name, t.source)
	case r.Node == "":
		return end(Dropped, "Router %s has no gateway node: no live node has a bridge for its external network.", name)
	case t.To.Is6() && !t.isRoutable(r):
		return end(Dropped, "Router %s does not let %s out, because no administrator has made its subnet routable.", name, t.source)
	case r.Gateway.SNAT && t.To.Is4(), !t.isReply && t.isForwardedTo(r, t.source) && t.isOnGatewayNode(r, t.To):
		t.translate(string(r.ID), best.from, t.To)
		t.step("Router %s%s changes the source address to %s (source NAT).", name, t.on(r.Node), t.source)
	case !t.isInside(r, t.source):
		return end(Dropped, "Router %s does not let %s out, because it has no route back to that address.", name, t.source)
	default:
		t.step("Router %s%s routes it to its external network without NAT.", name, t.on(r.Node))
	}
	return t.cross(best.port.Network, best.next)
}

// floatingIPOf returns the floating IP that a router has for a fixed address, or nil.
func (t *tracer) floatingIPOf(r *cluster.Router, fixed netip.Addr) *cluster.FloatingIP {
	for f := range t.view.FloatingIPsVia(r.ID) {
		if parseAddress(f.FixedAddress) == fixed {
			return f
		}
	}
	return nil
}

// isRoutable reports whether a router lets the packet's IPv6 source out.
func (t *tracer) isRoutable(r *cluster.Router) bool {
	port, _ := t.view.Port(t.sender)
	for _, ip := range port.FixedIPs {
		if s, ok := t.view.Subnet(ip.Subnet); ok && contains(s.CIDR, t.source) && t.view.IsRoutable(s) {
			return true
		}
	}
	grant, ok := t.view.NetworkGrant(cluster.GrantRoutedPrefixes, string(r.ID))
	return ok && slices.ContainsFunc(grant.Values, func(prefix string) bool { return contains(prefix, t.source) })
}

// routerRoute returns a router's route to an address. Of two routes with one prefix, a subnet wins
// over an extra route, an inside next hop over an outside one, and both over the default gateway. A
// default route to an inside next hop counts only with insideDefault, because floating IPs keep theirs.
func (t *tracer) routerRoute(r *cluster.Router, to netip.Addr, insideDefault bool) route {
	var best, inside, outside, upstream route
	for _, port := range t.portsOf(r) {
		isGateway := port.ID == r.Gateway.Port
		for _, ip := range port.FixedIPs {
			subnet, ok := t.view.Subnet(ip.Subnet)
			from := parseAddress(ip.Address)
			if !ok || from.Is4() != to.Is4() {
				continue
			}
			via := func(next netip.Addr) route { return route{port: port, from: from, next: next} }
			best.consider(subnet.CIDR, to, via(to))
			extras := &inside
			if isGateway {
				extras = &outside
				upstream.consider(defaultRoute(to), to, via(parseAddress(subnet.Gateway)))
				for sibling := range t.view.SubnetsOf(port.Network) {
					best.consider(sibling.CIDR, to, via(to))
				}
			}
			for _, extra := range r.Routes {
				counts := insideDefault || isGateway || extra.Destination != defaultRoute(to)
				if next := parseAddress(extra.NextHop); counts && contains(subnet.CIDR, next) {
					extras.consider(extra.Destination, to, via(next))
				}
			}
		}
	}
	for _, other := range []route{inside, outside, upstream} {
		if other.found && (!best.found || other.bits > best.bits) {
			best = other
		}
	}
	return best
}

// isOnGatewayNode reports whether an address is one that a router's gateway node holds on the
// external network. Another node holds a floating IP if its target is there and it has the bridge.
func (t *tracer) isOnGatewayNode(r *cluster.Router, a netip.Addr) bool {
	port := t.owner(r.Gateway.Network, a)
	if port == nil {
		return false
	}
	f, ok := t.view.FloatingIPOfPort(port)
	if !ok || f.Router != r.ID {
		return port.ID == r.Gateway.Port
	}
	at := r.Node
	if target, ok := t.view.Port(f.Target); ok {
		if in, ok := t.view.InstanceBehind(target); ok {
			at = in.Node
		} else if b := t.balancerOf(target); b != nil {
			at = b.Node
		}
	}
	external, _ := t.view.Network(f.Network)
	n, ok := t.view.Node(at)
	return !ok || at == r.Node || external.Type == cluster.NetworkVXLAN || !n.Reaches(external)
}

// isForwardedTo reports whether a port forwarding of a router leads to an address.
func (t *tracer) isForwardedTo(r *cluster.Router, a netip.Addr) bool {
	for f := range t.view.FloatingIPsVia(r.ID) {
		if slices.ContainsFunc(f.Forwardings, func(x cluster.PortForwarding) bool { return parseAddress(x.FixedAddress) == a }) {
			return true
		}
	}
	return false
}

// float passes the packet through a floating IP, from outside.
func (t *tracer) float(f *cluster.FloatingIP) Result {
	r, ok := t.view.Router(f.Router)
	if !ok {
		return end(Dropped, "Floating IP %s is not associated with a port and forwards no ports.", f.Address)
	}
	if result, ok := t.enter(r); !ok {
		return result
	}
	source, name := t.source, label(r.Name, r.ID)
	if t.isInside(r, source) {
		if r.Gateway.SNAT {
			return end(Dropped, "Router %s has %s on its inside, so it drops packets with that source from outside.", name, source)
		}
		source = t.To // The reply would not pass the floating IP otherwise.
	}
	if t.untranslate(string(r.ID)) {
		return t.forward(r, false)
	}
	if f.Target != "" && !t.isReply {
		t.translate(string(r.ID), source, parseAddress(f.FixedAddress))
		t.step("Floating IP %s changes the destination to %s.", f.Address, t.To)
		return t.forward(r, false)
	}
	protocol := map[int]string{TCP: "tcp", UDP: "udp"}[t.Protocol]
	for _, each := range f.Forwardings {
		offset := t.Port - int(each.External.First)
		if each.Protocol == protocol && offset >= 0 && t.Port <= int(each.External.Last) && !t.isReply {
			t.translate(string(r.ID), source, parseAddress(each.FixedAddress))
			t.Port = min(int(each.Internal.First)+offset, int(each.Internal.Last))
			t.step("A port forwarding of %s changes the destination to %s, %s.", f.Address, t.To, t.traffic())
			return t.forward(r, false)
		}
	}
	if t.Protocol == ICMP && !t.isOnGatewayNode(r, t.source) { // The router would answer itself.
		return t.answerPing(r)
	}
	return end(Dropped, "Floating IP %s has no port forwarding for %s.", f.Address, t.traffic())
}
