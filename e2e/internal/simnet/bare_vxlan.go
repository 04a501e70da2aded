package simnet

import (
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// The daemon filters its own port, and not this one.
const (
	barePort = 8472
	bareVNI  = 1
	bareMTU  = 1450
)

// NewTunnelledGuest starts a guest on a bridge with a VXLAN device to another host, which the cluster has
// nothing to do with. A host can have one such guest.
func (c *Client) NewTunnelledGuest(name string, host, peer *lab.Host, address netip.Prefix) *Guest {
	return c.startGuest(name, Port{Addresses: []netip.Prefix{address}}, func(g *Guest) error {
		bridge := &netlink.Bridge{LinkAttrs: netlink.NewLinkAttrs()}
		bridge.Name, bridge.Flags, bridge.MTU = "bare", net.FlagUp, bareMTU
		err := onHost(host, func() error {
			if err := netlink.LinkAdd(bridge); err != nil {
				return err
			}
			attrs := netlink.NewLinkAttrs()
			attrs.Name, attrs.MasterIndex, attrs.Flags, attrs.MTU = "bare-vxlan", bridge.Index, net.FlagUp, bareMTU
			return netlink.LinkAdd(&netlink.Vxlan{LinkAttrs: attrs, VxlanId: bareVNI, Port: barePort, UDPCSum: true,
				SrcAddr: net.ParseIP(host.Address()), Group: net.ParseIP(peer.Address())})
		})
		if err != nil {
			return err
		}
		return g.attachTo(host, bridge.Name)
	})
}
