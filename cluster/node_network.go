package cluster

import (
	"cmp"
	"slices"
)

// MaxUnreachable is how many networks a node's record can name as unreachable.
const MaxUnreachable = 64

// TunnelAddress returns the address at which the node sends and receives VXLAN packets.
func (n *Node) TunnelAddress() string { return cmp.Or(n.Host.Network.Tunnel, n.Address) }

// CutOffFrom reports whether the node has found that a provider network's gateway does not answer it.
func (n *Node) CutOffFrom(id NetworkID) bool { return slices.Contains(n.Host.Network.Unreachable, id) }

// BridgeMTUs returns the smallest and the largest MTU of the nodes' bridges for a physical network.
// Both are 0 if no node has reported one.
func (v *View) BridgeMTUs(physical string) (smallest, largest int) {
	for n := range v.Nodes() {
		if mtu := n.Host.Network.BridgeMTUs[physical]; mtu > 0 {
			smallest, largest = min(cmp.Or(smallest, mtu), mtu), max(largest, mtu)
		}
	}
	return smallest, largest
}

// check checks the fields that command set 15 added.
func (h *HostNetwork) check() *Error {
	if h.Tunnel != "" {
		if err := checkAddress("The node's tunnel address", h.Tunnel); err != nil {
			return err
		}
	}
	for _, a := range h.Addresses {
		if err := checkAddress("The node's address", a); err != nil {
			return err
		}
	}
	return firstOf(
		checkAmount("The number of the node's addresses", int64(len(h.Addresses)), 0, MaxHostAddresses),
		checkAmount("The number of the node's unreachable networks", int64(len(h.Unreachable)), 0, MaxUnreachable),
		checkAmount("The number of the node's bridge MTUs", int64(len(h.BridgeMTUs)), 0, maxBridges),
	)
}

// followEncryption keeps a report from a stale view from lowering the node's step or epoch. A new
// tunnel address raises the epoch, so that a return to the old one does not bring its keys back.
func (n *Node) followEncryption(old *Node) {
	now, was := &n.Host.Network, &old.Host.Network
	now.EncryptionStep, now.EncryptionEpoch = max(now.EncryptionStep, was.EncryptionStep), max(now.EncryptionEpoch, was.EncryptionEpoch)
	if now.EncryptionStep > 0 && n.TunnelAddress() != old.TunnelAddress() {
		now.EncryptionEpoch++
	}
}

// startWithEncryption gives a new cluster its first tunnel key, so that it never sends plain text.
// Without a secret it records the choice of plain text.
func (s nodeState) startWithEncryption(secret []byte) {
	next := s.t.chosen()
	next.Revision, next.Tunnel.Encrypt, next.Tunnel.Plain = s.t.meta.Index, len(secret) > 0, len(secret) == 0
	s.t.settings = &next
	if next.Tunnel.Encrypt {
		key := TunnelKey{Number: 1, Secret: secret, Created: s.t.meta.Time}
		s.network().putTunnelEncryption(&TunnelEncryption{Step: 1, Keys: []TunnelKey{key}, Send: 1, Required: true})
	}
}
