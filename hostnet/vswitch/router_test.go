package vswitch_test

import (
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// A router runs on two of three hosts. Questions for its addresses stay on a host that has it, and
// the third host reaches it too. Each copy finds a virtual address on another host.
func TestDistributedPort_IsLocalAndFindsVirtualAddresses(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	h3 := lab.AddHost()
	n := newTenant(t, 1, h1, h2, h3)
	n.subnets = []spec.Subnet{{Prefix: prefixes(0)[0], Gateway: ip4(1), RouterMAC: mac(1)}}
	r1, r2 := n.device(h1, 1, true), n.device(h2, 1, true)
	holder := func(host *ht.Host, number, virtual int) *placedPort {
		guest := secured(allIn, allOut)
		guest.Pairs = []spec.AddressPair{{Prefix: single(ip4(virtual)), MAC: mac(number)}, {Prefix: single(ip6(virtual)), MAC: mac(number)}}
		p := n.guest(host, number, guest)
		ht.Configure(t, p.ns, "eth0", prefixes(virtual)...)
		return p
	}
	g1, g3 := holder(h1, 11, 51), holder(h3, 13, 53)
	check(t, openWire(t, g1.ns, "eth0"), openWire(t, r2.ns, spec.PeerName(r2.ID)),
		probe{"ARP for the router", mac(11), broadcast, arp(1, mac(11), ip4(11), ip4(1)), false},
		probe{"a solicitation for the router", mac(11), broadcast, icmp(ip6(11), all6, 135, 0, ip6(1).AsSlice()...), false},
		probe{"ARP for a guest", mac(11), broadcast, arp(1, mac(11), ip4(11), ip4(13)), true})
	for _, g := range []*placedPort{g1, g3} {
		ht.MustPing(t, g.ns, ip4(1))
		ht.MustPing(t, g.ns, ip6(1))
	}

	// The host of a guest that has no router sends the router's frames to the first copy, but both must hear.
	for _, c := range []struct {
		router  *placedPort
		address netip.Addr
	}{{r2, ip4(51)}, {r2, ip6(51)}, {r2, ip4(53)}, {r2, ip6(53)}, {r1, ip4(53)}, {r1, ip6(53)}} {
		link := ht.Link(t, c.router.ns, spec.PeerName(c.router.ID))
		_ = c.router.ns.NeighDel(&netlink.Neigh{LinkIndex: link.Attrs().Index, IP: c.address.AsSlice()}) // it may have overheard it
		eventually(t, "the router knows "+c.address.String(), func() bool {
			_ = ht.Ping(c.router.ns, c.address, 8, ht.Silence/4) // the reply goes to the guest's own copy
			neighbors, err := c.router.ns.NeighList(0, netlink.FAMILY_ALL)
			ht.Must(t, err)
			for _, e := range neighbors {
				if e.IP.Equal(c.address.AsSlice()) && e.State == netlink.NUD_REACHABLE {
					return true
				}
			}
			return false
		})
	}
}

// Another project's router on a shared network forwards packets from elsewhere, but none that claim
// to come from a port of this network.
func TestForeignDevice_CannotSendFromAnotherPortsAddress(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	n.subnets = []spec.Subnet{{Prefix: prefixes(0)[0]}}
	router := n.device(h1, 2, true)
	router.Device = &spec.Device{Namespace: router.Device.Namespace, Distributed: true, Foreign: true}
	guest := n.guest(h2, 11, secured(allIn, allOut))
	check(t, openWire(t, router.ns, spec.PeerName(router.ID)), openWire(t, guest.ns, "eth0"),
		probe{"its own address", mac(2), mac(11), icmp(ip4(2), ip4(11), 8, 0), true},
		probe{"a routed address", mac(2), mac(11), icmp(netip.MustParseAddr("192.168.7.7"), ip4(11), 8, 0), true},
		probe{"another port's address", mac(2), mac(11), icmp(ip4(12), ip4(11), 8, 0), false})
}
