package cluster

// PutNetwork makes or replaces a network. OverQuota past the project's limit.
type PutNetwork struct {
	Network Network `json:"network"`

	// Subnet is created with the network. If it is refused, so is the network.
	Subnet *PutSubnet `json:"subnet,omitempty"`
}

// DeleteNetwork removes a network and its subnets. Conflict while it has ports.
type DeleteNetwork struct {
	ID NetworkID `json:"id"`
}

// PutSubnet makes or replaces a subnet. Conflict when its range overlaps another subnet of its network, or one of
// another project on the same provider network; Invalid when a pool or the gateway lies outside the range.
type PutSubnet struct {
	Subnet Subnet `json:"subnet"`

	// Request applies to a new subnet that has a Pool and no CIDR.
	Request SubnetRequest `json:"request,omitzero"`

	Grants GrantChanges `json:"grants,omitempty"`
}

// DeleteSubnet removes a subnet. Conflict while a port has an address on it, unless that is autoconfigured.
type DeleteSubnet struct {
	ID SubnetID `json:"id"`
}

// PutPort creates or replaces a port. A fixed IP without an address gets the lowest free address in
// its subnet's pools. A new port without fixed IPs gets one for each IP version that the network
// has a subnet for, unless Bare is set. Apply chooses the addresses, because concurrent requests on
// different nodes would conflict if their proposers did.
//
// It is refused with Conflict if an address or the MAC is taken, NoRoom if no address is free, and
// OverQuota beyond the project's limit.
type PutPort struct {
	Port Port `json:"port"`
	Bare bool `json:"bare,omitempty"`

	Grants GrantChanges `json:"grants,omitempty"`
}

// DeletePort removes a port and frees its addresses. Removing one that an instance uses takes it off the instance.
type DeletePort struct {
	ID PortID `json:"id"`
}

// Kind implements Op.
func (*PutNetwork) Kind() Kind    { return 27 }
func (*DeleteNetwork) Kind() Kind { return 28 }
func (*PutSubnet) Kind() Kind     { return 29 }
func (*DeleteSubnet) Kind() Kind  { return 30 }
func (*PutPort) Kind() Kind       { return 31 }
func (*DeletePort) Kind() Kind    { return 32 }
