package services

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/mdlayher/ndp"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// The times of router advertisements. The lifetimes are long, because only the daemon repeats them.
const (
	advertiseInterval = time.Minute
	routerLifetime    = 65535 * time.Second // the maximum (RFC 8319)
	validLifetime     = 30 * 24 * time.Hour
	preferredLifetime = 7 * 24 * time.Hour
)

// prefixesPerPacket keeps an advertisement within the smallest MTU of IPv6.
const prefixesPerPacket = 16

var allNodes = endpoint{mac: spec.MAC{0x33, 0x33, 0, 0, 0, 1}, ip: netip.IPv6LinkLocalAllNodes()}

// router is what one sender of router advertisements tells a guest.
type router struct {
	mac            spec.MAC // spec.ServiceMAC for the subnets that have no router
	mtu            int
	managed, other bool // the flags that send the guest to DHCPv6 for addresses, and for the rest
	prefixes       []prefix
	dns            []netip.Addr
	domain         string
}

type prefix struct {
	netip.Prefix
	autonomous bool // the guest forms its own address in it
}

// isAdvertised reports whether this host advertises a subnet. Without an RA mode, that is left to
// another router, unless the subnet has no address mode either and a router of ours.
func isAdvertised(n *spec.Network, s *spec.Subnet) bool {
	routed := s.RouterMAC != spec.MAC{}
	if s.RAMode == "" {
		return s.Prefix.Addr().Is6() && s.AddressMode == "" && routed
	}
	return s.Prefix.Addr().Is6() && (routed || n.Uplink.Bridge == "")
}

// hasOtherRouters reports whether the network has an IPv6 subnet that this host does not advertise.
func hasOtherRouters(n *spec.Network) bool {
	return slices.ContainsFunc(n.Subnets, func(s spec.Subnet) bool { return s.Prefix.Addr().Is6() && !isAdvertised(n, &s) })
}

// planRouters returns what to advertise to a port. One with port security hears only of the subnets
// in which it has an address, because it could not use the others.
func planRouters(n *spec.Network, p *spec.Port) []router {
	var routers []router
	for _, s := range n.Subnets {
		if !isAdvertised(n, &s) || p.Guest.PortSecurity && !slices.ContainsFunc(p.Addresses, s.Prefix.Contains) {
			continue
		}
		mac := s.RouterMAC
		if mac == (spec.MAC{}) {
			mac = spec.ServiceMAC
		}
		i := slices.IndexFunc(routers, func(r router) bool { return r.mac == mac })
		if i < 0 {
			i, routers = len(routers), append(routers, router{mac: mac, mtu: n.MTU, domain: n.Domain})
		}
		r := &routers[i]
		r.managed = r.managed || s.RAMode == spec.DHCPv6Stateful
		r.other = r.other || r.managed || s.RAMode == spec.DHCPv6Stateless
		r.prefixes = append(r.prefixes, prefix{s.Prefix, s.RAMode == spec.SLAAC || s.RAMode == spec.DHCPv6Stateless})
		r.dns = appendNew(r.dns, nameservers(&s)...)
	}
	return routers
}

// answerDiscovery answers a router solicitation, or a neighbour solicitation for a service address.
func (g *guest) answerDiscovery(p packet) []packet {
	message, err := ndp.ParseMessage(p.payload)
	if err != nil {
		return nil
	}
	switch m := message.(type) {
	case *ndp.RouterSolicitation:
		return advertise(g.routers)
	case *ndp.NeighborSolicitation:
		if isServiceAddress(m.TargetAddress) && m.TargetAddress.Is6() && !p.from.ip.IsUnspecified() {
			return discoveryPacket(endpoint{mac: spec.ServiceMAC, ip: m.TargetAddress}, p.from, &ndp.NeighborAdvertisement{
				Solicited: true, Override: true, TargetAddress: m.TargetAddress,
				Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: spec.ServiceMAC[:]}},
			})
		}
	}
	return nil
}

// discoveryPacket returns the packet of a message, or none if the message cannot be encoded.
func discoveryPacket(from, to endpoint, m ndp.Message) []packet {
	payload, err := ndp.MarshalMessage(m)
	if err != nil {
		return nil
	}
	return []packet{{from: from, to: to, protocol: unix.IPPROTO_ICMPV6, payload: payload}}
}

// advertise returns the advertisements of the routers.
func advertise(routers []router) (packets []packet) {
	for _, r := range routers {
		for prefixes := range slices.Chunk(r.prefixes, prefixesPerPacket) {
			packets = append(packets, r.advertisement(r.mac != spec.ServiceMAC, r.options(prefixes))...)
		}
	}
	return packets
}

// advertiseChange returns the advertisements that take a guest from one state to another. They
// withdraw the routers, prefixes and DNS servers that are gone, which would otherwise last for hours.
func advertiseChange(before, after []router) (packets []packet) {
	if reflect.DeepEqual(before, after) {
		return nil
	}
	for _, old := range before {
		var gone []ndp.Option
		for _, p := range old.prefixes {
			if !slices.ContainsFunc(after, func(r router) bool { return slices.Contains(r.prefixes, p) }) {
				gone = append(gone, p.option(0, 0))
			}
		}
		for _, a := range old.dns {
			if !slices.ContainsFunc(after, func(r router) bool { return slices.Contains(r.dns, a) }) {
				gone = append(gone, &ndp.RecursiveDNSServer{Servers: []netip.Addr{a}})
			}
		}
		stays := slices.ContainsFunc(after, func(r router) bool { return r.mac == old.mac })
		if !stays && len(gone) == 0 {
			packets = append(packets, old.advertisement(false, nil)...)
		}
		for options := range slices.Chunk(gone, prefixesPerPacket) {
			packets = append(packets, old.advertisement(stays && old.mac != spec.ServiceMAC, options)...)
		}
	}
	return append(packets, advertise(after)...)
}

func (r router) advertisement(isDefault bool, options []ndp.Option) []packet {
	m := &ndp.RouterAdvertisement{CurrentHopLimit: 64, ManagedConfiguration: r.managed, OtherConfiguration: r.other, Options: options}
	if isDefault {
		m.RouterLifetime = routerLifetime
	}
	return discoveryPacket(endpoint{mac: r.mac, ip: r.mac.LinkLocal()}, allNodes, m)
}

func (r router) options(prefixes []prefix) []ndp.Option {
	options := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: r.mac[:]}, ndp.NewMTU(uint32(r.mtu))}
	for _, p := range prefixes {
		options = append(options, p.option(validLifetime, preferredLifetime))
	}
	if len(r.dns) > 0 {
		options = append(options, &ndp.RecursiveDNSServer{Lifetime: preferredLifetime, Servers: r.dns[:min(len(r.dns), 8)]})
	}
	// The library cannot encode an option of 256 bytes or more, and would fail the whole message.
	if n := len(searchList(r.domain)); n > 0 && n <= 240 {
		options = append(options, &ndp.DNSSearchList{Lifetime: preferredLifetime, DomainNames: []string{r.domain}})
	}
	return options
}

func (p prefix) option(valid, preferred time.Duration) ndp.Option {
	return &ndp.PrefixInformation{
		Prefix: p.Masked().Addr(), PrefixLength: uint8(p.Bits()), OnLink: true,
		AutonomousAddressConfiguration: p.autonomous, ValidLifetime: valid, PreferredLifetime: preferred,
	}
}
