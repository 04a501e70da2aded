package network

import (
	"net"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The state keeps addresses as text, which Apply has checked. These functions turn them into the
// typed values of package spec. Empty text gives the zero value.

func parseAddress(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a.Unmap()
}

func parsePrefix(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p.Masked()
}

func parseMAC(text string) (mac spec.MAC) {
	if parsed, err := net.ParseMAC(text); err == nil {
		copy(mac[:], parsed)
	}
	return mac
}

func addressesOf(port *cluster.Port) []netip.Addr {
	var addresses []netip.Addr
	for _, ip := range port.FixedIPs {
		addresses = append(addresses, parseAddress(ip.Address))
	}
	return addresses
}

func routesOf(routes []cluster.Route) []spec.Route {
	var planned []spec.Route
	for _, r := range routes {
		planned = append(planned, spec.Route{Destination: parsePrefix(r.Destination), NextHop: parseAddress(r.NextHop)})
	}
	return planned
}

// prefixesOf returns the addresses of a port, each with the length of its subnet.
func prefixesOf(view *cluster.View, port *cluster.Port) []netip.Prefix {
	var prefixes []netip.Prefix
	for _, ip := range port.FixedIPs {
		if subnet, ok := view.Subnet(ip.Subnet); ok {
			prefixes = append(prefixes, netip.PrefixFrom(parseAddress(ip.Address), parsePrefix(subnet.CIDR).Bits()))
		}
	}
	return prefixes
}
