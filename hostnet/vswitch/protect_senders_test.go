package vswitch_test

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/limits"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

const root, nobody = 0, 65534

// protectAll sets the filter of hosts that are each other's members. The cluster uses only the VNI 1.
func protectAll(t *testing.T, port spec.UDPPort, hosts ...*ht.Host) {
	t.Helper()
	f := vswitch.Filter{Tunnels: true, Port: port, UsesVNI: func(vni uint32) bool { return vni == 1 }}
	for _, h := range hosts {
		f.Members = append(f.Members, h.Tunnel)
	}
	for _, h := range hosts {
		ht.Must(t, h.Switches.Protect(t.Context(), f))
	}
}

// sender is a UDP socket of a user.
type sender struct {
	name string
	ns   *netns.Namespace
	uid  int
}

// expect sends a VXLAN packet with a broadcast frame, and checks whether the frame arrives.
func (s sender) expect(t *testing.T, to netip.AddrPort, vni byte, at wire, arrives bool) {
	t.Helper()
	var conn *net.UDPConn
	ht.Must(t, s.ns.Do(func() (err error) {
		defer unix.Setfsuid(root)
		if err = unix.Setfsuid(s.uid); err == nil { // it affects only this thread
			conn, err = net.ListenUDP("udp", nil)
		}
		return err
	}))
	defer conn.Close()
	frame, wait := other(0x8137), ht.Silence
	_, err := conn.WriteToUDPAddrPort(slices.Concat([]byte{8, 0, 0, 0, 0, 0, vni, 0}, broadcast[:], []byte{2, 0, 0, 0, 0, 1}, frame), to)
	if arrives {
		wait = ht.Timeout
	}
	if _, arrived := at.await(frame, wait); arrived != arrives {
		t.Errorf("%s to %s with VNI %d: arrived is %t, want %t (%v)", s.name, to, vni, arrived, arrives, err)
	}
}

func tunnelOf(h *ht.Host) netip.AddrPort { return netip.AddrPortFrom(h.Tunnel, spec.TunnelPort) }

// addContainer adds a namespace behind the host's masquerading, as Docker does.
func addContainer(t *testing.T, lab *ht.Lab, h *ht.Host) *netns.Namespace {
	host, ns := h.Dir.Host(), lab.Namespace()
	veth := netlink.NewVeth(netlink.LinkAttrs{Name: "container"})
	veth.PeerName, veth.PeerNamespace = "eth0", ns.Fd()
	ht.Must(t, host.LinkAdd(veth))
	ht.Configure(t, host, "container", netip.MustParsePrefix("172.17.0.1/24"))
	ht.Configure(t, ns, "eth0", netip.MustParsePrefix("172.17.0.2/24"))
	ht.DefaultRoute(t, ns, netip.MustParseAddr("172.17.0.1"))
	ht.Must(t, host.Sysctl("ipv4/ip_forward=1"))
	ht.Nft(t, host, "table ip docker { chain nat { type nat hook postrouting priority 100; ip saddr 172.17.0.0/24 masquerade; }; }")
	ht.MustPing(t, ns, h.Tunnel)
	return ns
}

// A user and a container have their host's address, but cannot send into a network. A guest on a real
// tap can, although its packets belong to a socket too, and they leave the host's connection table empty.
func TestProtect_AHostsProcessesCannotUseItsAddress(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	h1.Switches = vswitch.New(vswitch.Config{Dir: h1.Dir, Tunnel: h1.Tunnel})
	n := newTenant(t, 1, h1, h2)
	remote, p := openWire(t, n.guest(h2, 12, spec.Guest{}).ns, "eth0"), n.place(h1, 11)
	n.change(p, spec.Guest{})
	tap, host := openTap(t, h1, p.ID, 0), h1.Dir.Host()
	user, container := sender{"a user", host, nobody}, sender{"a container", addContainer(t, lab, h1), root}
	user.expect(t, tunnelOf(h2), 1, remote, true)
	container.expect(t, tunnelOf(h2), 1, remote, true)

	protectAll(t, 0, h1, h2)
	user.expect(t, tunnelOf(h2), 1, remote, false)
	user.expect(t, tunnelOf(h1), 1, tap, false)
	container.expect(t, tunnelOf(h2), 1, remote, false)
	container.expect(t, tunnelOf(h1), 1, tap, false)
	inner := slices.Concat([]byte{8, 0, 0, 0, 0, 0, 1, 0}, broadcast[:], []byte{2, 0, 0, 0, 0, 1}, other(0x8137))
	gateway := spec.MAC(ht.Link(t, host, "container").Attrs().HardwareAddr)
	check(t, openWire(t, container.ns, "eth0"), tap,
		probe{"a member's address from a container", mac(99), gateway, udp(h2.Tunnel, h1.Tunnel, 1, spec.TunnelPort, inner...), false})

	before := limits.Connections(host)
	for port := range 20 {
		check(t, tap, remote, probe{"a guest's packet", mac(11), mac(12), udp(ip4(11), ip4(12), 1000+port, 53), true})
		check(t, remote, tap, probe{"its answer", mac(12), mac(11), udp(ip4(12), ip4(11), 53, 1000+port), true})
	}
	if after := limits.Connections(host); after > before {
		t.Errorf("the guest's flows took the host from %d to %d tracked connections", before, after)
	}
}

// Somebody flushes the host's rules. Strangers stay out although nothing restores the table, the watch
// reports the flush, and a host that has left the cluster is shut out in the same way.
func TestProtect_OutlastsAFlushOfTheRules(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	h3, host := lab.AddHost(), h1.Dir.Host()
	guest := openWire(t, newTenant(t, 1, h1).guest(h1, 11, spec.Guest{}).ns, "eth0")
	member, former := sender{"a member", h2.Dir.Host(), root}, sender{"a former member", h3.Dir.Host(), root}
	protectAll(t, 0, h1, h2, h3)
	former.expect(t, tunnelOf(h1), 1, guest, true)
	h1.Restart()
	protectAll(t, 0, h1, h2)

	ctx, cancel := context.WithCancel(t.Context())
	changed := make(chan struct{}, 100)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		if err := h1.Switches.WatchFilter(ctx, func() { changed <- struct{}{} }); err != nil {
			t.Error(err)
		}
	})
	for _, script := range []string{"", "flush ruleset"} {
		ht.Nft(t, host, script)
		select {
		case <-changed:
		case <-time.After(ht.Timeout):
			t.Fatalf("the watch reported nothing after the script %q", script)
		}
	}
	former.expect(t, tunnelOf(h1), 1, guest, false)
	member.expect(t, tunnelOf(h1), 1, guest, true)
}

// The operator's own device exempts no VNI that the cluster uses, in either IP version, and also if the
// network is on another host only.
func TestProtect_ExemptsNoVNIOfTheCluster(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	stranger := sender{"a stranger", lab.AddHost().Dir.Host(), root}
	guest := openWire(t, newTenant(t, 1, h1).guest(h1, 11, spec.Guest{}).ns, "eth0")
	add := func(h *ht.Host, name string, vni int, local netip.Addr) {
		attrs := netlink.LinkAttrs{Name: name, Flags: net.FlagUp}
		ht.Must(t, h.Dir.Host().LinkAdd(&netlink.Vxlan{LinkAttrs: attrs, VxlanId: vni, Port: spec.TunnelPort, SrcAddr: local.AsSlice()}))
	}
	add(h1, "six", 1, h1.Tunnel6)
	add(h2, "four", 1, h2.Tunnel)
	add(h1, "theirs", 7, h1.Tunnel)
	add(h2, "theirs", 7, h2.Tunnel)
	protectAll(t, 0, h1, h2)
	stranger.expect(t, tunnelOf(h1), 1, guest, false)
	stranger.expect(t, netip.AddrPortFrom(h1.Tunnel6, spec.TunnelPort), 1, openWire(t, h1.Dir.Host(), "six"), true)
	user := sender{"a user", h2.Dir.Host(), nobody}
	user.expect(t, tunnelOf(h1), 1, guest, false)
	user.expect(t, tunnelOf(h1), 7, openWire(t, h1.Dir.Host(), "theirs"), true)
	if one, two := h1.Switches.ForeignVNIs(), h2.Switches.ForeignVNIs(); !slices.Equal(one, []uint32{7}) || !slices.Equal(two, []uint32{1, 7}) {
		t.Errorf("the operator's VNIs are %v and %v", one, two)
	}
}

// On a port of their own, the tunnels work and are protected beside a device that takes the usual port
// for all VNIs, as EVPN hosts have one.
func TestProtect_FollowsTheTunnelPort(t *testing.T) {
	const port = 8472
	lab, h1, h2 := twoHosts(t)
	evpn := &netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: "evpn", Flags: net.FlagUp}, FlowBased: true, Port: spec.TunnelPort}
	ht.Must(t, h1.Dir.Host().LinkAdd(evpn))
	n := newTenant(t, 1, h1, h2)
	n.port = port
	a, _ := n.guest(h1, 11, spec.Guest{}), n.guest(h2, 12, spec.Guest{})
	protectAll(t, port, h1, h2)
	ht.MustPing(t, a.ns, ip4(12))
	stranger := sender{"a stranger", lab.AddHost().Dir.Host(), root}
	stranger.expect(t, netip.AddrPortFrom(h1.Tunnel, port), 1, openWire(t, a.ns, "eth0"), false)
	stranger.expect(t, tunnelOf(h1), 1, openWire(t, h1.Dir.Host(), "evpn"), true)
}
