package vswitch_test

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// Two tenants use the same addresses and MACs on the same two hosts. Each reaches only its own guests.
func TestApply_TenantsWithEqualAddressesStayApart(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	a, b := newTenant(t, 1, h1, h2), newTenant(t, 2, h1, h2)
	a1, a2 := a.guest(h1, 11, secured(allOut)), a.guest(h2, 12, secured(allOut, allIn))
	b1 := b.guest(h1, 11, spec.Guest{})
	b.guest(h2, 12, secured(allOut, allIn))
	b.device(h2, 13, false)
	ht.Serve(t, a2.ns, 22)

	for _, from := range []*placedPort{a1, b1} {
		ht.MustPing(t, from.ns, ip4(12))
		ht.MustPing(t, from.ns, ip6(12))
	}
	conn, seen, err := ht.Call(a1.ns, ssh(12), ht.Timeout)
	if err != nil || seen != ip4(11) {
		t.Fatalf("the server saw %s: %v", seen, err)
	}
	conn.Close()
	if _, _, err := ht.Call(b1.ns, ssh(12), ht.Timeout); err == nil {
		t.Error("the second tenant reached the first one's server")
	}
	ht.MustPing(t, b1.ns, ip4(13))
	ht.MustNotPing(t, a1.ns, ip4(13))
	ht.MustNotPing(t, a2.ns, ip4(11))
}

// Guests on a flat network reach each other and the outside. The provider bridge keeps its MAC and MTU.
func TestApply_FlatNetworkLeavesTheProviderBridgeAsItIs(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	ht.Configure(t, lab.Outside, "eth0", prefixes(1)...)
	before := ht.Link(t, h1.Dir.Host(), ht.ProviderBridge).Attrs()
	n := newProvider(t, h1, h2)
	n.mtu = 1400
	g1 := n.guest(h1, 11, secured(allOut))
	n.guest(h2, 12, secured(allIn))

	ht.MustPing(t, g1.ns, ip4(1))
	ht.MustPing(t, g1.ns, ip6(12))
	ht.MustPing(t, lab.Outside, ip4(12))
	ht.MustNotPing(t, lab.Outside, ip4(11))
	after := ht.Link(t, h1.Dir.Host(), ht.ProviderBridge).Attrs()
	if after.MTU != before.MTU || after.HardwareAddr.String() != before.HardwareAddr.String() {
		t.Errorf("the bridge changed from %s and %d to %s and %d", before.HardwareAddr, before.MTU, after.HardwareAddr, after.MTU)
	}

	// A bridge that the host uses and that has no ports would take the MAC of its first one.
	host := h2.Dir.Host()
	ht.Must(t, host.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "uplink"}}))
	ht.Configure(t, host, "uplink", prefixes(200)...)
	empty := ht.Link(t, host, "uplink").Attrs().HardwareAddr.String()
	h2.Apply(&spec.Network{ID: "isolated", MTU: 1500, Uplink: spec.Uplink{Bridge: "uplink"}})
	if got := ht.Link(t, host, "uplink").Attrs().HardwareAddr.String(); got != empty {
		t.Errorf("the empty bridge's MAC changed from %s to %s", empty, got)
	}
	// The operator's link has the name of a switch's uplink.
	h2.Apply(&spec.Network{ID: "isolated", MTU: 1450, Uplink: spec.Uplink{VNI: 5}})
	ns, err := h2.Dir.Get(spec.NetworkPrefix + "isolated")
	ht.Must(t, err)
	if kind := ht.Link(t, ns, spec.UplinkLink).Type(); kind != "vxlan" {
		t.Errorf("the uplink is a %s", kind)
	}
}

// Guests on one VLAN reach each other, and not those of another. A kernel without VLANs says so.
func TestApply_VLANsAreSeparateOrRefusedClearly(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	a, b := newProvider(t, h1, h2), newProvider(t, h1, h2)
	a.uplink.VLAN, b.uplink.VLAN, b.id = 7, 8, "other"
	if err := h1.Switches.Apply(t.Context(), a.spec(h1)); err != nil {
		if !strings.Contains(err.Error(), "the kernel has no 802.1Q support") {
			t.Fatal(err)
		}
		t.Skip("the refusal is clear, but this kernel cannot carry tagged traffic")
	}
	g := a.guest(h1, 11, secured(allOut))
	a.guest(h2, 12, secured(allIn))
	b.guest(h2, 13, spec.Guest{})
	h1.Restart()
	a.apply()
	ht.MustPing(t, g.ns, ip4(12))
	ht.MustNotPing(t, g.ns, ip4(13))
}

// The underlay is IPv6, and the MTU changes under running guests.
func TestApply_IPv6UnderlayAndANewMTU(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	for _, h := range []*ht.Host{h1, h2} {
		h.Tunnel = h.Tunnel6
		h.Restart()
		ht.Must(t, h.Switches.Protect(t.Context(), vswitch.Filter{Members: []netip.Addr{h1.Tunnel6, h2.Tunnel6}, Tunnels: true}))
	}
	n := newTenant(t, 1, h1, h2)
	n.mtu = 1300
	g, device := n.guest(h1, 11, secured(allOut)), n.device(h2, 12, false)
	ht.MustPing(t, g.ns, ip4(12))
	n.mtu = 1430
	n.apply()
	ht.Must(t, g.ns.LinkSetMTU(ht.Link(t, g.ns, "eth0"), n.mtu))
	ht.Must(t, ht.Ping(g.ns, ip6(12), n.mtu-48, ht.Timeout))
	if mtu := ht.Link(t, device.ns, spec.PeerName(device.ID)).Attrs().MTU; mtu != n.mtu {
		t.Errorf("the device's MTU is %d", mtu)
	}

	for _, p := range []*placedPort{g, device} {
		p.Down = true
		n.apply()
		ht.MustNotPing(t, g.ns, ip4(12))
		p.Down = false
		n.apply()
		ht.MustPing(t, g.ns, ip4(12))
	}
}

// One guest sends allowed and forbidden packets without pause, while rules change and the daemons
// restart. Every allowed packet arrives, and no other.
func TestApply_RestartsAndRuleChangesLoseNoPacket(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	n.sets = []spec.AddressSet{{ID: "peers", Prefixes: []netip.Prefix{single(ip4(11)), netip.PrefixFrom(ip4(32), 28)}}}
	fromPeers := []spec.Rule{{ID: "peers", Ingress: true, Protocol: 17, Min: 7, Max: 7, Set: "peers"}}
	g, server := n.guest(h1, 11, secured(allOut)), n.guest(h2, 12, secured(fromPeers))
	ht.MustPing(t, h1.Dir.Host(), h2.Tunnel)
	sender, receiver := openWire(t, g.ns, "eth0"), openWire(t, server.ns, "eth0")
	var changing sync.WaitGroup
	var done atomic.Bool
	defer changing.Wait()
	changing.Go(func() {
		defer done.Store(true)
		for i := range 6 {
			server.Guest = new(secured(allow(true, 6, 100+i, 200), fromPeers))
			for _, h := range n.hosts {
				if i%2 == 0 {
					h.Restart()
				}
				if err := h.Switches.Apply(t.Context(), n.spec(h)); err != nil {
					t.Error(err)
				}
			}
		}
	})
	for !done.Load() && !t.Failed() {
		check(t, sender, receiver,
			probe{"a forbidden packet", mac(11), mac(12), udp(ip4(11), ip4(12), 1, 8), false},
			probe{"an allowed packet", mac(11), mac(12), udp(ip4(11), ip4(12), 1, 7), true})
	}
}

// Somebody damages a switch. After Forget, Apply repairs it and removes what does not belong there.
func TestApply_RepairsAfterForget(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	g := n.guest(h1, 11, secured(allOut))
	peer := n.guest(h2, 12, secured(allIn, allOut))
	ns := n.namespace(h1)
	nft := func(script string) string {
		out, err := ns.Nft(t.Context(), script)
		ht.Must(t, err)
		return out
	}
	for _, damage := range []string{
		"flush ruleset",
		"add chain bridge vswitch old; add set bridge vswitch old { type ipv4_addr; }; insert rule bridge vswitch forward ip saddr != @old drop",
		"flush ruleset; table bridge vswitch { chain c { }; set distributed { type ipv4_addr; }; }",
	} {
		nft(damage)
		ht.Must(t, ns.LinkDel(ht.Link(t, ns, spec.UplinkLink)))
		ht.Must(t, h1.Switches.Apply(cancelled(), n.spec(h1))) // nothing has changed, as far as it knows
		h1.Switches.Forget(n.id)
		n.apply()
		ht.MustPing(t, g.ns, ip4(12))
		if rules := nft("list ruleset"); strings.Contains(rules, "@old") || strings.Contains(rules, "chain old") {
			t.Errorf("foreign rules are left:\n%s", rules)
		}
	}
	ht.MustNotPing(t, peer.ns, ip4(11))
	n.place(h2, 13).Guest = &spec.Guest{}
	if err := h1.Switches.Apply(cancelled(), n.spec(h1)); err != nil {
		t.Errorf("a new remote port needed nft: %v", err)
	}
}

// Ports are removed while the daemon is away, and then the network. No link is left, and the VNI is free.
func TestRemove_LeavesNothing(t *testing.T) {
	_, h, _ := twoHosts(t)
	ours := func() (names []string) {
		links, err := h.Dir.Host().LinkList()
		ht.Must(t, err)
		for _, l := range links {
			if name := l.Attrs().Name; strings.HasPrefix(name, "kn") {
				names = append(names, name)
			}
		}
		return names
	}
	n := newTenant(t, 1, h)
	kept, device := n.guest(h, 11, secured()), n.device(h, 12, false)
	n.guest(h, 13, secured())
	n.ports = n.ports[:2]
	h.Restart()
	n.apply()
	for _, name := range []string{spec.TapName("orphan"), "knt-operator"} {
		ht.Must(t, h.Dir.Host().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}}))
	}
	ht.Must(t, h.Switches.PruneHostLinks(func(token string) bool { return token == spec.Token(kept.ID) }))
	if names := ours(); len(names) != 3 || !slices.Contains(names, spec.TapName(kept.ID)) {
		t.Errorf("the host has %q, want one tap, one veth and the operator's link", names)
	}
	h.Restart()
	for range 2 {
		ht.Must(t, h.Switches.Remove(t.Context(), n.id))
	}
	networks, _ := h.Dir.List(spec.NetworkPrefix)
	links, _ := device.ns.LinkList()
	if names := ours(); len(names) != 1 || len(networks) != 0 || len(links) != 1 {
		t.Errorf("the links %q, the networks %q and %d links of the router are left", names, networks, len(links))
	}
	n.apply()
}

func TestApply_RefusesWhatCannotWork(t *testing.T) {
	_, h, _ := twoHosts(t)
	for message, n := range map[string]*spec.Network{
		"the MTU 0":                  {Uplink: spec.Uplink{VNI: 1}},
		"either a VNI or":            {MTU: 1500},
		"out of range":               {MTU: 1500, Uplink: spec.Uplink{VNI: 1 << 24}},
		`no bridge named "eth0"`:     {MTU: 1500, Uplink: spec.Uplink{Bridge: "eth0"}},
		"either a guest or a device": {MTU: 1500, Uplink: spec.Uplink{VNI: 1}, Ports: []spec.Port{{ID: "p"}}},
	} {
		n.ID = "bad"
		if err := h.Switches.Apply(t.Context(), n); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("the error is %v, want %q", err, message)
		}
	}
}
