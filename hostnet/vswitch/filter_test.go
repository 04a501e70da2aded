package vswitch_test

import (
	"net/netip"
	"slices"
	"testing"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

var (
	any4, any6 = netip.IPv4Unspecified(), netip.IPv6Unspecified()
	all4, all6 = netip.MustParseAddr("255.255.255.255"), netip.MustParseAddr("ff02::1")
)

// A secured guest whose rules allow everything sends well-formed and forged frames to a guest that
// filters nothing.
func TestAntiSpoofing_OnlyAGuestsOwnAddressesPass(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	guest := secured(allOut)
	guest.Pairs = []spec.AddressPair{
		{Prefix: netip.PrefixFrom(ip4(64), 28), MAC: mac(11)}, {Prefix: netip.PrefixFrom(ip6(64), 123), MAC: mac(11)},
		{Prefix: single(ip4(50)), MAC: mac(50)},
	}
	sender, receiver := openWire(t, n.guest(h1, 11, guest).ns, "eth0"), openWire(t, n.guest(h2, 12, spec.Guest{}).ns, "eth0")
	me, you, local := mac(11), mac(12), mac(11).LinkLocal()
	firstFragment := []byte{60, 0, 0, 1, 0, 0, 0, 9}
	probes := []probe{
		{"a forged MAC", mac(13), you, udp(ip4(11), ip4(12), 1, 2), false},
		{"a forged IPv4 address", me, you, udp(ip4(13), ip4(12), 1, 2), false},
		{"a forged IPv6 address", me, you, udp(ip6(13), ip6(12), 1, 2), false},
		{"a forged link-local address", me, you, udp(mac(13).LinkLocal(), ip6(12), 1, 2), false},
		{"a pair's address from another MAC", me, you, udp(ip4(50), ip4(12), 1, 2), false},
		{"ARP for another address", me, broadcast, arp(2, me, ip4(13), ip4(12)), false},
		{"ARP for another MAC", me, broadcast, arp(2, mac(13), ip4(11), ip4(12)), false},
		{"ARP from another MAC", mac(13), broadcast, arp(2, me, ip4(11), ip4(12)), false},
		{"an advertisement of another address", me, you, icmp(ip6(11), all6, 136, 0, ip6(96).AsSlice()...), false},
		{"a duplicate address probe for another address", me, you, icmp(any6, all6, 135, 0, ip6(12).AsSlice()...), false},
		{"a DHCP answer", me, broadcast, udp(ip4(11), all4, 67, 68), false},
		{"a DHCP answer from another port", me, broadcast, udp(ip4(11), all4, 1067, 68), false},
		{"a DHCPv6 answer", me, you, udp(local, ip6(12), 547, 546), false},
		{"a DHCPv6 answer from another port", me, you, udp(local, ip6(12), 1547, 546), false},
		{"a DHCP answer to a relay", me, you, udp(ip4(11), ip4(12), 67, 67), false},
		{"an IPv4 router advertisement", me, you, icmp(ip4(11), ip4(12), 9, 0), false},
		{"a router advertisement", me, you, icmp(local, all6, 134, 0), false},
		{"a router advertisement behind options", me, you, ip(local, all6, 60, []byte{58, 0, 1, 4, 0, 0, 0, 0, 134, 0, 0, 0}), false},
		{"a fragment without its transport header", me, you, ip(local, all6, 44, firstFragment, []byte{58, 9}, make([]byte, 6)), false},
		{"a redirect", me, you, icmp(ip4(11), ip4(12), 5, 1), false},
		{"an IPv6 redirect", me, you, icmp(local, ip6(12), 137, 0), false},
		{"data without an address", me, you, udp(any4, ip4(12), 1, 2), false},
		{"a VLAN tag", me, you, inVLAN(udp(ip4(11), ip4(12), 1, 2)), false},
		{"a VLAN tag before IPv6", me, you, inVLAN(udp(ip6(11), ip6(12), 1, 2)), false},
		{"a claim", me, broadcast, other(0x88b5), false},
		{"another protocol", me, you, other(0x8137), false},
		{"IPv4", me, you, udp(ip4(11), ip4(12), 1, 2), true},
		{"IPv6", me, you, udp(ip6(11), ip6(12), 1, 2), true},
		{"a pair's range", me, you, udp(ip4(70), ip4(12), 1, 2), true},
		{"a pair's MAC", mac(50), you, udp(ip4(50), ip4(12), 1, 2), true},
		{"ARP for a pair", me, broadcast, arp(1, mac(50), ip4(50), ip4(50)), true},
		{"an ARP probe", me, broadcast, arp(1, me, any4, ip4(11)), true},
		{"an advertisement of a pair's address", me, you, icmp(local, all6, 136, 0, ip6(95).AsSlice()...), true},
		{"a duplicate address probe", me, you, icmp(any6, all6, 135, 0, local.AsSlice()...), true},
		{"a listener report without an address", me, you, ip(any6, all6, 0, []byte{58, 0, 5, 2, 0, 0, 1, 0, 143, 0, 0, 0}), true},
		{"a router solicitation", me, you, icmp(any6, all6, 133, 0), true},
		{"a DHCP request", me, broadcast, udp(any4, all4, 68, 67), true},
		{"a DHCPv6 request", me, you, udp(local, all6, 546, 547), true},
		{"QEMU's announcement", me, broadcast, other(0x8035, 0, 1, 8, 0, 6, 4, 0, 3), true},
	}
	check(t, sender, receiver, probes...)
	guest.Stateless = true // without reassembly, the rules alone must stop fragments
	n.change(n.ports[0], guest)
	check(t, sender, receiver, probes...)
}

// A guest without port security sends to a secured one, whose rules allow a few kinds of traffic.
func TestSecurityGroups_AllowWhatTheRulesName(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	n.sets = []spec.AddressSet{{ID: "peers", Prefixes: []netip.Prefix{single(ip4(20)), netip.PrefixFrom(ip4(32), 28)}}}
	guest := secured(allow(true, 17, 100, 200), allow(true, 112, -1, -1), allow(true, 1, 13, 0), allow(true, 132, 9, 9), []spec.Rule{
		{ID: "set", Ingress: true, Protocol: 4, Min: -1, Max: -1, Set: "peers"},
		{ID: "prefix", Ingress: true, IPv6: true, Protocol: -1, Min: -1, Max: -1, Remote: netip.PrefixFrom(ip6(32), 124)},
		{ID: "routing header", Ingress: true, IPv6: true, Protocol: 43, Min: -1, Max: -1},
		{ID: "missing set", Ingress: true, Protocol: -1, Min: -1, Max: -1, Set: "missing"},
	})
	sender, receiver := openWire(t, n.guest(h1, 11, spec.Guest{}).ns, "eth0"), openWire(t, n.guest(h2, 12, guest).ns, "eth0")
	me, you, vrrp := mac(11), mac(12), spec.MAC{1, 0, 0x5e, 0, 0, 18}
	check(t, sender, receiver,
		probe{"a port below the range", me, you, udp(ip4(11), ip4(12), 100, 99), false},
		probe{"a port above the range", me, you, udp(ip6(11), ip6(12), 100, 201), false},
		probe{"another ICMP type", me, you, icmp(ip4(11), ip4(12), 8, 0), false},
		probe{"another ICMP code", me, you, icmp(ip4(11), ip4(12), 13, 1), false},
		probe{"an address outside the set", me, you, ip(ip4(21), ip4(12), 4), false},
		probe{"a VLAN tag", me, you, inVLAN(udp(ip4(11), ip4(12), 1, 100)), false},
		probe{"a router advertisement", me, you, icmp(me.LinkLocal(), all6, 134, 0), false},
		probe{"another multicast protocol", me, vrrp, ip(ip4(11), netip.MustParseAddr("224.0.0.18"), 89), false},
		probe{"the first port", me, you, udp(ip4(11), ip4(12), 1, 100), true},
		probe{"the last port", me, you, udp(ip6(11), ip6(12), 1, 200), true},
		probe{"the ICMP type", me, you, icmp(ip4(11), ip4(12), 13, 0), true},
		probe{"SCTP", me, you, ip(ip4(11), ip4(12), 132, be16(1), be16(9)), true},
		probe{"VRRP", me, vrrp, ip(ip4(11), netip.MustParseAddr("224.0.0.18"), 112), true},
		probe{"a member of the set", me, you, ip(ip4(20), ip4(12), 4), true},
		probe{"a range of the set", me, you, ip(ip4(40), ip4(12), 4), true},
		probe{"a routing header", me, you, ip(ip6(11), ip6(12), 43, []byte{59, 0, 0, 0, 0, 0, 0, 0}), true},
		probe{"the prefix", me, you, udp(ip6(40), ip6(12), 1, 2), true},
	)
	n.sets = []spec.AddressSet{{ID: "peers", Prefixes: []netip.Prefix{single(ip4(21)), netip.PrefixFrom(ip4(32), 29)}}}
	n.apply()
	check(t, sender, receiver,
		probe{"a former member", me, you, ip(ip4(20), ip4(12), 4), false},
		probe{"a former range", me, you, ip(ip4(40), ip4(12), 4), false},
		probe{"the smaller range", me, you, ip(ip4(39), ip4(12), 4), true},
		probe{"a new member", me, you, ip(ip4(21), ip4(12), 4), true},
	)
	n.change(n.ports[1], secured(allIn)) // its sets are deleted
	check(t, sender, receiver, probe{"anything", me, you, ip(ip4(20), ip4(12), 4), true})
}

// Replies pass a stateful port while the rule that allowed the connection exists, and no longer.
func TestSecurityGroups_AConnectionEndsWithItsRule(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	client, server := n.guest(h1, 11, secured(allow(false, 17, 53, 53), allow(false, 6, 22, 22))), n.guest(h2, 12, spec.Guest{})
	ht.Serve(t, server.ns, 22)
	conn, _, err := ht.Call(client.ns, ssh(12), ht.Timeout)
	ht.Must(t, err)
	defer conn.Close()
	near, far := openWire(t, client.ns, "eth0"), openWire(t, server.ns, "eth0")
	check(t, near, far, probe{"a query", mac(11), mac(12), udp(ip4(11), ip4(12), 999, 53), true})
	check(t, far, near,
		probe{"an answer to no query", mac(12), mac(11), udp(ip4(12), ip4(11), 53, 998), false},
		probe{"an answer", mac(12), mac(11), udp(ip4(12), ip4(11), 53, 999), true},
		probe{"an error about the query", mac(12), mac(11), icmp(ip4(12), ip4(11), 3, 4, udp(ip4(11), ip4(12), 999, 53)[2:]...), true})

	n.change(client, secured(allow(false, 6, 22, 22)))
	check(t, far, near, probe{"an answer without its rule", mac(12), mac(11), udp(ip4(12), ip4(11), 53, 999), false})
	ht.Must(t, ht.Echo(conn, ht.Timeout))
	n.change(client, secured())
	if ht.Echo(conn, ht.Silence) == nil {
		t.Error("the TCP connection outlived its rule")
	}
}

// A port is deleted and a new one gets its address. The old port's peer cannot pass the new one's rules.
func TestSecurityGroups_ANewPortInheritsNoConnections(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	far := openWire(t, n.guest(h2, 12, spec.Guest{}).ns, "eth0")
	near := openWire(t, n.guest(h1, 11, secured(allOut)).ns, "eth0")
	check(t, near, far, probe{"a query", mac(11), mac(12), udp(ip4(11), ip4(12), 53, 999), true})
	n.ports = n.ports[:1]
	n.apply()
	near = openWire(t, n.guest(h1, 11, secured(allOut)).ns, "eth0")
	check(t, far, near,
		probe{"an answer to the old port", mac(12), mac(11), udp(ip4(12), ip4(11), 999, 53), false},
		probe{"ARP", mac(12), mac(11), arp(1, mac(12), ip4(12), ip4(11)), true})
}

// A stateless port needs a rule for replies, also next to a stateful one. Fragments pass both kinds.
func TestSecurityGroups_StatelessPortsAndFragments(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	requests := slices.Concat(allow(true, 1, 8, -1)[:1], allow(true, 58, 128, -1)[1:])
	replies := slices.Concat(allow(true, 1, 0, -1)[:1], allow(true, 58, 129, -1)[1:])
	stateless := func(rules ...[]spec.Rule) spec.Guest {
		g := secured(rules...)
		g.Stateless = true
		return g
	}
	g := n.guest(h1, 11, stateless(allOut))
	n.guest(h1, 12, secured(requests))
	n.guest(h2, 13, secured(requests))
	ht.MustNotPing(t, g.ns, ip4(12))
	n.change(g, stateless(allOut, replies))
	for _, to := range []netip.Addr{ip4(12), ip6(12), ip4(13), ip6(13)} {
		ht.Must(t, ht.Ping(g.ns, to, 5000, ht.Timeout))
	}
}

// Guests without port security use foreign MACs across hosts, and a pair's MAC moves between hosts.
// None of them gets the frames of another port.
func TestApply_ForeignMACsWorkButStealNothing(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	paired := secured(allIn, allOut)
	paired.Pairs = []spec.AddressPair{{Prefix: single(ip4(50)), MAC: mac(50)}}
	w := map[int]wire{}
	for number, host := range map[int]*ht.Host{11: h1, 12: h2} {
		w[number] = openWire(t, n.guest(host, number, spec.Guest{}).ns, "eth0")
		w[number+10] = openWire(t, n.guest(host, number+10, paired).ns, "eth0")
	}
	check(t, w[11], w[12],
		probe{"a claim", mac(11), broadcast, other(0x88b5), false},
		probe{"a claim behind a VLAN tag", mac(11), broadcast, inVLAN(other(0x88b5)), false},
		probe{"a frame between nested guests", mac(91), mac(92), inVLAN(other(0x8137)), true},
		probe{"a frame from a local port's MAC", mac(21), broadcast, other(0x8137), true},
		probe{"a frame from a remote port's MAC", mac(22), broadcast, other(0x8137), true})
	check(t, w[12], w[11], probe{"its answer", mac(92), mac(91), other(0x8137), true})
	check(t, w[21], w[22], probe{"a frame for the remote port", mac(21), mac(22), udp(ip4(21), ip4(22), 1, 2), true})
	check(t, w[22], w[21],
		probe{"a flooded frame at a secured port", mac(22), mac(99), udp(ip4(22), ip4(21), 3, 4), false},
		probe{"a frame for the local port", mac(22), mac(21), udp(ip4(22), ip4(21), 3, 4), true})
	for _, holder := range []int{21, 22} {
		check(t, w[holder], w[11], probe{"a gratuitous ARP", mac(50), broadcast, arp(1, mac(50), ip4(50), ip4(50)), true})
		check(t, w[11], w[holder], probe{"a frame for the pair's MAC", mac(11), mac(50), udp(ip4(11), ip4(50), 1, 2), true})
	}
}

// The operator's DHCP servers and routers reach a guest that has no rules. Tagged frames, the MAC of
// a distributed port and VXLAN for members stay inside the switch.
func TestProviderUplink_FiltersWhatMustNotCross(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	n := newProvider(t, h1)
	outside := openWire(t, lab.Outside, "eth0")
	closed, open := openWire(t, n.guest(h1, 11, secured()).ns, "eth0"), openWire(t, n.guest(h1, 12, spec.Guest{}).ns, "eth0")
	router := n.device(h1, 1, true)
	check(t, outside, closed,
		probe{"data", mac(99), mac(11), udp(ip4(99), ip4(11), 1, 2), false},
		probe{"a DHCP answer", mac(99), broadcast, udp(ip4(99), all4, 67, 68), true},
		probe{"a router advertisement", mac(99), mac(11), icmp(mac(99).LinkLocal(), all6, 134, 0), true})
	check(t, outside, open,
		probe{"a tagged frame", mac(99), mac(12), inVLAN(other(0x8137)), false},
		probe{"an untagged frame", mac(99), mac(12), other(0x8137), true})
	check(t, openWire(t, router.ns, spec.PeerName(router.ID)), outside, probe{"the distributed MAC", mac(1), broadcast, other(0x8137), false})

	ht.Must(t, h1.Switches.Protect(t.Context(), vswitch.Filter{Members: []netip.Addr{h2.Tunnel, h2.Tunnel6}, Tunnels: true}))
	for range 2 { // the second time after a restart, before the members are known
		check(t, open, outside,
			probe{"a tagged frame", mac(12), mac(99), inVLAN(other(0x8137)), false},
			probe{"VXLAN for a member", mac(12), mac(99), udp(h1.Tunnel, h2.Tunnel, 1, 4789), false},
			probe{"VXLAN for a member over IPv6", mac(12), mac(99), udp(h1.Tunnel6, h2.Tunnel6, 1, 4789), false},
			probe{"VXLAN for others", mac(12), mac(99), udp(ip4(12), ht.Far, 1, 4789), true})
		h1.Restart()
		n.apply()
	}
}
