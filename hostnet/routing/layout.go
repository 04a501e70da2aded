package routing

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// minIPv6MTU is the smallest MTU of a link that carries IPv6 (RFC 8200, section 5).
const minIPv6MTU = 1280

var (
	// The next hops that stand for the gateway host on the transit link.
	transitHop4 = netip.MustParseAddr("169.254.0.1")
	transitHop6 = netip.MustParseAddr("fe80::1")

	// relayAddress replaces the client's address when a forwarded port leads to a fixed address that
	// has a floating IP. Replies to the client would leave by that floating IP, whereas every host
	// sends those for relayAddress to the gateway host. It is the dummy address of RFC 7600.
	relayAddress = netip.MustParseAddr("192.0.0.8")
)

// layout is a router together with the links that exist for it. Its methods that take no namespace
// are pure.
type layout struct {
	*spec.Router
	used       map[string]bool // the names of the router's links
	interfaces []internalPort
	gateway    *externalPort // nil: not on this host
	floating   []floatingPort
	transit    int  // the index of the transit link; 0: none
	transit6   bool // the transit link carries IPv6

	destinations map[netip.Prefix]destination
	internal     []netip.Prefix // sorted and disjoint: what is routed to internal networks
}

type internalPort struct {
	*spec.Interface
	name  string
	index int
}

type externalPort struct {
	name      string
	index     int
	mac       spec.MAC
	addresses []netip.Addr
}

type floatingPort struct {
	*spec.FloatingIP
	externalPort
}

// newLayout leaves out the ports whose links are missing, and names them in its error.
func newLayout(want *spec.Router, links map[string]link) (*layout, error) {
	l := &layout{Router: want, used: map[string]bool{}}
	var missing []error
	find := func(port string) (name string, index int) {
		name = spec.PeerName(port)
		if index = links[name].index; index == 0 {
			missing = append(missing, fmt.Errorf("the link of port %s does not exist", port))
		}
		l.used[name] = true
		return name, index
	}
	ipv6 := slices.ContainsFunc(want.Central, isIPv6)
	for i := range want.Interfaces {
		each := &want.Interfaces[i]
		if name, index := find(each.Port); index != 0 {
			l.interfaces = append(l.interfaces, internalPort{each, name, index})
			ipv6 = ipv6 || slices.ContainsFunc(each.Addresses, isIPv6)
		}
	}
	if g := want.Gateway; g != nil {
		if name, index := find(g.Port); index != 0 {
			l.gateway = &externalPort{name, index, g.MAC, g.Addresses}
		}
	}
	for i := range want.FloatingIPs {
		f := &want.FloatingIPs[i]
		if name, index := find(f.Port); index != 0 {
			l.floating = append(l.floating, floatingPort{f, externalPort{name, index, f.MAC, []netip.Addr{f.Address}}})
		}
	}
	if transit, ok := links[transitLink]; ok {
		l.used[transitLink], l.transit, l.transit6 = true, transit.index, ipv6 && transit.mtu >= minIPv6MTU
	}
	l.destinations = l.findDestinations()
	l.internal = internalPrefixes(l.destinations)
	return l, errors.Join(missing...)
}

func isIPv6(p netip.Prefix) bool { return p.Addr().Is6() }

func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// externalPorts returns the gateway port, if it is here, and the ports of the floating IPs.
func (l *layout) externalPorts() []*externalPort {
	var ports []*externalPort
	if l.gateway != nil {
		ports = append(ports, l.gateway)
	}
	for i := range l.floating {
		ports = append(ports, &l.floating[i].externalPort)
	}
	return ports
}

// upstream returns a port's address and its default gateway in one IP version. It prefers a gateway
// in the address's own subnet. Either result is invalid if there is none.
func (l *layout) upstream(p *externalPort, ipv6 bool) (address, gateway netip.Addr) {
	first := slices.IndexFunc(p.addresses, func(a netip.Addr) bool { return a.Is6() == ipv6 })
	if first < 0 {
		return address, gateway
	}
	for _, s := range l.External {
		if !s.Gateway.IsValid() || isIPv6(s.Prefix) != ipv6 || l.isOwn(s.Gateway) {
			continue
		}
		if i := slices.IndexFunc(p.addresses, s.Prefix.Contains); i >= 0 {
			return p.addresses[i], s.Gateway
		}
		if !gateway.IsValid() {
			gateway = s.Gateway
		}
	}
	return p.addresses[first], gateway
}

// gatewayAddress returns the IPv4 address that SNAT uses. It is invalid if this host has none.
func (l *layout) gatewayAddress() netip.Addr {
	if l.gateway == nil {
		return netip.Addr{}
	}
	address, _ := l.upstream(l.gateway, false)
	return address
}

// isOwn reports whether the router has an address on this host.
func (l *layout) isOwn(a netip.Addr) bool {
	for _, i := range l.interfaces {
		if slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool { return p.Addr() == a }) {
			return true
		}
	}
	return l.gateway != nil && slices.Contains(l.gateway.addresses, a) ||
		slices.ContainsFunc(l.floating, func(f floatingPort) bool { return f.Address == a })
}

// state returns what the namespace should have besides links and nftables rules.
func (l *layout) state() *state {
	s := newState()
	addAddress := func(name string, index int, mac spec.MAC, p netip.Prefix) {
		s.addresses[linkAddress{index, p}] = true
		if isIPv6(p) {
			s.ipv6[name] = true
			s.addresses[linkAddress{index, netip.PrefixFrom(mac.LinkLocal(), 64)}] = true
		}
	}
	for _, i := range l.interfaces {
		for _, p := range i.Addresses {
			addAddress(i.name, i.index, i.MAC, p)
		}
		for _, n := range i.Neighbors {
			if n.Address.Is4() || s.ipv6[i.name] {
				s.neighbors[hop{i.index, n.Address}] = n.MAC
			}
		}
	}
	for _, p := range l.externalPorts() {
		for _, a := range p.addresses {
			addAddress(p.name, p.index, p.mac, hostPrefix(a))
		}
	}
	if l.transit6 {
		s.ipv6[transitLink] = true
	}
	if host := l.Transit.Gateway; l.transit != 0 && !l.Transit.IsGateway && host.IsValid() {
		s.tunnels[hop{l.transit, host.Unmap()}] = transitMAC(host)
		s.neighbors[hop{l.transit, transitHop4}] = transitMAC(host)
		if l.transit6 {
			s.neighbors[hop{l.transit, transitHop6}] = transitMAC(host)
		}
	}
	l.addRoutes(s)
	l.addPolicy(s)
	return s
}
