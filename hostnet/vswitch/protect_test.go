package vswitch_test

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// VXLAN packets reach a guest only from a member, over the underlay and for the tunnel address.
func TestProtect_OnlyMembersReachTheTunnel(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	host, n := h1.Dir.Host(), newTenant(t, 1, h1, h2)
	guest := openWire(t, n.guest(h1, 11, spec.Guest{}).ns, "eth0")
	public, stranger := netip.MustParseAddr("198.51.100.2"), netip.MustParseAddr("192.0.2.99")
	ht.Configure(t, host, ht.ProviderBridge, netip.PrefixFrom(public, 24))
	underlay, provider := openWire(t, h2.Dir.Host(), "eth0"), openWire(t, lab.Outside, "eth0")
	vxlan := func(name, link string, vni byte, from, to netip.Addr, passes bool) probe {
		inner := slices.Concat([]byte{8, 0, 0, 0, 0, 0, vni, 0}, broadcast[:], []byte{2, 0, 0, 0, 0, 1}, other(0x8137))
		return probe{name, mac(99), spec.MAC(ht.Link(t, host, link).Attrs().HardwareAddr), udp(from, to, 1, spec.TunnelPort, inner...), passes}
	}
	check(t, provider, guest, vxlan("without protection, a forged packet", ht.ProviderBridge, 1, h2.Tunnel, h1.Tunnel, true))

	protect := func() {
		ht.Must(t, h1.Switches.Protect(t.Context(), vswitch.Filter{Members: []netip.Addr{h2.Tunnel}, Tunnels: true}))
	}
	for range 2 {
		protect()
		check(t, provider, guest,
			vxlan("a member's address on the provider bridge", ht.ProviderBridge, 1, h2.Tunnel, h1.Tunnel, false),
			vxlan("a packet for another address of the host", ht.ProviderBridge, 1, ht.Upstream.Addr(), public, false))
		check(t, underlay, guest,
			vxlan("a stranger's packet", "eth0", 1, stranger, h1.Tunnel, false),
			vxlan("a member's packet", "eth0", 1, h2.Tunnel, h1.Tunnel, true))
		_, err := host.Nft(t.Context(), "flush ruleset")
		ht.Must(t, err)
	}

	// The operator's own tunnel on the same port keeps working.
	ht.Must(t, host.LinkAdd(&netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: "theirs", Flags: net.FlagUp}, VxlanId: 7, Port: spec.TunnelPort}))
	protect()
	check(t, underlay, openWire(t, host, "theirs"), vxlan("the operator's VNI", "eth0", 7, stranger, h1.Tunnel, true))
	check(t, underlay, guest, vxlan("a stranger's packet", "eth0", 1, stranger, h1.Tunnel, false))
	if err := h1.Switches.Protect(cancelled(), vswitch.Filter{Members: []netip.Addr{h2.Tunnel}, Tunnels: true}); err != nil {
		t.Errorf("Protect ran nft although nothing had changed: %v", err)
	}
}
