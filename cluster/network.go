package cluster

import "slices"

// Network is a layer 2 segment. A private network is a VXLAN between the nodes. A provider network
// is the Linux bridge that each node's configuration names for the Physical label, or a VLAN on it.
type Network struct {
	ID           NetworkID `json:"id"`
	Revision     uint64    `json:"revision"`
	Project      ProjectID `json:"project"`
	Name         string    `json:"name"`
	Description  string    `json:"description,omitempty"`
	Physical     string    `json:"physical"` // provider:physical_network, e.g. "lan"
	MTU          int       `json:"mtu"`
	Down         bool      `json:"down,omitempty"` // admin_state_up is false
	Shared       bool      `json:"shared,omitempty"`
	External     bool      `json:"external,omitempty"`
	PortSecurity bool      `json:"port_security"` // default for new ports
	Tags         []string  `json:"tags,omitempty"`
	Created      Time      `json:"created"`
	Updated      Time      `json:"updated"`

	Type      NetworkType `json:"type,omitempty"`
	Segment   uint32      `json:"segment,omitempty"` // the VNI or the VLAN ID
	DNSDomain string      `json:"dns_domain,omitempty"`
	Default   bool        `json:"default,omitempty"` // the external network of automatically allocated topologies
	NoDHCP    []NodeID    `json:"no_dhcp,omitempty"` // the nodes on which an administrator has turned its DHCP off

	// ZoneHints are only stored and shown.
	ZoneHints []string `json:"zone_hints,omitempty"`

	QoSPolicy QoSPolicyID `json:"qos_policy,omitempty"` // of the ports that have none of their own

	// ExternalByPolicy limits External to the owner and the targets of RBAC policies. Apply sets it.
	ExternalByPolicy bool `json:"external_by_policy,omitempty"`

	// Unmanaged says that the network has no subnets. Its guests get their addresses elsewhere, and
	// port security lets them use any. It cannot be changed.
	Unmanaged bool `json:"unmanaged,omitempty"`
}

// Subnet is a range of addresses on a network.
type Subnet struct {
	ID          SubnetID      `json:"id"`
	Revision    uint64        `json:"revision"`
	Project     ProjectID     `json:"project"`
	Network     NetworkID     `json:"network"`
	Name        string        `json:"name"`
	Description string        `json:"description,omitempty"`
	CIDR        string        `json:"cidr"`              // canonical, e.g. 10.0.0.0/24 or fd00::/64
	Gateway     string        `json:"gateway,omitempty"` // "": none
	Pools       []AddressPool `json:"pools"`             // what may be given out, in order
	DNS         []string      `json:"dns,omitempty"`
	Routes      []Route       `json:"routes,omitempty"`
	DHCP        bool          `json:"dhcp"` // enable_dhcp
	Tags        []string      `json:"tags,omitempty"`
	Created     Time          `json:"created"`
	Updated     Time          `json:"updated"`

	AddressMode IPv6Mode     `json:"address_mode,omitempty"`
	RAMode      IPv6Mode     `json:"ra_mode,omitempty"`
	Pool        SubnetPoolID `json:"pool,omitempty"` // the subnet pool that CIDR is from

	// WrittenDNS is DNS as the user wrote it, if that differs. It is only shown, and needs command set 15.
	WrittenDNS []string `json:"written_dns,omitempty"`
}

// AddressPool is an inclusive range of addresses.
type AddressPool struct {
	Start string `json:"start"`
	End   string `json:"end"`
}

// Route is a host route of a subnet.
type Route struct {
	Destination string `json:"destination"`
	NextHop     string `json:"nexthop"`
}

// FixedIP is an address of a port. In a command, an empty Address asks for any free one; in the state it is
// always set.
type FixedIP struct {
	Subnet  SubnetID `json:"subnet"`
	Address string   `json:"address"`
}

// Port is a NIC that is, or can be, attached to an instance.
type Port struct {
	ID           PortID    `json:"id"`
	Revision     uint64    `json:"revision"`
	Project      ProjectID `json:"project"`
	Network      NetworkID `json:"network"`
	Name         string    `json:"name,omitempty"`
	Description  string    `json:"description,omitempty"`
	MAC          string    `json:"mac"` // lower case, colons; unique on its physical network
	FixedIPs     []FixedIP `json:"fixed_ips,omitempty"`
	Down         bool      `json:"down,omitempty"` // admin_state_up is false
	PortSecurity bool      `json:"port_security"`  // false: nothing is filtered
	Device       string    `json:"device,omitempty"`
	DeviceOwner  string    `json:"device_owner,omitempty"`
	DeviceTag    string    `json:"device_tag,omitempty"`  // by which its instance finds the card in its metadata
	AutoDelete   bool      `json:"auto_delete,omitempty"` // made for its instance; goes with it
	Tags         []string  `json:"tags,omitempty"`
	Created      Time      `json:"created"`
	Updated      Time      `json:"updated"`

	// Groups are the port's security groups; see SecurityGroups. If it is empty, the port has its
	// project's default group or, with NoGroups, no group, which blocks all traffic.
	Groups   []SecurityGroupID `json:"groups,omitempty"`
	NoGroups bool              `json:"no_groups,omitempty"`

	AddressPairs []AddressPair `json:"address_pairs,omitempty"`

	Binding PortBinding `json:"binding,omitzero"`

	DHCPOptions []DHCPOption `json:"dhcp_options,omitempty"`
	DNSName     string       `json:"dns_name,omitempty"`

	QoSPolicy QoSPolicyID `json:"qos_policy,omitempty"`

	// Model is that of the guest's NIC; see Spec.NICModel. PutPort sets it only for a new port.
	Model string `json:"model,omitempty"`

	// Switched is set while an instance has the port. It is false only in the states and logs of
	// releases that attached some guests directly to a provider bridge.
	Switched bool `json:"switched,omitempty"`
}

// PortBinding is what an administrator has set of a port's binding.
type PortBinding struct {
	Host    string `json:"host,omitempty"`    // empty while an instance has the port, which is then bound to its node
	Profile string `json:"profile,omitempty"` // a JSON object, which is only stored

	// Direct makes the port a virtual function of a NIC (SR-IOV).
	Direct bool `json:"direct,omitempty"`
}

// Clone returns a copy that may be changed.
func (p *Port) Clone() *Port {
	c := *p
	c.FixedIPs = slices.Clone(p.FixedIPs)
	c.Tags = slices.Clone(p.Tags)
	c.Groups = slices.Clone(p.Groups)
	c.AddressPairs = slices.Clone(p.AddressPairs)
	c.DHCPOptions = slices.Clone(p.DHCPOptions)
	return &c
}

// Clone returns a copy that may be changed.
func (n *Network) Clone() *Network {
	c := *n
	c.Tags, c.NoDHCP, c.ZoneHints = slices.Clone(n.Tags), slices.Clone(n.NoDHCP), slices.Clone(n.ZoneHints)
	return &c
}

// Clone returns a copy that may be changed.
func (s *Subnet) Clone() *Subnet {
	c := *s
	c.Pools, c.DNS, c.Routes = slices.Clone(s.Pools), slices.Clone(s.DNS), slices.Clone(s.Routes)
	c.Tags, c.WrittenDNS = slices.Clone(s.Tags), slices.Clone(s.WrittenDNS)
	return &c
}
