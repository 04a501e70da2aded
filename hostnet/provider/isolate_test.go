package provider_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The provider network reaches a host through a bridge on which it has no address, until that is isolated.
func TestIsolate_TakesTheHostOffABridgeWithoutAnAddress(t *testing.T) {
	t.Parallel()
	const bridge = ht.ProviderBridge
	lab := ht.New(t)
	h := lab.AddHost()
	host := h.Dir.Host()
	ht.Configure(t, host, bridge, netip.PrefixFrom(spec.MAC(ht.Link(t, host, bridge).Attrs().HardwareAddr).LinkLocal(), 64))
	ht.Configure(t, lab.Outside, "eth0", netip.MustParsePrefix("192.0.2.200/24"))
	ht.Nft(t, host, "table ip test { chain input { type filter hook input priority 0; icmp type echo-request counter; }; }")
	pingArrives := func() bool {
		before := ht.Nft(t, host, "list table ip test")
		_ = ht.Ping(lab.Outside, h.Tunnel, 56, ht.Silence) // the answer leaves by the underlay
		return ht.Nft(t, host, "list table ip test") != before
	}
	arrived := false
	for try := 0; try < 3 && !arrived; try++ {
		arrived = pingArrives()
	}
	if !arrived {
		t.Error("the host's underlay address cannot be reached through the bridge")
	}
	var announced []netip.Addr
	ht.Must(t, provider.Isolate(host, bridge, func(_ netlink.Link, a netip.Addr) error {
		announced = append(announced, a)
		return nil
	}))
	if left, err := host.AddrList(ht.Link(t, host, bridge), netlink.FAMILY_ALL); pingArrives() || len(left) > 0 || err != nil {
		t.Errorf("the host can still be reached through the bridge, which has the addresses %v (%v)", left, err)
	}
	if !slices.Contains(announced, h.Tunnel) {
		t.Errorf("the addresses %v were announced, and not %s", announced, h.Tunnel)
	}

	// The operator later gives the host an address on the bridge.
	ht.Configure(t, host, bridge, netip.MustParsePrefix("203.0.113.1/24"))
	ht.Configure(t, lab.Outside, "eth0", netip.MustParsePrefix("203.0.113.2/24"))
	if err := ht.Ping(lab.Outside, netip.MustParseAddr("203.0.113.1"), 56, ht.Timeout); err != nil {
		t.Errorf("the bridge's own address does not answer: %v", err)
	}
}

func TestIsolate_LeavesABridgeWithARoute(t *testing.T) {
	t.Parallel()
	host := ht.New(t).AddHost().Dir.Host()
	ht.Configure(t, host, ht.ProviderBridge, netip.MustParsePrefix("fe80::1/64"))
	bridge := ht.Link(t, host, ht.ProviderBridge)
	guests, err := netlink.ParseIPNet("2001:db8:7::/64")
	ht.Must(t, err)
	ht.Must(t, host.RouteAdd(&netlink.Route{LinkIndex: bridge.Attrs().Index, Dst: guests}))
	ht.Must(t, provider.Isolate(host, ht.ProviderBridge, func(netlink.Link, netip.Addr) error { return nil }))
	if left, err := host.AddrList(bridge, netlink.FAMILY_V6); len(left) == 0 || err != nil {
		t.Errorf("the bridge has lost its address (%v)", err)
	}
}
