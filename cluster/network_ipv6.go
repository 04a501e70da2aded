package cluster

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
)

const (
	minIPv6MTU = 1280 // RFC 8200, section 5
	eui64Bits  = 64   // the prefix length of a subnet with autoconfigured addresses
)

// Autoconfigured reports whether guests derive their addresses on the subnet from their MACs.
func (n *Subnet) Autoconfigured() bool {
	mode := cmp.Or(n.AddressMode, n.RAMode)
	return mode == SLAAC || mode == DHCPv6Stateless
}

// checkIPv6Modes checks the modes of a subnet that checkSubnet has accepted.
func checkIPv6Modes(n *Subnet) *Error {
	if n.AddressMode == "" && n.RAMode == "" {
		return nil
	}
	modes := []IPv6Mode{"", SLAAC, DHCPv6Stateless, DHCPv6Stateful}
	if err := firstOf(oneOf("ipv6_address_mode", n.AddressMode, modes...), oneOf("ipv6_ra_mode", n.RAMode, modes...)); err != nil {
		return err
	}
	var problem string
	switch cidr := netip.MustParsePrefix(n.CIDR); {
	case cidr.Addr().Is4():
		problem = "ipv6_ra_mode and ipv6_address_mode are not valid when ip_version is 4"
	case !n.DHCP:
		problem = "ipv6_ra_mode or ipv6_address_mode cannot be set when enable_dhcp is set to False"
	case n.AddressMode != "" && n.RAMode != "" && n.AddressMode != n.RAMode:
		problem = "ipv6_ra_mode and ipv6_address_mode must have the same value if both are set"
	case n.Autoconfigured() && cidr.Bits() != eui64Bits:
		problem = "Invalid CIDR " + n.CIDR + " for IPv6 address mode: EUI-64 addresses need a /64 prefix"
	default:
		return nil
	}
	return InvalidOperation("%s.", problem).WithReason("InvalidInput")
}

// checkIPv6MTU refuses IPv6 subnets on a private or VLAN network whose MTU is too small for them.
func checkIPv6MTU(network *Network, subnets ...*Subnet) *Error {
	if network.Type == NetworkFlat || network.MTU >= minIPv6MTU {
		return nil
	}
	if slices.ContainsFunc(subnets, func(n *Subnet) bool { return netip.MustParsePrefix(n.CIDR).Addr().Is6() }) {
		return Errorf(Conflict, "The MTU of network %s is %d, but IPv6 needs at least %d.", network.ID, network.MTU, minIPv6MTU).
			WithReason("NetworkMTUSubnetConflict")
	}
	return nil
}

// eui64 returns the address that a guest with the MAC gives itself on a subnet (RFC 4291,
// appendix A).
func eui64(n *Subnet, mac string) string {
	a := netip.MustParsePrefix(n.CIDR).Addr().As16()
	if hw, err := net.ParseMAC(mac); err == nil {
		copy(a[8:], []byte{hw[0] ^ 2, hw[1], hw[2], 0xff, 0xfe, hw[3], hw[4], hw[5]})
	}
	return netip.AddrFrom16(a).String()
}

// usesEUI64 reports whether a port's address on a subnet follows from its MAC. A router interface
// has the gateway address or one from the allocation pools instead.
func usesEUI64(p *Port, n *Subnet) bool {
	return n.Autoconfigured() && p.DeviceOwner != OwnerRouterInterface
}

// autoconfigures reports whether a port gets an address on every autoconfigured subnet of its
// network without asking for it.
func autoconfigures(p *Port) bool {
	return p.DeviceOwner != OwnerRouterInterface && p.DeviceOwner != ownerFloatingIP && p.DeviceOwner != ownerLoadBalancer
}

func (p *Port) onSubnet(id SubnetID) bool {
	return slices.ContainsFunc(p.FixedIPs, func(ip FixedIP) bool { return ip.Subnet == id })
}

func (s networkState) isAutoconfigured(ip FixedIP) bool {
	n, ok := s.t.subnets.Get(ip.Subnet)
	return ok && n.Autoconfigured()
}

// giveEUI64 gives a port its address on an autoconfigured subnet, unless it has that already.
func (s networkState) giveEUI64(p *Port, n *Subnet, asked string, give func(*Subnet, netip.Addr)) *Error {
	address := eui64(n, p.MAC)
	if asked != "" && asked != address {
		return Errorf(Invalid, "IPv6 address %.80s cannot be directly assigned to a port on subnet %s "+
			"as the subnet is configured for automatic addresses.", asked, n.ID).WithReason("AllocationOnAutoAddressSubnet")
	}
	if holder, _ := s.t.addresses.Get(addressKey(n.ID, address)); holder == p.ID {
		return nil
	}
	a, err := s.checkFixedIP(p.Network, n, address)
	if err == nil {
		give(n, a)
	}
	return err
}

// giveAllEUI64 gives a new port its address on each autoconfigured subnet of its network.
func (s networkState) giveAllEUI64(p *Port, give func(*Subnet, netip.Addr)) *Error {
	for n := range resolved(&s.t.subnetOf, &s.t.subnets, string(p.Network)+sep) {
		if n.Autoconfigured() && autoconfigures(p) {
			if err := s.giveEUI64(p, n, "", give); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepEUI64 has a changed port ask again for its autoconfigured addresses, which follow its MAC and
// cannot be removed.
func (s networkState) keepEUI64(old, p *Port) {
	if !autoconfigures(old) || !autoconfigures(p) {
		return
	}
	for _, ip := range old.FixedIPs {
		if !s.isAutoconfigured(ip) {
			continue
		}
		if i := slices.Index(p.FixedIPs, ip); i >= 0 {
			p.FixedIPs[i].Address = ""
		} else {
			p.FixedIPs = append(p.FixedIPs, FixedIP{Subnet: ip.Subnet})
		}
	}
}

// addEUI64 gives the ports of a network their addresses on a new subnet, if that is autoconfigured.
func (s networkState) addEUI64(n *Subnet) {
	if !n.Autoconfigured() {
		return
	}
	for _, p := range collect(s.t.portsOn(n.Network)) {
		if ip := (FixedIP{Subnet: n.ID, Address: eui64(n, p.MAC)}); autoconfigures(p) && !p.onSubnet(n.ID) && ip.Address != n.Gateway {
			s.setFixedIPs(p, append(slices.Clone(p.FixedIPs), ip))
		}
	}
}

// removeEUI64 takes the addresses of an autoconfigured subnet away from its ports. It changes
// nothing if a router or a load balancer depends on one of them.
func (s networkState) removeEUI64(n *Subnet) {
	if !n.Autoconfigured() {
		return
	}
	ports := collect(resolved(&s.t.addresses, &s.t.ports, string(n.ID)+sep))
	if slices.ContainsFunc(ports, func(p *Port) bool {
		if r, ok := s.t.routerOfPort(p); ok && slices.ContainsFunc(r.Routes, func(x Route) bool { return inSubnet(n, x.NextHop) }) {
			return true
		}
		return !autoconfigures(p) || p.DeviceOwner == ownerRouterGateway && len(p.FixedIPs) == 1
	}) {
		return
	}
	for _, p := range ports {
		s.setFixedIPs(p, slices.DeleteFunc(slices.Clone(p.FixedIPs), func(ip FixedIP) bool { return ip.Subnet == n.ID }))
	}
}

// setFixedIPs gives a port other addresses, which must be free or its own.
func (s networkState) setFixedIPs(old *Port, ips []FixedIP) {
	p := old.Clone()
	p.FixedIPs, p.Revision, p.Updated = ips, s.t.meta.Index, s.t.meta.Time
	s.putPort(p)
	if in, bound := s.t.instances.Get(InstanceID(p.Device)); bound {
		c := in.Clone() // the filter of its NIC changes
		c.Generation++
		s.instance().saveInstance(c)
	}
}
