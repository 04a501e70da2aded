package network

import (
	"net/netip"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// names answers DNS queries about the ports of a network from the latest view.
type names struct{ cluster Cluster }

// Lookup returns the addresses of the ports that have a name.
func (n names) Lookup(network, name string) []netip.Addr {
	view, _ := n.cluster.Latest()
	var addresses []netip.Addr
	for port := range view.PortsOf(cluster.NetworkID(network)) {
		if name != "" && strings.EqualFold(view.PortName(port), name) {
			addresses = append(addresses, addressesOf(port)...)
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
			name := view.PortName(port)
			return name, name != ""
		}
	}
	return "", false
}
