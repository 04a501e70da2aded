package cluster

// The limits of one router and of one floating IP.
const (
	maxRouterInterfaces = 100
	MaxRouterRoutes     = 256
	maxPortForwardings  = 256
)

// PutRouter creates or updates a router. Apply ignores the interfaces, gateway, transit VNI, node
// and epoch of Router.
type PutRouter struct {
	Router  Router         `json:"router"`
	Gateway *GatewayChange `json:"gateway,omitempty"` // nil leaves the gateway as it is

	// Interface is added afterwards. If it is refused, so is the router.
	Interface *AddRouterInterface `json:"interface,omitempty"`
}

// GatewayChange sets a router's external gateway, or removes it if Network is empty.
type GatewayChange struct {
	Network NetworkID `json:"network,omitempty"`
	SNAT    bool      `json:"snat,omitempty"`

	// FixedIPs are as in PutPort. Without any, a new gateway port gets one address of each IP
	// version, and an existing one keeps its addresses.
	FixedIPs []FixedIP `json:"fixed_ips,omitempty"`

	NewPort PortIdentity `json:"new_port,omitzero"`
}

// PortIdentity is the ID and MAC of a port that a command may have to create.
type PortIdentity struct {
	ID  PortID `json:"id,omitempty"`
	MAC string `json:"mac,omitempty"`
}

// DeleteRouter removes a router and its gateway port. Conflict while it has interfaces.
type DeleteRouter struct {
	ID       RouterID `json:"id"`
	Revision uint64   `json:"revision,omitempty"` // 0: any
}

// AddRouterInterface attaches a router to the gateway address of Subnet, or gives it the unused
// Port. The IDs of the result are the port, its project, its network and the attached subnets.
type AddRouterInterface struct {
	Router  RouterID     `json:"router"`
	Subnet  SubnetID     `json:"subnet,omitempty"`
	Port    PortID       `json:"port,omitempty"`
	NewPort PortIdentity `json:"new_port,omitzero"`
}

// RemoveRouterInterface detaches a router from all the subnets of Port, or else from Subnet. The
// port is deleted with its last address. The result is like that of AddRouterInterface.
type RemoveRouterInterface struct {
	Router RouterID `json:"router"`
	Subnet SubnetID `json:"subnet,omitempty"`
	Port   PortID   `json:"port,omitempty"`
}

// ChangeRoutes adds and removes routes of a router and leaves its other routes alone. Adding a
// route that exists, or removing one that does not, is no error.
type ChangeRoutes struct {
	Router RouterID `json:"router"`
	Add    []Route  `json:"add,omitempty"`
	Remove []Route  `json:"remove,omitempty"`
}

// PutFloatingIP creates or updates a floating IP. Apply chooses its router, and its fixed address
// if that is empty and the target has only one. A new floating IP without an Address gets the
// lowest free one, from Subnet if that is set. Apply ignores Forwardings.
type PutFloatingIP struct {
	FloatingIP FloatingIP `json:"floating_ip"`
	Subnet     SubnetID   `json:"subnet,omitempty"`
	MAC        string     `json:"mac,omitempty"` // of the port of a new floating IP
}

// DeleteFloatingIP removes a floating IP with its port and its forwardings.
type DeleteFloatingIP struct {
	ID       FloatingIPID `json:"id"`
	Revision uint64       `json:"revision,omitempty"` // 0: any
}

// PutPortForwarding adds a forwarding to a floating IP, or replaces the one with the same ID.
type PutPortForwarding struct {
	FloatingIP FloatingIPID   `json:"floating_ip"`
	Forwarding PortForwarding `json:"forwarding"`
	Revision   uint64         `json:"revision,omitempty"` // of the floating IP; 0: any
}

// DeletePortForwarding removes a forwarding.
type DeletePortForwarding struct {
	FloatingIP FloatingIPID `json:"floating_ip"`
	ID         string       `json:"id"`
}

// Kind implements Op.
func (*PutRouter) Kind() Kind             { return 320 }
func (*DeleteRouter) Kind() Kind          { return 321 }
func (*AddRouterInterface) Kind() Kind    { return 322 }
func (*RemoveRouterInterface) Kind() Kind { return 323 }
func (*ChangeRoutes) Kind() Kind          { return 324 }
func (*PutFloatingIP) Kind() Kind         { return 326 }
func (*DeleteFloatingIP) Kind() Kind      { return 327 }
func (*PutPortForwarding) Kind() Kind     { return 328 }
func (*DeletePortForwarding) Kind() Kind  { return 329 }
