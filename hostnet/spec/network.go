package spec

import "net/netip"

// Network is one network on this host: a namespace with a bridge, an uplink and the local ports.
type Network struct {
	ID      string
	MTU     int
	Uplink  Uplink
	Subnets []Subnet
	Ports   []Port       // on this host, by ID
	Sets    []AddressSet // those that the rules of Ports name

	// These are empty for a provider network, whose switches find the way themselves.
	Hosts  []netip.Addr // the other hosts that have the network; they get its broadcasts
	Remote []RemotePort // the ports on other hosts, by MAC

	TunnelPort UDPPort // on a provider network, the port of other hosts that guests must not reach

	HostFilter HostFilter

	// Unmanaged lets secured guests use any IP address, and has the addresses of all guests observed.
	Unmanaged bool

	Domain     string // the DNS domain of the servers' names, without a final dot
	ForwardDNS bool   // the network has a way out, so queries for other names are forwarded
}

// HostFilter keeps the ports of a network from opening connections to the cluster's hosts. ICMP and
// replies pass.
type HostFilter struct {
	Addresses []netip.Addr // of the hosts; empty: nothing is filtered
	Ports     []uint16     // the TCP ports that are open on all of them
	Resolvers []netip.Addr // DNS servers, whose port 53 is open even if they are hosts
}

// Uplink is how a network's frames leave the host. Either VNI or Bridge is set.
type Uplink struct {
	VNI    uint32
	Bridge string // the operator's bridge in the host's namespace
	VLAN   uint16 // with Bridge; 0: untagged
}

// Subnet is a range of addresses on a network.
type Subnet struct {
	Prefix  netip.Prefix
	Gateway netip.Addr // invalid: none
	DHCP    bool
	DNS     []netip.Addr // empty: the host's own DNS service
	Routes  []Route

	AddressMode IPv6Mode
	RAMode      IPv6Mode
	RouterMAC   MAC // of the router interface that has Gateway; zero: no router of ours has it
}

// IPv6Mode says how guests configure their IPv6 addresses. The empty mode is Neutron's "not set".
type IPv6Mode string

// The IPv6 modes.
const (
	SLAAC           IPv6Mode = "slaac"
	DHCPv6Stateless IPv6Mode = "dhcpv6-stateless"
	DHCPv6Stateful  IPv6Mode = "dhcpv6-stateful"
)

// Route sends the packets for Destination to NextHop.
type Route struct {
	Destination netip.Prefix
	NextHop     netip.Addr
}

// Port is a port on this host. Exactly one of Guest and Device is set.
type Port struct {
	ID        string
	MAC       MAC
	Addresses []netip.Addr
	Down      bool // nothing passes

	// Standby marks the end of a live migration at which the guest does not run. The port is fully
	// built, but frames for its MAC go to the uplink, where Remote has an entry for it.
	Standby bool

	ReachesHosts bool // the network's HostFilter does not apply to it

	DSCP *int // the code point that the IP packets from the port get; nil: they keep theirs

	Guest  *Guest
	Device *Device
}

// IsSubport reports whether the port's frames reach its guest through another port.
func (p *Port) IsSubport() bool { return p.Guest != nil && p.Guest.Parent != Parent{} }

// Parent is the port, on the same host, that carries a subport's frames with a VLAN tag.
type Parent struct {
	Network, Port string
	VLAN          uint16
}

// Guest is the part of a port that only a guest has.
type Guest struct {
	Instance    string
	Hostname    string
	MultiQueue  bool // the tap has several queues
	In, Out     Rate // as the guest sees it
	DHCPOptions []DHCPOption
	Parent      Parent // zero: the port has a tap of its own
	HasSubports bool

	// PortSecurity restricts the guest to its own MAC and addresses and those of Pairs, and to the
	// traffic that Rules allow. Without it nothing is filtered.
	PortSecurity bool
	Pairs        []AddressPair
	Stateless    bool // replies need a rule of their own
	Rules        []Rule
	LogDrops     bool // the IP packets that no rule allows are sent to DropLogGroup
}

// Rate limits bandwidth. The zero value is no limit.
type Rate struct {
	BytesPerSecond uint64
	BurstBytes     uint64 // 0: a default
}

// DHCPOption is an extra DHCP option. Name and Value are a user's text.
type DHCPOption struct {
	Name  string
	Value string
	IPv6  bool
}

// AddressPair is a further source that a guest may use.
type AddressPair struct {
	Prefix netip.Prefix
	MAC    MAC
}

// Rule allows one kind of traffic.
type Rule struct {
	ID       string // of the security group rule
	Ingress  bool
	IPv6     bool
	Protocol int          // its number; -1: any
	Min, Max int          // the range of ports, or the ICMP type and code; -1: any
	Remote   netip.Prefix // invalid: any address, unless Set is given
	Set      string       // the ID of one of the network's Sets of the same IP version
}

// AddressSet is the addresses of a remote security group or an address group, in one IP version.
type AddressSet struct {
	ID       string
	IPv6     bool
	Prefixes []netip.Prefix // sorted and disjoint
}

// Device is the part of a port that only a router or a load balancer has. The network's switch
// creates a veth pair whose far end is in Namespace, is named PeerName(ID) and has the port's MAC
// and the network's MTU. The owner of the namespace gives that end its addresses and brings it up.
type Device struct {
	Namespace string
	In, Out   Rate // as the device sees it

	// Distributed says that other hosts have the same port, with the same MAC and addresses.
	Distributed bool

	// Exclusive says that the port is on a provider network, where no other host may answer for it.
	// It is announced and fenced.
	Exclusive bool

	// Foreign says that the port belongs to a router of another project than the network. It may not
	// send from the network's addresses other than its own.
	Foreign bool
}

// RemotePort says which host has a MAC.
type RemotePort struct {
	MAC  MAC
	Host netip.Addr

	// Relay is set at the source of a live migration after the guest has left. Frames that other
	// hosts still send here are passed on to Host.
	Relay bool
}
