package vswitch_test

import (
	"bytes"
	"net/netip"
	"slices"
	"testing"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/limits"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// One guest opens more connections than its port may have. Its open connections and its neighbour are
// not affected, also after a restart. What a security group drops does not count against a port.
func TestLimits_AGuestCannotFillItsNetworksConnectionTable(t *testing.T) {
	const limit = 512
	_, h1, h2 := twoHosts(t)
	restart := func() {
		h1.Switches = vswitch.New(vswitch.Config{Dir: h1.Dir, Tunnel: h1.Tunnel, GuestVeths: true, PortConnections: limit})
	}
	restart()
	n := newTenant(t, 1, h1, h2)
	greedy, neighbor := n.guest(h1, 11, secured(allOut, allIn)), n.guest(h1, 12, secured(allOut, allow(true, 6, 22, 22)))
	server, ns := n.guest(h2, 13, spec.Guest{}), n.namespace(h1)
	ht.Must(t, ns.Sysctl("netfilter/nf_conntrack_udp_timeout=3600")) // however slow the machine is
	for _, g := range []*placedPort{greedy, neighbor, server} {
		ht.Serve(t, g.ns, 22)
	}
	connect := func(from *placedPort, to int) {
		t.Helper()
		conn, _, err := ht.Call(from.ns, ssh(to), ht.Timeout)
		ht.Must(t, err)
		conn.Close()
	}
	flood := func(from *placedPort, source, target, firstPort int) {
		w := openWire(t, from.ns, "eth0")
		for i := range limit + 100 {
			w.send(mac(source), mac(target), udp(ip4(source), ip4(target), firstPort+i, 9))
		}
	}
	wantLimited := func(want ...spec.MAC) {
		t.Helper()
		if macs, err := vswitch.LimitedMACs(ns); err != nil || !slices.Equal(macs, want) {
			t.Errorf("the limited MACs are %v (%v), want %v", macs, err, want)
		}
	}
	open, _, err := ht.Call(greedy.ns, ssh(13), ht.Timeout)
	ht.Must(t, err)
	defer open.Close()
	flood(server, 13, 12, 1000)
	wantLimited()

	for round := range 2 {
		flood(greedy, 11, 13, 2000+1000*round)
		if count := limits.Connections(ns); count < limit-10 || count > limit+10 {
			t.Errorf("the network tracks %d connections, want about %d", count, limit)
		}
		wantLimited(mac(11))
		ht.Must(t, ht.Echo(open, ht.Timeout))
		connect(neighbor, 13)
		connect(server, 11)
		connect(server, 12)
		restart()
		n.apply()
	}
	flood(server, 13, 11, 5000)
	if count := limits.Connections(ns); count > 2*limit+10 {
		t.Errorf("with those that the guest accepts, the network tracks %d connections, want about %d", count, 2*limit)
	}
}

// A guest without port security cannot fill neighbour tables by asking from many addresses.
func TestLimits_SolicitationsOfAnOpenPort(t *testing.T) {
	const sent = 3000
	_, h1, _ := twoHosts(t)
	n := newTenant(t, 1, h1)
	w, router := openWire(t, n.guest(h1, 11, spec.Guest{}).ns, "eth0"), n.device(h1, 1, false)
	ht.Nft(t, router.ns, "table arp test { set seen { type ipv4_addr; flags dynamic; }; "+
		"chain input { type filter hook input priority 0; add @seen { arp saddr ip } drop; }; }")
	for i := range sent {
		w.send(mac(11), broadcast, arp(1, mac(11), netip.AddrFrom4([4]byte{10, 9, byte(i >> 8), byte(i)}), ip4(1)))
	}
	if seen := bytes.Count([]byte(ht.Nft(t, router.ns, "list set arp test seen")), []byte("10.9.")); seen < 900 || seen == sent {
		t.Errorf("%d of %d requests reached the router, want the burst of 1,000 but not all", seen, sent)
	}
}
