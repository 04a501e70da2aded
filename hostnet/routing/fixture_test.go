package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/fence"
	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

var (
	addr   = netip.MustParseAddr
	prefix = netip.MustParsePrefix
	must   = ht.Must
)

// Internal network N is 10.0.N.0/24 and fd00:N::/64. Its router has the first address.
func ip4(network, n int) netip.Addr { return addr(fmt.Sprintf("10.0.%d.%d", network, n)) }
func ip6(network, n int) netip.Addr { return addr(fmt.Sprintf("fd00:%d::%d", network, n)) }
func mac(network, n int) spec.MAC   { return spec.MAC{0xfa, 0x16, 0x3e, 0, byte(network), byte(n)} }
func public(n int) netip.Addr       { return addr(fmt.Sprint("198.51.100.", n)) }
func public6(n int) netip.Addr      { return addr(fmt.Sprint("2001:db8:100::", n)) }

func prefixes(network, n int) []netip.Prefix {
	return []netip.Prefix{netip.PrefixFrom(ip4(network, n), 24), netip.PrefixFrom(ip6(network, n), 64)}
}

// cloud plans the specs of a few hosts as the daemon does, and applies them.
type cloud struct {
	*ht.Lab
	t        testing.TB
	hosts    []*host
	routers  []*testRouter
	guests   []*guest
	external []spec.Subnet
	index    uint64
}

type host struct {
	*ht.Host
	number  int
	routers *Routers
	fence   *fence.Fence
	cutOff  bool // it gets no more changes
}

type testRouter struct {
	number   int // also the last part of its gateway addresses
	networks []int
	central  int // a network on the provider's wire; 0: none
	gateway  *host
	internal bool // it has no external gateway
	noSNAT   bool
	routes   []spec.Route
	foreign  []netip.Prefix
	routable netip.Prefix
	floating []*floatingIP
}

type floatingIP struct {
	address     netip.Addr
	fixed       netip.Addr
	forwardings []spec.Forwarding
	at, standby *host
}

type guest struct {
	*netns.Namespace
	network, number int
	host            *host
	ip4, ip6        netip.Addr
}

func newCloud(t testing.TB, hosts int) *cloud {
	if t, ok := t.(*testing.T); ok {
		t.Parallel()
	}
	c := &cloud{Lab: ht.New(t), t: t}
	c.external = []spec.Subnet{
		{Prefix: ht.Upstream.Masked(), Gateway: ht.Upstream.Addr()},
		{Prefix: ht.Upstream6.Masked(), Gateway: ht.Upstream6.Addr()},
	}
	for i := range hosts {
		h := &host{Host: c.AddHost(), number: i + 1}
		c.hosts = append(c.hosts, h)
		c.start(h)
		t.Cleanup(h.stop)
	}
	ht.Serve(t, c.Outside, 22)
	return c
}

func (c *cloud) start(h *host) {
	h.routers = New(Config{Dir: h.Dir, Tunnel: h.Tunnel})
	h.fence = fence.New(fence.Config{
		Dir: h.Dir, Epoch: func() uint64 { return c.index },
		Confirm: func(context.Context, string, string) (uint64, bool, error) { return 0, false, nil },
	})
}

func (h *host) stop() {
	h.routers.Close()
	h.fence.Close()
}

func (c *cloud) addRouter(number int, gateway *host, networks ...int) *testRouter {
	r := &testRouter{number: number, gateway: gateway, networks: networks}
	c.routers = append(c.routers, r)
	return r
}

func (r *testRouter) id() string { return fmt.Sprint("router", r.number) }

func (r *testRouter) float(address, fixed netip.Addr, at *host) *floatingIP {
	f := &floatingIP{address: address, fixed: fixed, at: at}
	r.floating = append(r.floating, f)
	return f
}

// addGuest plans a guest. It gets its namespace, with a server on port 22, in the next apply.
func (c *cloud) addGuest(h *host, network, number int) *guest {
	g := &guest{network: network, number: number, host: h, ip4: ip4(network, number), ip6: ip6(network, number)}
	c.guests = append(c.guests, g)
	return g
}

func (g *guest) port() string { return fmt.Sprint("guest", g.network, "-", g.number) }

func (c *cloud) plan(h *host) (networks []*spec.Network, routers []*spec.Router) {
	provider := &spec.Network{ID: "provider", MTU: 1500, Uplink: spec.Uplink{Bridge: ht.ProviderBridge}}
	var others []netip.Addr
	for _, other := range c.hosts {
		if other != h {
			others = append(others, other.Tunnel)
		}
	}
	for _, r := range c.routers {
		router := &spec.Router{
			ID: r.id(), Routes: r.routes, Foreign: r.foreign, Routable: []netip.Prefix{cmp.Or(r.routable, netip.MustParsePrefix("::/0"))},
			Transit: spec.Transit{VNI: uint32(9000 + r.number), MTU: 1450, IsGateway: r.gateway == h, Gateway: r.gateway.Tunnel},
		}
		for _, number := range r.networks {
			n, i := c.planNetwork(h, r, number)
			n.Hosts = others
			networks, router.Interfaces = append(networks, n), append(router.Interfaces, i)
		}
		provider.Ports = append(provider.Ports, c.planProviderPorts(h, r, router)...)
		routers = append(routers, router)
	}
	return append(networks, provider), routers
}

func (c *cloud) planNetwork(h *host, r *testRouter, number int) (*spec.Network, spec.Interface) {
	i := spec.Interface{Port: fmt.Sprint(r.id(), "-", number), MAC: mac(number, 1), Addresses: prefixes(number, 1)}
	n := &spec.Network{ID: fmt.Sprint("net", number), MTU: 1450, Uplink: spec.Uplink{VNI: uint32(number)}}
	n.Ports = []spec.Port{{
		ID: i.Port, MAC: i.MAC, Addresses: []netip.Addr{ip4(number, 1), ip6(number, 1)},
		Device: &spec.Device{Namespace: spec.RouterPrefix + r.id(), Distributed: true},
	}}
	for _, g := range c.guests {
		if g.network != number {
			continue
		}
		m := mac(number, g.number)
		i.Neighbors = append(i.Neighbors, spec.Neighbor{Address: g.ip4, MAC: m}, spec.Neighbor{Address: g.ip6, MAC: m})
		if g.host == h {
			n.Ports = append(n.Ports, spec.Port{ID: g.port(), MAC: m, Addresses: []netip.Addr{g.ip4, g.ip6}, Guest: &spec.Guest{}})
		} else {
			n.Remote = append(n.Remote, spec.RemotePort{MAC: m, Host: g.host.Tunnel})
		}
	}
	return n, i
}

func (c *cloud) planProviderPorts(h *host, r *testRouter, router *spec.Router) (ports []spec.Port) {
	add := func(id string, m spec.MAC, standby bool, addresses ...netip.Addr) {
		device := &spec.Device{Namespace: spec.RouterPrefix + r.id(), Exclusive: true}
		ports = append(ports, spec.Port{ID: id, MAC: m, Addresses: addresses, Standby: standby, Device: device})
	}
	if n := r.central; n != 0 && r.gateway == h {
		router.Interfaces = append(router.Interfaces, spec.Interface{Port: "central", MAC: mac(n, 1), Addresses: prefixes(n, 1)})
		add("central", mac(n, 1), false, ip4(n, 1), ip6(n, 1))
	} else if n != 0 {
		router.Central = prefixes(n, 0)
	}
	if r.internal {
		return ports
	}
	router.HasExternal, router.SNAT, router.External = true, !r.noSNAT, c.external
	if r.gateway == h {
		g := &spec.ExternalPort{Port: r.id() + "-gateway", MAC: mac(255, r.number), Addresses: []netip.Addr{public(r.number), public6(r.number)}}
		router.Gateway = g
		add(g.Port, g.MAC, false, g.Addresses...)
	}
	for _, f := range r.floating {
		if f.fixed.IsValid() {
			router.Translated = append(router.Translated, f.fixed)
		}
		if f.at == h || f.standby == h {
			id, m := f.address.String(), mac(254, int(f.address.As4()[3]))
			router.FloatingIPs = append(router.FloatingIPs, spec.FloatingIP{Port: id, MAC: m, Address: f.address, Fixed: f.fixed, Forwardings: f.forwardings})
			add(id, m, f.at != h, f.address)
		}
	}
	return ports
}

func (c *cloud) apply() {
	c.t.Helper()
	c.index++
	for _, h := range c.hosts {
		if h.cutOff {
			continue
		}
		networks, routers := c.plan(h)
		for _, n := range networks {
			h.Apply(n)
			must(c.t, h.fence.Apply(c.t.Context(), n))
		}
		for _, r := range routers {
			must(c.t, h.routers.Apply(c.t.Context(), r))
		}
	}
	for _, g := range c.guests {
		if g.Namespace == nil {
			g.Namespace = g.host.Guest(g.port())
			c.configure(g)
			ht.Serve(c.t, g.Namespace, 22)
		}
	}
}

func (c *cloud) configure(g *guest) {
	m := mac(g.network, g.number)
	must(c.t, g.LinkSetHardwareAddr(ht.Link(c.t, g.Namespace, "eth0"), m[:]))
	ht.Configure(c.t, g.Namespace, "eth0", prefixes(g.network, g.number)...)
	ht.DefaultRoute(c.t, g.Namespace, ip4(g.network, 1))
	must(c.t, g.RouteReplace(&netlink.Route{
		Gw: mac(g.network, 1).LinkLocal().AsSlice(), LinkIndex: ht.Link(c.t, g.Namespace, "eth0").Attrs().Index,
	}))
}

// migrate moves a guest, with its sockets, and its floating IP to another host.
func (c *cloud) migrate(g *guest, f *floatingIP, to *host) {
	c.t.Helper()
	g.host, f.at, f.standby = to, to, nil
	c.apply()
	temporary := to.Guest(g.port())
	must(c.t, temporary.LinkSetNsFd(ht.Link(c.t, temporary, "eth0"), int(g.Fd())))
	c.configure(g)
}

// cut takes a host off the underlay ("u") or the provider network ("x").
func (c *cloud) cut(h *host, wire string) {
	must(c.t, c.Wire.LinkSetDown(ht.Link(c.t, c.Wire, fmt.Sprint(wire, h.number))))
}

func (c *cloud) namespace(h *host, r *testRouter) *netns.Namespace {
	ns, err := h.Dir.Get(spec.RouterPrefix + r.id())
	must(c.t, err)
	return ns
}

func (c *cloud) route(ns *netns.Namespace, to string, via netip.Addr) {
	must(c.t, ns.RouteReplace(&netlink.Route{Dst: netns.IPNet(prefix(to)), Gw: via.AsSlice()}))
}

// call connects to a port, checks the address that the server sees, and returns the connection.
func (c *cloud) call(from *netns.Namespace, to netip.Addr, port uint16, seenAs netip.Addr) net.Conn {
	c.t.Helper()
	var conn net.Conn
	var seen netip.Addr
	var err error
	// A link forwards only when the kernel has processed its carrier, which it does in the background.
	eventually(c.t, fmt.Sprint(to, " is reachable"), func() bool {
		conn, seen, err = ht.Call(from, netip.AddrPortFrom(to, port), ht.Timeout)
		return !errors.Is(err, unix.EHOSTUNREACH)
	})
	must(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	if seen != seenAs {
		c.t.Errorf("%s:%d sees its client as %s, want %s", to, port, seen, seenAs)
	}
	return conn
}

// arrives reports whether a UDP datagram, sent from a given address, reaches a namespace.
func (c *cloud) arrives(from *netns.Namespace, source, destination netip.Addr, at *netns.Namespace) bool {
	c.t.Helper()
	// A fixed port can still be in use: a child of a parallel test holds closed sockets until its exec.
	receiver, sender := c.udp(at, ":0"), c.udp(from, netip.AddrPortFrom(source, 0).String())
	defer receiver.Close()
	port := receiver.LocalAddr().(*net.UDPAddr).AddrPort().Port()
	_, err := sender.WriteToUDPAddrPort([]byte("x"), netip.AddrPortFrom(destination, port))
	must(c.t, err)
	receiver.SetReadDeadline(time.Now().Add(ht.Silence))
	_, err = receiver.Read(make([]byte, 1))
	return err == nil
}

func (c *cloud) udp(ns *netns.Namespace, address string) *net.UDPConn {
	c.t.Helper()
	var conn net.PacketConn
	must(c.t, ns.Do(func() (err error) { conn, err = net.ListenPacket("udp", address); return err }))
	c.t.Cleanup(func() { conn.Close() })
	return conn.(*net.UDPConn)
}

// addLoopback gives a namespace a further address, for which it does not answer on its network.
func (c *cloud) addLoopback(ns *netns.Namespace, a netip.Addr) {
	must(c.t, ns.Sysctl("ipv4/conf/all/arp_ignore=1", "ipv4/conf/all/arp_announce=2"))
	must(c.t, ns.AddrAdd(deviceAt(1), &netlink.Addr{IPNet: netns.IPNet(hostPrefix(a))}))
}

// tracked reports whether a router tracks a connection to an address.
func (c *cloud) tracked(ns *netns.Namespace, to netip.Addr) bool {
	var flows []*netlink.ConntrackFlow
	must(c.t, ns.Do(func() (err error) {
		flows, err = netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
		return err
	}))
	return slices.ContainsFunc(flows, func(f *netlink.ConntrackFlow) bool { return netns.Addr(f.Forward.DstIP) == to })
}

// cancelled returns a context with which nft cannot start.
func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(ht.Timeout); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
