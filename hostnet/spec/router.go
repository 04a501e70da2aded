package spec

import "net/netip"

// Router is one router on this host. Each of its ports is also a Port of a Network, whose switch
// creates the link; see Device.
type Router struct {
	ID         string
	Interfaces []Interface // those that exist on this host
	Routes     []Route     // extra routes
	Transit    Transit

	// Central are the subnets of interfaces that exist only on the gateway host, because they are on
	// provider networks. Other hosts reach them through Transit. It is empty on the gateway host.
	Central []netip.Prefix

	// HasExternal says that the router has an external gateway, on whichever host.
	HasExternal bool
	SNAT        bool // IPv4 traffic that leaves by the gateway port gets its address

	// External are the subnets of the external network. The first of each IP version that has a
	// Gateway and an address of the gateway port provides the default route.
	External        []Subnet
	ExternalNetwork string        // its ID
	Gateway         *ExternalPort // only on the gateway host

	FloatingIPs []FloatingIP // those that this host holds or is about to hold

	// Translated are the fixed addresses that have a floating IP on any host.
	Translated []netip.Addr

	// Routable are the IPv6 prefixes whose packets may leave by the gateway port.
	Routable []netip.Prefix

	// Foreign are other projects' prefixes. Packets from them do not leave by the gateway port, although
	// the router has a subnet or a route that overlaps them.
	Foreign []netip.Prefix
}

// Transit is the tunnel that carries a router's traffic from other hosts to its gateway host.
type Transit struct {
	VNI       uint32
	Port      UDPPort
	MTU       int
	IsGateway bool
	Gateway   netip.Addr // the gateway host's tunnel address; invalid while there is none
}

// Interface is a router's port on an internal network.
type Interface struct {
	Port      string
	MAC       MAC
	Addresses []netip.Prefix // each with the length of its subnet

	// Neighbors are the ports of the network whose addresses cannot move. Other addresses, such as
	// those of address pairs, are found by ARP and neighbour discovery.
	Neighbors []Neighbor

	// Movable are the single addresses of the network's address pairs, in order.
	Movable []netip.Addr
}

// Neighbor is a fixed address and the MAC of its port.
type Neighbor struct {
	Address netip.Addr
	MAC     MAC
}

// ExternalPort is a router's port on its external network.
type ExternalPort struct {
	Port      string
	MAC       MAC
	Addresses []netip.Addr
}

// FloatingIP is an external address with a port of its own. It has either Fixed or Forwardings.
type FloatingIP struct {
	Port        string
	MAC         MAC
	Address     netip.Addr
	Fixed       netip.Addr
	Forwardings []Forwarding // only on the gateway host
}

// Forwarding sends a range of ports of a floating IP to a fixed address.
type Forwarding struct {
	UDP                         bool
	ExternalFirst, ExternalLast uint16
	InternalFirst, InternalLast uint16 // one port, or as many as the external range has
	Fixed                       netip.Addr
}
