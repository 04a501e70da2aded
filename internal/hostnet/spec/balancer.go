package spec

import "net/netip"

// Balancer is a load balancer that runs on this host. Its port is also a Port of a Network, whose
// switch creates the link; see Device.
type Balancer struct {
	ID      string
	Port    string
	Address netip.Prefix // the virtual IP, with the length of its subnet
	Gateway netip.Addr   // of that subnet; invalid: none
}
