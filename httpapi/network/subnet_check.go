package network

import (
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

const (
	maxHostRoutes = 20   // as in Neutron; more may not fit the smallest DHCP reply
	minIPv6MTU    = 1280 // RFC 8200, section 5
)

// checkRange refuses the range of a new subnet if guests cannot have its addresses.
func checkRange(cidr netip.Prefix, network *cluster.Network) error {
	if a := cidr.Addr(); a.IsUnspecified() || a.IsLoopback() || a.IsMulticast() {
		return invalid("%s begins with an unspecified, loopback or multicast address, which no guest can have", cidr)
	}
	// Apply checks the other types of networks.
	if cidr.Addr().Is6() && network.Type == cluster.NetworkFlat && network.MTU > 0 && network.MTU < minIPv6MTU {
		return cluster.Errorf(cluster.Conflict, "The MTU of network %s is %d, but IPv6 needs at least %d.", network.ID, network.MTU, minIPv6MTU).
			WithReason("NetworkMTUSubnetConflict")
	}
	return nil
}

// checkSubnetValues refuses a gateway, DNS server or host route that guests could not use. It accepts
// the values that old has, so that a subnet from an earlier release stays editable.
func checkSubnetValues(old, n *cluster.Subnet, cidr netip.Prefix) error {
	if n.Gateway != old.Gateway && n.Gateway != "" && !canBeHost(n.Gateway, cidr) {
		return invalid("Gateway is not valid on subnet: no router in %s can have the address %s", cidr, n.Gateway)
	}
	for _, p := range n.Pools {
		if !slices.Contains(old.Pools, p) && (isEnd(p.Start, cidr) || isEnd(p.End, cidr)) {
			return cluster.Errorf(cluster.Invalid, "The allocation pool %s-%s spans beyond the subnet cidr %s.", p.Start, p.End, cidr).
				Plainly("The allocation pool %s-%s has the network or broadcast address of %s.", p.Start, p.End, cidr)
		}
	}
	for i, text := range n.DNS {
		switch a := netip.MustParseAddr(text); {
		case slices.Contains(old.DNS, text):
		case a.Is4() != cidr.Addr().Is4():
			return typed(cluster.InvalidOperation("dns_nameserver '%s' does not match the ip_version '%d'.", text, ipVersion(cidr.String())).
				WithReason("InvalidInput").Plainly("The DNS server '%s' is not of the subnet's IP version.", text), nil)
		case slices.Contains(n.DNS[:i], text):
			return invalid("Duplicate nameserver '%s'", text)
		case a.IsUnspecified() && len(n.DNS) > 1:
			return invalid("The DNS server '%s' means that there is none, so it must be the only one", text)
		case !a.IsUnspecified() && !a.IsLoopback() && !canBeHost(text, cidr):
			return invalid("The DNS server '%s' is not the address of a host", text)
		}
	}
	if len(n.Routes) > max(maxHostRoutes, len(old.Routes)) {
		return cluster.Errorf(cluster.Invalid, "The number of host routes exceeds the limit %d.", maxHostRoutes).WithReason("HostRoutesExhausted")
	}
	for i, r := range n.Routes {
		switch to, hop := netip.MustParsePrefix(r.Destination), netip.MustParseAddr(r.NextHop); {
		case slices.Contains(old.Routes, r):
		case to != to.Masked():
			return invalid("the destination %s of a host route is not a network address: use %s", to, to.Masked())
		case to.Addr().Is4() != cidr.Addr().Is4() || hop.Is4() != cidr.Addr().Is4():
			return invalid("the host route to %s via %s does not match the ip_version '%d'", to, hop, ipVersion(cidr.String()))
		case slices.Contains(n.Routes[:i], r):
			return invalid("Duplicate hostroute to %s via %s", to, hop)
		case !hop.IsUnspecified() && !canBeHost(r.NextHop, cidr):
			return invalid("the nexthop %s is not the address of a host", hop)
		}
	}
	return nil
}

// canBeHost reports whether a guest in cidr can send to a host with the address, which may be outside cidr.
func canBeHost(address string, cidr netip.Prefix) bool {
	a := netip.MustParseAddr(address)
	return (a.IsGlobalUnicast() || a.IsLinkLocalUnicast()) && !isEnd(address, cidr)
}

// isEnd reports whether an address is the network or the broadcast address of an IPv4 range.
func isEnd(address string, cidr netip.Prefix) bool {
	a, _ := netip.ParseAddr(address) // What is no address is neither.
	return a.Is4() && cidr.Bits() < 31 && cidr.Contains(a) && (a == cidr.Addr() || !cidr.Contains(a.Next()))
}
