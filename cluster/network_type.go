package cluster

import (
	"cmp"
	"net/netip"
)

// MaxVLAN is the highest VLAN ID that a network can have (IEEE 802.1Q).
const MaxVLAN = 4094

// The sizes that the MTU of a private network follows from, in bytes.
const (
	defaultUnderlayMTU = 1500
	vxlanOverIPv4      = 50 // the outer IP, UDP and VXLAN headers, and the inner Ethernet header
	vxlanOverIPv6      = 70
	espOverhead        = 40 // ESP's header, IV, padding, trailer and integrity check value
)

// PrivateMTU returns the default and maximum MTU of a private network: what fits into a tunnel on
// every node that can run one.
func (v *View) PrivateMTU() int { return tablesOf(v).privateMTU() }

func (t *tables) privateMTU() int {
	underlay, overhead := 0, vxlanOverIPv4
	for n := range values(&t.nodes) {
		if a, err := netip.ParseAddr(n.TunnelAddress()); err == nil && a.Unmap().Is6() {
			overhead = vxlanOverIPv6
		}
		if host := n.Host.Network; host.Ready && host.MTU > 0 && (underlay == 0 || host.MTU < underlay) {
			underlay = host.MTU
		}
	}
	if t.chosen().Tunnel.Encrypt {
		overhead += espOverhead
	}
	return min(cmp.Or(underlay, defaultUnderlayMTU), maxMTU) - overhead
}

// checkSegment checks the type, segment and MTU of a network. old is empty for a new network.
func (t *tables) checkSegment(n, old *Network) *Error {
	if old.ID != "" && (n.Type != old.Type || n.Segment != old.Segment || n.Type != NetworkFlat && n.Physical != old.Physical) {
		return Errorf(Invalid, "The type and segment of network %s cannot be changed.", n.ID)
	}
	switch n.Type {
	case NetworkFlat:
		return checkAmount("The segmentation ID of a flat network", int64(n.Segment), 0, 0)
	case NetworkVLAN:
		return t.checkVLAN(n)
	case NetworkVXLAN:
		return t.checkVXLAN(n, old)
	}
	return InvalidOperation("network_type value '%.40s' not supported.", n.Type).WithReason("InvalidInput")
}

func (t *tables) checkVLAN(n *Network) *Error {
	if n.Physical == "" {
		return InvalidOperation("a VLAN network needs a physical_network.").WithReason("InvalidInput")
	}
	if n.Segment < 1 || n.Segment > MaxVLAN {
		return InvalidOperation("segmentation_id out of range (1 through %d).", MaxVLAN).WithReason("InvalidInput")
	}
	for other := range values(&t.networks) {
		if other.Type == NetworkVLAN && other.Physical == n.Physical && other.Segment == n.Segment && other.ID != n.ID {
			return Errorf(Conflict, "Unable to create the network. The VLAN %d on physical network %s is in use.",
				n.Segment, n.Physical).WithReason("VlanIdInUse")
		}
	}
	return nil
}

func (t *tables) checkVXLAN(n, old *Network) *Error {
	if n.Physical != "" {
		return InvalidOperation("provider:physical_network specified for vxlan network.").WithReason("InvalidInput")
	}
	if n.Segment > LastVNI {
		return InvalidOperation("segmentation_id out of range (%d through %d).", FirstVNI, LastVNI).
			WithReason("InvalidInput")
	}
	if owner, taken := t.vnis.Get(sortable(uint64(n.Segment))); taken && n.Segment != 0 && owner != string(n.ID) {
		return Errorf(Conflict, "Unable to create the network. The tunnel ID %d is in use.", n.Segment).WithReason("TunnelIdInUse")
	}
	// A network keeps its MTU when a node with a smaller one joins.
	if limit := t.privateMTU(); n.MTU != old.MTU && n.MTU > limit {
		return InvalidOperation("Requested MTU is too big, maximum is %d.", limit).WithReason("InvalidInput")
	}
	return nil
}
