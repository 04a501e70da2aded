package network

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet"
)

// TunnelSettings are the operator's choices for this host's VXLAN packets.
type TunnelSettings struct {
	Bind    netip.Addr // the node's address
	Address netip.Addr // invalid: Bind
	MTU     int        // of the path to the other hosts; 0: that of the interface with the address
}

// followTunnel moves the tunnels to the address in the node's record. The other hosts send to that
// address and admit only it, so a new setting takes effect when it is committed.
func (l *Loop) followTunnel(ctx context.Context) error {
	l.links.tunnelMu.Lock()
	defer l.links.tunnelMu.Unlock()
	view, _ := l.Cluster.Latest()
	address := l.Tunnel.Bind
	if self, ok := view.Node(l.Node); ok {
		address = cmp.Or(parseAddress(self.Host.Network.Tunnel), address)
	}
	if address == l.host.Tunnel() {
		return nil
	}
	if err := l.host.SetTunnel(ctx, address); err != nil {
		return err
	}
	l.Log.Info("tunnels use another address than before or than --bind", "address", address)
	l.plan()
	l.filterTunnels(ctx, true)
	return nil
}

// tunnelState is what a node should report about its tunnels.
type tunnelState struct {
	address  netip.Addr
	mtu      int // 0: unknown
	problems []string
}

func (l *Loop) tunnelState(view *cluster.View) tunnelState {
	return l.Tunnel.resolve(view, l.Node, hostnet.HasAddress, hostnet.MTUOf)
}

// resolve decides which address and MTU a node's tunnels have. A configured address that cannot be
// used leaves the tunnels where they are.
func (s TunnelSettings) resolve(view *cluster.View, id cluster.NodeID, has func(netip.Addr) bool, mtuOf func(netip.Addr) int) tunnelState {
	configured := cmp.Or(s.Address, s.Bind)
	t := tunnelState{address: configured}
	if obstacle := s.obstacle(view, id, has); obstacle != "" {
		t.address = s.Bind
		if self, ok := view.Node(id); ok {
			t.address = cmp.Or(parseAddress(self.Host.Network.Tunnel), s.Bind)
		}
		t.problems = append(t.problems, fmt.Sprintf("--tunnel-address %s %s; tunnels use %s", configured, obstacle, t.address))
	}
	t.mtu = mtuOf(t.address)
	switch {
	case s.MTU == 0 || t.address != configured:
	case t.mtu > 0 && t.mtu < s.MTU:
		t.problems = append(t.problems, fmt.Sprintf("--tunnel-mtu %d is larger than the MTU %d of the interface of %s", s.MTU, t.mtu, t.address))
	default:
		t.mtu = s.MTU
	}
	var strangers []string
	for n := range view.Nodes() {
		if n.ID != id && n.Host.Network.Ready && parseAddress(n.TunnelAddress()).Is4() != t.address.Is4() {
			strangers = append(strangers, n.Name)
		}
	}
	if strangers != nil {
		t.problems = append(t.problems, fmt.Sprintf("no tunnel can reach %s: all tunnel addresses must have the same IP version", nameSome(strangers)))
	}
	return t
}

// obstacle says why the configured address cannot be used, or returns "".
func (s TunnelSettings) obstacle(view *cluster.View, id cluster.NodeID, has func(netip.Addr) bool) string {
	if !s.Address.IsValid() || s.Address == s.Bind {
		return ""
	}
	for n := range view.Nodes() {
		if n.ID != id && slices.Contains([]string{n.Address, n.Host.Network.Tunnel}, s.Address.String()) {
			return "belongs to node " + n.Name
		}
	}
	if !has(s.Address) {
		return "is not an address of this host"
	}
	return ""
}
