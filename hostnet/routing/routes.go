package routing

import (
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// IPv4 packets look in the main table for internal destinations, then in the table of the external
// port that their mark names, and then in sharedTable. IPv6 uses the main table alone.
const (
	sharedTable    = 100
	gatewayTable   = 101  // see keepFloatingDefault
	firstPortTable = 1000 // plus the index of the port's link

	markLinkMask = 0x00ffffff // the index of an external port's link
	markOutbound = 0x01000000 // the packet is forwarded even if its destination is a local address
)

var (
	everyIPv4 = netip.MustParsePrefix("0.0.0.0/0")
	everyIPv6 = netip.MustParsePrefix("::/0")
	linkLocal = netip.MustParsePrefix("169.254.0.0/16")
)

// destination is where a prefix lies. The hops of an external one have no link, because each
// external port has a route of its own to it.
type destination struct {
	external bool
	hops     []hop
}

// findDestinations returns the router's subnets and extra routes. A subnet wins over a route with
// the same prefix, and an internal next hop over an external one.
func (l *layout) findDestinations() map[netip.Prefix]destination {
	subnets := map[netip.Prefix]destination{}
	if l.HasExternal {
		for _, s := range l.External {
			subnets[s.Prefix.Masked()] = destination{external: true, hops: []hop{{}}}
		}
	}
	for _, p := range l.Central {
		if h, ok := l.toGateway(p); ok {
			subnets[p.Masked()] = destination{hops: []hop{h}}
		}
	}
	for _, i := range l.interfaces {
		for _, p := range i.Addresses {
			subnets[p.Masked()] = destination{hops: []hop{{link: i.index}}}
		}
	}
	all := map[netip.Prefix]destination{}
	for _, r := range l.Routes {
		via, ok := subnetOf(subnets, r.NextHop)
		if !ok || isIPv6(r.Destination) != r.NextHop.Is6() || l.isOwn(r.NextHop) {
			continue
		}
		h := via.hops[0]
		if !h.address.IsValid() { // otherwise it is the gateway host, which knows the next hop
			h.address = r.NextHop
		}
		d, exists := all[r.Destination.Masked()]
		if !exists || d.external && !via.external {
			d = destination{external: via.external}
		}
		if d.external == via.external && !slices.Contains(d.hops, h) {
			d.hops = append(d.hops, h)
		}
		all[r.Destination.Masked()] = d
	}
	for p, d := range subnets {
		all[p] = d
	}
	return all
}

// subnetOf finds the longest subnet in which an address can be a next hop.
func subnetOf(subnets map[netip.Prefix]destination, a netip.Addr) (destination, bool) {
	for bits := a.BitLen(); bits >= 0 && a.IsValid(); bits-- {
		p, _ := a.Prefix(bits)
		if d, ok := subnets[p]; ok {
			broadcast := a.Is4() && bits < 31 && !p.Contains(a.Next())
			anycast := a.Is6() && bits < 127 && a == p.Addr() && !d.external
			return d, !broadcast && !anycast
		}
	}
	return destination{}, false
}

// toGateway returns the hop that leads to the gateway host in the IP version of a prefix.
func (l *layout) toGateway(p netip.Prefix) (hop, bool) {
	if isIPv6(p) {
		return hop{l.transit, transitHop6}, l.transit6 && !l.Transit.IsGateway
	}
	return hop{l.transit, transitHop4}, l.transit != 0 && !l.Transit.IsGateway
}

// tableFor returns the table for a prefix that, in IPv4, belongs in the given one.
func tableFor(p netip.Prefix, ipv4Table int) routeKey {
	if isIPv6(p) {
		return routeKey{unix.RT_TABLE_MAIN, p}
	}
	return routeKey{ipv4Table, p}
}

func (l *layout) addRoutes(s *state) {
	for _, p := range l.externalPorts() {
		l.addExternalRoutes(s, p, firstPortTable+p.index)
	}
	if l.gateway != nil {
		l.addExternalRoutes(s, l.gateway, sharedTable)
	}
	viaGateway := func(p netip.Prefix) {
		if h, ok := l.toGateway(p); ok && l.HasExternal {
			s.routes[tableFor(p, sharedTable)] = unicast(h)
		}
	}
	viaGateway(everyIPv4)
	viaGateway(everyIPv6)
	for p, d := range l.destinations {
		switch {
		case d.external:
			viaGateway(p)
			if !isIPv6(p) && p.Bits() > 0 { // it may lie within an internal route
				s.routes[routeKey{unix.RT_TABLE_MAIN, p}] = route{kind: unix.RTN_THROW}
			}
		case p.Bits() == 0: // floating IPs keep their own default routes
			s.routes[tableFor(p, sharedTable)] = unicast(d.hops...)
			if !isIPv6(p) {
				l.keepFloatingDefault(s)
			}
		default:
			s.routes[routeKey{unix.RT_TABLE_MAIN, p}] = unicast(d.hops...)
		}
	}
	if l.HasExternal {
		relay := routeKey{unix.RT_TABLE_MAIN, hostPrefix(relayAddress)}
		s.routes[relay] = route{kind: unix.RTN_BLACKHOLE}
		if h, ok := l.toGateway(relay.destination); ok {
			s.routes[relay] = unicast(h)
		}
	}
}

// keepFloatingDefault sends packets from a fixed address whose floating IP the gateway host holds to
// that host, although the router's default route leads inside.
func (l *layout) keepFloatingDefault(s *state) {
	if h, ok := l.toGateway(everyIPv4); ok && l.HasExternal {
		s.routes[routeKey{gatewayTable, everyIPv4}] = unicast(h)
		for _, a := range l.Translated {
			s.policy[policyRule{priority: 45000, from: hostPrefix(a), table: gatewayTable}] = true
		}
	}
}

// addExternalRoutes adds the routes by one external port, in the IP versions that it has.
func (l *layout) addExternalRoutes(s *state, port *externalPort, ipv4Table int) {
	for _, every := range []netip.Prefix{everyIPv4, everyIPv6} {
		address, gateway := l.upstream(port, isIPv6(every))
		if !address.IsValid() {
			continue
		}
		if gateway.IsValid() {
			s.routes[tableFor(every, ipv4Table)] = unicast(hop{port.index, gateway})
		}
		for p, d := range l.destinations {
			if !d.external || isIPv6(p) != isIPv6(every) {
				continue
			}
			var hops []hop
			for _, h := range d.hops {
				hops = append(hops, hop{port.index, h.address})
			}
			s.routes[tableFor(p, ipv4Table)] = unicast(hops...)
		}
	}
}

// addPolicy adds the IPv4 policy rules. The first replaces the kernel's rule for the local table.
// The kernel's rule for the main table has priority 32766.
func (l *layout) addPolicy(s *state) {
	s.policy[policyRule{priority: 100, mask: markOutbound, table: unix.RT_TABLE_LOCAL}] = true
	s.policy[policyRule{priority: 200, to: linkLocal}] = true
	for _, p := range l.externalPorts() {
		s.policy[policyRule{priority: 40000, mark: uint32(p.index), mask: markLinkMask, table: firstPortTable + p.index}] = true
	}
	s.policy[policyRule{priority: 50000, table: sharedTable}] = true
}

// internalPrefixes returns the addresses whose longest match is an internal destination, as sorted
// and disjoint prefixes. Default routes do not count.
func internalPrefixes(destinations map[netip.Prefix]destination) []netip.Prefix {
	var all, result []netip.Prefix
	for p := range destinations {
		if p.Bits() > 0 {
			all = append(all, p)
		}
	}
	var visit func(p netip.Prefix, internal bool, candidates []netip.Prefix)
	visit = func(p netip.Prefix, internal bool, candidates []netip.Prefix) {
		if d, ok := destinations[p]; ok && p.Bits() > 0 {
			internal = !d.external
		}
		var within []netip.Prefix
		mixed := false
		for _, c := range candidates {
			if c.Bits() > p.Bits() && p.Contains(c.Addr()) {
				within = append(within, c)
				mixed = mixed || destinations[c].external == internal
			}
		}
		switch {
		case mixed:
			upper := p.Addr().AsSlice()
			upper[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
			a, _ := netip.AddrFromSlice(upper)
			visit(netip.PrefixFrom(p.Addr(), p.Bits()+1), internal, within)
			visit(netip.PrefixFrom(a, p.Bits()+1), internal, within)
		case internal:
			result = append(result, p)
		}
	}
	visit(everyIPv4, false, all)
	visit(everyIPv6, false, all)
	return result
}

// knownHops returns the next hops that the router may look up without limit: the addresses of ports
// and address pairs, and the gateways of its routes.
func (l *layout) knownHops(s *state) []netip.Addr {
	var known []netip.Addr
	for h := range s.neighbors {
		known = append(known, h.address)
	}
	for _, r := range s.routes {
		for _, h := range r.hops {
			known = append(known, h.address)
		}
	}
	for _, i := range l.interfaces {
		known = append(known, i.Movable...)
	}
	return known
}
