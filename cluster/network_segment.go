package cluster

// NetworkType says how the frames of a network travel between nodes.
type NetworkType string

// The network types. A flat network has the empty type, as every network had before there were
// others.
const (
	NetworkFlat  NetworkType = ""
	NetworkVLAN  NetworkType = "vlan"
	NetworkVXLAN NetworkType = "vxlan"
)

// IPv6Mode says how the guests of an IPv6 subnet configure their addresses.
type IPv6Mode string

// The IPv6 modes, in Neutron's spelling.
const (
	SLAAC           IPv6Mode = "slaac"
	DHCPv6Stateless IPv6Mode = "dhcpv6-stateless"
	DHCPv6Stateful  IPv6Mode = "dhcpv6-stateful"
)

// DHCPOption is one of a port's extra DHCP options, as its user wrote it.
type DHCPOption struct {
	Name      string `json:"name"`
	Value     string `json:"value"`
	IPVersion int    `json:"ip_version"`
}

// HostNetwork is what a node reports about its part in the cluster's networks.
type HostNetwork struct {
	Ready bool `json:"ready,omitempty"` // it can run private networks, routers and load balancers
	MTU   int  `json:"mtu,omitempty"`   // of the interface that carries its tunnels

	// DeadUplinks are the external networks whose upstream router does not answer this node.
	DeadUplinks []NetworkID `json:"dead_uplinks,omitempty"`

	Problems []string `json:"problems,omitempty"` // sentences for operators

	// The next three fields need command set 15.

	Tunnel      string         `json:"tunnel,omitempty"`      // its address for VXLAN; "": Node.Address
	BridgeMTUs  map[string]int `json:"bridge_mtus,omitempty"` // by physical network
	Unreachable []NetworkID    `json:"unreachable,omitempty"` // provider networks whose gateway does not answer it

	HAProxy bool `json:"haproxy,omitempty"` // it has that program

	// EncryptionStep is the last step of TunnelEncryption that it has carried out. EncryptionEpoch
	// rises whenever its kernel has lost its keys or its address changes, so that no key is used with
	// the same sequence numbers twice.
	EncryptionStep  uint64 `json:"encryption_step,omitempty"`
	EncryptionEpoch uint64 `json:"encryption_epoch,omitempty"`

	// ESPProbePassed says that the node has the key of a trial, and that every other node answers its
	// encrypted probes of ESPProbeMTU bytes. That is 0 while no tunnel is in use.
	ESPProbePassed bool `json:"esp_probe_passed,omitempty"`
	ESPProbeMTU    int  `json:"esp_probe_mtu,omitempty"`

	// Addresses are those of all its interfaces, sorted. See View.HostAccess.
	Addresses []string `json:"addresses,omitempty"`
}

// Reaches reports whether the node can attach ports to a network.
func (n *Node) Reaches(network *Network) bool {
	if network.Type == NetworkVXLAN {
		return n.Host.Network.Ready
	}
	_, ok := n.Bridges[network.Physical]
	return ok && (!network.NeedsSwitch() || n.Host.Network.Ready)
}

// The VXLAN network identifiers that Apply assigns.
const (
	FirstVNI = 1
	LastVNI  = 1<<24 - 2 // nodes probe their tunnels with the highest one
)
