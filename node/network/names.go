package network

import (
	"cmp"
	"net/netip"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// names answers DNS queries about the ports of a network from the latest view.
type names struct{ cluster loop.Cluster }

// Lookup returns the addresses of the ports that have a name. Each address of a port without a
// name has a name of its own.
func (n names) Lookup(network, name string) []netip.Addr {
	view, _ := n.cluster.Latest()
	name = strings.ToLower(name)
	var addresses []netip.Addr
	for port := range view.PortsOf(cluster.NetworkID(network)) {
		switch own := view.PortName(port); {
		case own != "" && own == name:
			addresses = append(addresses, addressesOf(port)...)
		case own == "" && strings.HasPrefix(name, cluster.AddressNamePrefix):
			for _, ip := range port.FixedIPs {
				if cluster.AddressName(ip.Address) == name {
					addresses = append(addresses, parseAddress(ip.Address))
				}
			}
		}
	}
	return addresses
}

// Reverse returns the name of the port that has an address.
func (n names) Reverse(network string, a netip.Addr) (string, bool) {
	view, _ := n.cluster.Latest()
	for subnet := range view.SubnetsOf(cluster.NetworkID(network)) {
		id, _ := view.AddressTaken(subnet.ID, a.String())
		if port, ok := view.Port(id); ok {
			return cmp.Or(view.PortName(port), cluster.AddressName(a.String())), true
		}
	}
	return "", false
}
