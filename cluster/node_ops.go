package cluster

// InitCluster creates the cluster: its CA, its first node, the built-in roles, and the first
// project and administrator. It is refused if the cluster already exists.
type InitCluster struct {
	Authority Authority `json:"authority"`
	Node      Node      `json:"node"`
	Roles     []Role    `json:"roles"`
	Project   Project   `json:"project"`
	Admin     User      `json:"admin"`

	NeutronDefaults bool   `json:"neutron_defaults,omitempty"` // see Settings
	APIAddress      string `json:"api_address,omitempty"`      // see Settings

	GuestOverheadMiB int64 `json:"guest_overhead_mib,omitempty"` // see Settings

	ShortLease bool `json:"short_lease,omitempty"` // sets Lease.Freeze to NewClusterFreeze

	// TunnelSecret is the first secret of encrypted tunnels. PlainTunnels turns their encryption off.
	TunnelSecret []byte `json:"tunnel_secret,omitempty"`
	PlainTunnels bool   `json:"plain_tunnels,omitempty"`
}

// PutAuthority replaces the cluster's CA and keys. It is refused with Stale unless
// Authority.Revision is the current one.
type PutAuthority struct {
	Authority Authority `json:"authority"`
}

// PutJoinToken adds a join token.
type PutJoinToken struct {
	Token JoinToken `json:"token"`
}

// DeleteJoinToken withdraws a join token. NotFound when there is none.
type DeleteJoinToken struct {
	ID TokenID `json:"id"`
}

// EnrolNode consumes one use of a join token and adds a node. Apply checks the hash of the secret
// again, although the proposer has. Repeating it with the same token, key, name and address, as
// after a lost reply, changes nothing.
//
// It is refused with Unauthorized if the token is unknown, and with Forbidden if it is expired or
// used up. It is refused with Conflict if the node's ID was removed or was enrolled with another
// token, or if its name or address belongs to another node.
type EnrolNode struct {
	Token  TokenID `json:"token"`
	Secret Hash    `json:"secret"` // SHA-256 of the secret
	Node   Node    `json:"node"`

	// Authority, unless 0, is the Revision of the Authority that signed the node's certificates.
	// The command is refused with Stale if that has changed, because a certificate signed just
	// before a rotation ended would not be accepted.
	Authority uint64 `json:"authority,omitempty"`
}

// UpdateNode records what a node says about itself: capacity, host facts, bridges, version, name. Address (see RelocateNode), zone,
// voter preference, role, service state, number and time of enrolment stay as they are in the state.
type UpdateNode struct {
	Node Node `json:"node"`
}

// SetNodeService sets a node's ServiceState for an operator. It is refused with Stale if Revision
// is set and the node has changed since.
type SetNodeService struct {
	ID       NodeID       `json:"id"`
	Service  ServiceState `json:"service"`
	Revision uint64       `json:"revision,omitempty"` // of the node when it was decided; 0: whatever it is
}

// RemoveNode removes a node permanently: its ID can never enrol or vote again. It is refused with
// Conflict while the node has instances or local volumes, unless Force is set. Force leaves the
// instances in error and without a node.
type RemoveNode struct {
	ID    NodeID `json:"id"`
	Force bool   `json:"force,omitempty"`

	// Copies takes replicas into account. Without Force, a node that holds a current replica is not
	// removed. With Force, the instances whose data is also complete elsewhere fail over. That is
	// refused with Conflict if one of them may still run on the node and no operator has confirmed
	// that the node is down.
	Copies bool `json:"copies,omitempty"`

	// Writers takes into account all guests that may still run on the node. Until an operator
	// confirms that the node is down, the removal is refused with Conflict while an instance is
	// live-migrating to it. With Force, it is also refused while a guest there may write to a
	// volume that others can attach, or an instance waits for the node's cleanup.
	Writers bool `json:"writers,omitempty"`
}

// Kind implements Op.
func (*InitCluster) Kind() Kind     { return 1 }
func (*PutAuthority) Kind() Kind    { return 2 }
func (*PutJoinToken) Kind() Kind    { return 3 }
func (*DeleteJoinToken) Kind() Kind { return 4 }
func (*EnrolNode) Kind() Kind       { return 5 }
func (*UpdateNode) Kind() Kind      { return 6 }
func (*SetNodeService) Kind() Kind  { return 7 }
func (*RemoveNode) Kind() Kind      { return 8 }
