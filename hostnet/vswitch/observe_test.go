package vswitch_test

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// A secured guest may use any address, but no other MAC, and cannot serve DHCP. Its host notes the
// addresses that it leases or answers for, up to a limit that costs the guest no packet.
func TestUnmanaged_PassesAndObservesAnyAddress(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newProvider(t, h1, h2)
	n.unmanaged = true
	p := n.guest(h1, 11, secured(allOut))
	guest, server := openWire(t, p.ns, "eth0"), openWire(t, n.guest(h2, 12, spec.Guest{}).ns, "eth0")
	me, you := mac(11), mac(12)
	check(t, guest, server,
		probe{"a forged MAC", mac(13), broadcast, arp(1, mac(13), ip4(20), ip4(99)), false},
		probe{"a DHCP answer", me, broadcast, udp(ip4(21), all4, 67, 68), false},
		probe{"a router advertisement", me, you, icmp(me.LinkLocal(), all6, 134, 0), false},
		probe{"a DHCP request", me, broadcast, udp(any4, all4, 68, 67), true},
		probe{"a routed packet", me, you, udp(ip4(22), ip4(99), 1, 2), true},
		probe{"ARP", me, broadcast, arp(1, me, ip4(23), ip4(99)), true},
		probe{"an advertisement", me, you, icmp(ip6(24), all6, 136, 0, ip6(24).AsSlice()...), true},
	)
	dhcp := func(to int, kind byte) packet {
		return udp(ip4(12), ip4(to), 67, 68, append(make([]byte, 240), 53, 1, kind)...)
	}
	check(t, server, guest,
		probe{"what no rule allows", you, me, udp(ip4(12), ip4(23), 5, 6), false},
		probe{"an offer", you, me, dhcp(25, 2), true},
		probe{"a lease", you, me, dhcp(26, 5), true},
	)
	firewall := openWire(t, n.guest(h1, 14, spec.Guest{}).ns, "eth0")
	check(t, firewall, guest, probe{"a local firewall's router advertisement", mac(14), me, icmp(mac(14).LinkLocal(), all6, 134, 0), true})
	observed := func() []netip.Addr {
		all, err := vswitch.ObservedAddresses(n.namespace(h1), p.ID)
		ht.Must(t, err)
		slices.SortFunc(all, netip.Addr.Compare)
		return slices.DeleteFunc(all, func(a netip.Addr) bool { return !a.IsGlobalUnicast() || slices.Contains(p.Addresses, a) })
	}
	n.change(p, spec.Guest{})
	if got, want := observed(), []netip.Addr{ip4(23), ip4(26), ip6(24)}; !slices.Equal(got, want) {
		t.Errorf("observed %v, want %v", got, want)
	}
	for i := range 40 {
		check(t, guest, server, probe{"a further address", me, broadcast, arp(1, me, ip4(100+i), ip4(99)), true})
	}
	if got := observed(); len(got) > 17 {
		t.Errorf("observed %d addresses", len(got))
	}
	n.ports = n.ports[1:]
	n.apply()
	if got := observed(); len(got) > 0 {
		t.Errorf("a removed port has %v", got)
	}
}

// Two guests keep the MTU 1500 on a network of 1450. Their segments fit all the same.
func TestPrivateNetwork_ClampsTheMSS(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	client, server := n.guest(h1, 11, secured(allOut)), n.guest(h2, 12, spec.Guest{})
	for _, p := range n.ports {
		ht.Must(t, p.ns.LinkSetMTU(ht.Link(t, p.ns, "eth0"), 1500))
		ht.Must(t, p.ns.Sysctl("ipv4/tcp_timestamps=0"))
	}
	ht.Serve(t, server.ns, 22)
	for to, want := range map[netip.Addr]int{ip4(12): 1410, ip6(12): 1390} {
		conn, _, err := ht.Call(client.ns, netip.AddrPortFrom(to, 22), ht.Timeout)
		ht.Must(t, err)
		defer conn.Close()
		raw, err := conn.(*net.TCPConn).SyscallConn()
		ht.Must(t, err)
		ht.Must(t, raw.Control(func(fd uintptr) {
			if got, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG); got != want {
				t.Errorf("the MSS to %s is %d (%v), want %d", to, got, err, want)
			}
		}))
	}
}
