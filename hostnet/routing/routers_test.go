package routing

import (
	"errors"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Guests on two networks reach each other and the router while the gateway host is cut off.
func TestRouter_RoutesEastWestOnTheSendersHost(t *testing.T) {
	c := newCloud(t, 3)
	r := c.addRouter(10, c.hosts[2], 1, 2)
	a, b := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[1], 2, 12)
	r.float(public(20), a.ip4, a.host) // so that its host tracks connections at all
	c.apply()
	c.cut(r.gateway, "u")

	c.call(a.Namespace, b.ip4, 22, a.ip4)
	c.call(b.Namespace, a.ip6, 22, b.ip6)
	must(t, ht.Ping(a.Namespace, b.ip4, 5000, ht.Timeout))
	for _, own := range []netip.Addr{ip4(1, 1), ip4(2, 1), ip6(1, 1), ip6(2, 1)} {
		ht.MustPing(t, a.Namespace, own)
	}
	if c.tracked(c.namespace(a.host, r), b.ip4) {
		t.Error("the router tracks a connection between internal networks")
	}
}

// With SNAT, guests appear with the gateway port's address and cannot be reached. IPv6 is routed.
// Without SNAT, IPv4 is routed too.
func TestRouter_ReachesTheOutsideWithAndWithoutSNAT(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	remote, local := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[1], 1, 12)
	c.apply()
	c.route(c.Outside, "10.0.0.0/16", public(10))
	must(t, c.Outside.RouteReplace(&netlink.Route{Dst: netns.IPNet(prefix("fd00::/16")), Gw: public6(10).AsSlice(), Src: ht.Far6.AsSlice()}))
	for _, g := range []*guest{remote, local} {
		c.call(g.Namespace, ht.Far, 22, public(10))
		c.call(g.Namespace, ht.Upstream.Addr(), 22, public(10))
		must(t, ht.Ping(g.Namespace, ht.Far, 5000, ht.Timeout))
		ht.MustPing(t, g.Namespace, public(10))
		c.call(g.Namespace, ht.Far6, 22, g.ip6)
		c.call(c.Outside, g.ip6, 22, ht.Far6)
	}
	ht.MustPing(t, c.Outside, public(10))
	ht.MustPing(t, c.Outside, public6(10))
	ht.MustNotPing(t, c.Outside, ip4(1, 1))
	if c.arrives(c.Outside, ht.Far, remote.ip4, remote.Namespace) {
		t.Error("with SNAT, a packet from outside reaches a fixed address")
	}
	c.addLoopback(c.Outside, addr("169.254.7.7"))
	if c.arrives(local.Namespace, local.ip4, addr("169.254.7.7"), c.Outside) {
		t.Error("the router forwards a packet for a link-local address")
	}

	r.noSNAT = true
	c.apply()
	for _, g := range []*guest{remote, local} {
		c.call(g.Namespace, ht.Far, 22, g.ip4)
		c.call(c.Outside, g.ip4, 22, ht.Upstream.Addr())
	}
	c.addLoopback(local.Namespace, addr("172.16.0.1"))
	if c.arrives(local.Namespace, addr("172.16.0.1"), ht.Far, c.Outside) {
		t.Error("a packet leaves with a source that the router has no route to")
	}
	c.addLoopback(c.Outside, ip4(1, 99))
	if c.arrives(c.Outside, ip4(1, 99), local.ip4, local.Namespace) {
		t.Error("a packet from outside passes with an internal source")
	}

	r.internal = true
	c.apply()
	ht.MustNotPing(t, local.Namespace, ht.Far)
	if chains, err := ipv4Table.Chains(c.namespace(r.gateway, r)); err != nil || len(chains) > 0 {
		t.Errorf("a router without a gateway has the chains %q: %v", chains, err)
	}
}

// Extra routes lead to a guest, to a second router outside, and by default to a guest.
func TestRouter_FollowsExtraRoutes(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1, 2)
	client, node := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[0], 2, 12)
	pod, pod6, partner := addr("172.16.5.5"), addr("fd77::5"), addr("172.16.9.9")
	r.routes = []spec.Route{
		{Destination: prefix("172.16.0.0/16"), NextHop: node.ip4},
		{Destination: prefix("fd77::/64"), NextHop: node.ip6},
		{Destination: prefix("172.16.9.0/24"), NextHop: public(2)},
		{Destination: prefix("172.17.0.0/16"), NextHop: ip4(2, 255)}, // the kernel would refuse these three
		{Destination: prefix("172.18.0.0/16"), NextHop: ip4(2, 1)},
		{Destination: prefix("172.19.0.0/16"), NextHop: ip4(9, 9)},
	}
	c.apply()
	c.addLoopback(node.Namespace, pod)
	ht.Configure(t, node.Namespace, "eth0", hostPrefix(pod6))
	ht.Configure(t, c.Outside, "eth0", netip.PrefixFrom(public(2), 24))
	c.addLoopback(c.Outside, partner)

	c.call(client.Namespace, pod, 22, client.ip4)
	c.call(client.Namespace, pod6, 22, client.ip6)
	c.call(client.Namespace, partner, 22, public(10))
	routes, err := c.namespace(r.gateway, r).RouteGet(partner.AsSlice())
	if err != nil || netns.Addr(routes[0].Gw) != public(2) {
		t.Errorf("the route to %s is %v: %v", partner, routes, err)
	}
	must(t, node.RouteReplace(&netlink.Route{Dst: netns.IPNet(hostPrefix(ht.Far)), Gw: ip4(2, 1).AsSlice(), Src: pod.AsSlice()}))
	c.call(node.Namespace, ht.Far, 22, public(10))

	r.routes = []spec.Route{{Destination: everyIPv4, NextHop: node.ip4}, {Destination: everyIPv6, NextHop: node.ip6}}
	c.apply()
	c.call(client.Namespace, pod, 22, client.ip4)
	c.call(client.Namespace, pod6, 22, client.ip6)
	c.call(client.Namespace, ht.Upstream.Addr(), 22, public(10))
	ht.MustNotPing(t, client.Namespace, ht.Far)

	c.external[0].Gateway = netip.Addr{}
	r.routes = []spec.Route{{Destination: everyIPv4, NextHop: public(2)}}
	c.apply()
	c.call(client.Namespace, ht.Far, 22, public(10))
	ht.MustNotPing(t, client.Namespace, pod)
}

// The default route leads to a guest. A floating IP keeps the external network's, also if the gateway
// host holds it for a guest on another host.
func TestRouter_FloatingIPsIgnoreADefaultRouteToAGuest(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	near, far, firewall := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[0], 1, 12), c.addGuest(c.hosts[0], 1, 13)
	r.routes = []spec.Route{{Destination: everyIPv4, NextHop: firewall.ip4}}
	r.floating = []*floatingIP{{address: public(21), fixed: near.ip4, at: c.hosts[0]}, {address: public(22), fixed: far.ip4, at: c.hosts[1]}}
	c.apply()
	c.call(near.Namespace, ht.Far, 22, public(21))
	c.call(far.Namespace, ht.Far, 22, public(22))
}

// A subnet on a provider network is attached on the gateway host alone.
func TestRouter_ReachesACentralSubnetThroughTheGatewayHost(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	r.central, r.internal = 7, true
	r.routes = []spec.Route{{Destination: hostPrefix(ht.Far), NextHop: ip4(7, 5)}}
	g := c.addGuest(c.hosts[0], 1, 11)
	c.apply()
	ht.Configure(t, c.Outside, "eth0", prefixes(7, 5)...)
	c.route(c.Outside, "10.0.1.0/24", ip4(7, 1))
	c.route(c.Outside, "fd00:1::/64", ip6(7, 1))

	c.call(g.Namespace, ip4(7, 5), 22, g.ip4)
	c.call(g.Namespace, ip6(7, 5), 22, g.ip6)
	c.call(g.Namespace, ht.Far, 22, g.ip4)
	c.call(c.Outside, g.ip4, 22, ip4(7, 5))
	ht.MustPing(t, g.Namespace, ip4(7, 1))
}

// The gateway host loses the cluster and keeps the provider network. Another host takes over.
func TestRouter_FailsOverToAnotherGatewayHost(t *testing.T) {
	c := newCloud(t, 3)
	r := c.addRouter(10, c.hosts[2], 1)
	g := c.addGuest(c.hosts[0], 1, 11)
	c.apply()
	c.route(c.Outside, "fd00::/16", public6(10))
	c.call(g.Namespace, ht.Far, 22, public(10))

	old := r.gateway
	c.cut(old, "u")
	old.stop()
	old.cutOff, r.gateway = true, c.hosts[1]
	c.apply()
	ht.MustNotPing(t, c.namespace(old, r), ht.Far)
	c.call(g.Namespace, ht.Far, 22, public(10))
	c.call(g.Namespace, ht.Far6, 22, g.ip6)
}

// A new daemon finds in the kernel exactly what it would build, and keeps the connections.
func TestApply_AdoptsAndRepairsARouter(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	a, b := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[0], 1, 12)
	r.float(public(20), a.ip4, a.host)
	r.float(public(21), netip.Addr{}, r.gateway).forwardings = []spec.Forwarding{forwarding(80, 80, 22, 22, b.ip4)}
	r.routes = []spec.Route{
		{Destination: prefix("172.16.0.0/16"), NextHop: a.ip4}, {Destination: prefix("172.16.0.0/16"), NextHop: b.ip4},
		{Destination: prefix("fd77::/64"), NextHop: a.ip6}, {Destination: prefix("fd77::/64"), NextHop: b.ip6},
	}
	c.apply()
	snat := c.call(b.Namespace, ht.Far, 22, public(10))
	floating := c.call(c.Outside, public(20), 22, ht.Upstream.Addr())
	forwarded := c.call(c.Outside, public(21), 80, ht.Upstream.Addr())

	for _, h := range c.hosts {
		known := h.routers.routers[r.id()]
		found, err := readState(known.ns, known.links)
		must(t, err)
		found.ipv6[transitLink] = true // it has no address to tell by
		if !reflect.DeepEqual(found, known.have) {
			t.Errorf("host %d: the kernel has\n%v\nwant\n%v", h.number, found, known.have)
		}
		h.stop()
		c.start(h)
	}
	c.apply()
	if !c.tracked(c.namespace(r.gateway, r), ht.Far) || !c.tracked(c.namespace(a.host, r), public(20)) {
		t.Error("a restart deleted connection entries")
	}
	must(t, errors.Join(ht.Echo(snat, ht.Timeout), ht.Echo(floating, ht.Timeout), ht.Echo(forwarded, ht.Timeout)))

	// The switch recreates a link, and somebody deletes the rules and the transit link.
	ns := c.namespace(a.host, r)
	must(t, ns.LinkDel(ht.Link(t, ns, spec.PeerName(r.id()+"-1"))))
	a.host.Restart()
	ns = c.namespace(r.gateway, r)
	_, err := ns.Nft(t.Context(), deleteTables)
	must(t, errors.Join(err, deleteTransit(ns)))
	r.gateway.routers.Forget(r.id())
	c.apply()
	c.call(b.Namespace, ht.Far, 22, public(10))
	c.call(a.Namespace, ht.Far, 22, public(20))
}

// An unchanged router needs no nft, and one more neighbour leaves its rules and connections alone.
func TestApply_RunsNftOnlyWhenRulesChange(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	c.apply()
	for _, h := range c.hosts {
		_, routers := c.plan(h)
		must(t, h.routers.Apply(cancelled(), routers[0]))
	}
	rules := func() string {
		listing, err := c.namespace(c.hosts[1], r).Nft(t.Context(), "list table ip router")
		must(t, err)
		return listing
	}
	_, err := c.namespace(c.hosts[1], r).Nft(t.Context(), "add rule ip router input counter")
	must(t, err)
	before := rules()
	c.addGuest(c.hosts[0], 1, 11)
	if c.apply(); rules() != before {
		t.Error("the router's rules were loaded again")
	}
}

// A port whose link is missing is reported, and does not hold up the rest of its router.
func TestApply_BuildsTheRestWhenALinkIsMissing(t *testing.T) {
	c := newCloud(t, 1)
	h := c.hosts[0]
	r := c.addRouter(10, h, 1)
	g := c.addGuest(h, 1, 11)
	c.apply()
	r.float(public(20), g.ip4, h)
	_, routers := c.plan(h)
	if err := h.routers.Apply(t.Context(), routers[0]); err == nil || !strings.Contains(err.Error(), "port 198.51.100.20") {
		t.Errorf("Apply returns %v", err)
	}
	c.call(g.Namespace, ht.Far, 22, public(10))
}

// Remove frees the VNI at once, and may be repeated.
func TestRemove_DeletesTheNamespace(t *testing.T) {
	c := newCloud(t, 1)
	h := c.hosts[0]
	want := &spec.Router{ID: "r", Transit: spec.Transit{VNI: 7, MTU: 1450, IsGateway: true}}
	for range 2 {
		must(t, h.routers.Apply(t.Context(), want))
		must(t, h.routers.Remove(t.Context(), "r"))
	}
	must(t, h.routers.Remove(t.Context(), "r"))
	if _, err := h.Dir.Get(spec.RouterPrefix + "r"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after Remove, Get returns %v", err)
	}
}

// The two ends of a port's veth must have different indexes, or the switch may take a second to
// notice that the router has brought its end up.
func TestApply_PortsComeUpWithoutDelay(t *testing.T) {
	c := newCloud(t, 1)
	r := c.addRouter(10, c.hosts[0], 1, 2, 3, 4)
	c.apply()
	links, err := c.namespace(r.gateway, r).LinkList()
	must(t, err)
	for _, l := range links {
		if a := l.Attrs(); l.Type() == "veth" && a.Index == a.ParentIndex {
			t.Errorf("both ends of %s have the index %d", a.Name, a.Index)
		}
	}
}
