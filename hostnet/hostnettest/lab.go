// Package hostnettest builds hosts, guests and an outside network from network namespaces, for
// tests that send real packets. Nothing has a link to the machine's own namespace, and everything
// is removed when the test ends. It needs root and the program nft.
//
// Each host has the link eth0 on the underlay, and the bridge ProviderBridge on the provider
// network, whose router is Lab.Outside.
package hostnettest

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
	"github.com/kilonova/kilonova/internal/testenv"
)

// ProviderBridge is the name of each host's bridge on the provider network.
const ProviderBridge = "br-ex"

// The addresses of Lab.Outside: on the provider network, and beyond it.
var (
	Upstream  = netip.MustParsePrefix("198.51.100.1/24")
	Upstream6 = netip.MustParsePrefix("2001:db8:100::1/64")
	Far       = netip.MustParseAddr("203.0.113.1")
	Far6      = netip.MustParseAddr("2001:db8:200::1")
)

// Lab is an underlay and a provider network.
type Lab struct {
	// Wire has the bridges "underlay" and "provider". The links of host N in them are "uN" and "xN".
	Wire    *netns.Namespace
	Outside *netns.Namespace // its link is eth0

	t          testing.TB
	path       string
	dir        *netns.Dir
	namespaces int
	hosts      int
}

// Host is a host of a lab.
type Host struct {
	Dir      *netns.Dir // Dir.Host() is the host's namespace
	Tunnel   netip.Addr // 192.0.2.N
	Tunnel6  netip.Addr // 2001:db8:1::N
	Switches *vswitch.Switches

	lab *Lab
}

// New returns a lab without hosts.
func New(t testing.TB) *Lab {
	t.Helper()
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "nft")
	l := &Lab{t: t, path: t.TempDir()}
	dir, err := netns.OpenDir(filepath.Join(l.path, "lab"))
	Must(t, err)
	l.dir = dir
	t.Cleanup(func() { removeAll(t, dir) })
	l.Wire, l.Outside = l.Namespace(), l.Namespace()
	l.addBridge(l.Wire, "underlay")
	l.addBridge(l.Wire, "provider")
	l.connect("provider", "outside", l.Outside, "eth0")
	Configure(t, l.Outside, "eth0", Upstream, Upstream6, netip.PrefixFrom(Far, 32), netip.PrefixFrom(Far6, 128))
	return l
}

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func removeAll(t testing.TB, dir *netns.Dir) {
	names, err := dir.List("")
	if err != nil {
		t.Error(err)
	}
	for _, name := range names {
		if err := dir.Remove(name); err != nil {
			t.Error(err)
		}
	}
	dir.Close()
}

// Namespace returns a new, empty namespace.
func (l *Lab) Namespace() *netns.Namespace {
	l.t.Helper()
	l.namespaces++
	ns, err := l.dir.Ensure(fmt.Sprint("ns", l.namespaces))
	Must(l.t, err)
	return ns
}

func (l *Lab) addBridge(ns *netns.Namespace, name string) netlink.Link {
	l.t.Helper()
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name, Flags: net.FlagUp}, MulticastSnooping: new(false)}
	Must(l.t, ns.LinkAdd(bridge))
	return bridge
}

// connect adds a veth from a bridge of the wire to a namespace, where its end stays down.
func (l *Lab) connect(bridge, name string, ns *netns.Namespace, peer string) {
	l.t.Helper()
	veth := netlink.NewVeth(netlink.LinkAttrs{Name: name, Flags: net.FlagUp, MasterIndex: Link(l.t, l.Wire, bridge).Attrs().Index})
	veth.PeerName, veth.PeerNamespace = peer, ns.Fd()
	Must(l.t, l.Wire.LinkAdd(veth))
}

// AddHost adds a host. The first has the number 1. Its Switches use Tunnel and GuestVeths.
func (l *Lab) AddHost() *Host {
	l.t.Helper()
	l.hosts++
	n, ns := l.hosts, l.Namespace()
	h := &Host{lab: l, Tunnel: netip.MustParseAddr(fmt.Sprint("192.0.2.", n)), Tunnel6: netip.MustParseAddr(fmt.Sprint("2001:db8:1::", n))}
	l.connect("underlay", fmt.Sprint("u", n), ns, "eth0")
	Configure(l.t, ns, "eth0", netip.PrefixFrom(h.Tunnel, 24), netip.PrefixFrom(h.Tunnel6, 64))
	l.connect("provider", fmt.Sprint("x", n), ns, "eth1")
	Must(l.t, ns.LinkSetMaster(Link(l.t, ns, "eth1"), l.addBridge(ns, ProviderBridge)))
	Must(l.t, ns.LinkSetUp(Link(l.t, ns, "eth1")))
	for _, name := range []string{"outside", fmt.Sprint("u", n), fmt.Sprint("x", n)} {
		Link(l.t, l.Wire, name) // as in Configure
	}
	Link(l.t, ns, "eth1")
	Link(l.t, ns, ProviderBridge)
	Must(l.t, ns.Do(func() (err error) {
		h.Dir, err = netns.OpenDir(filepath.Join(l.path, fmt.Sprint("host", n)))
		return err
	}))
	l.t.Cleanup(func() { removeAll(l.t, h.Dir) })
	h.Restart()
	return h
}

// Restart replaces the host's Switches by new ones, which remember nothing.
func (h *Host) Restart() {
	h.Switches = vswitch.New(vswitch.Config{Dir: h.Dir, Tunnel: h.Tunnel, GuestVeths: true, PortConnections: vswitch.DefaultPortConnections})
}

// Apply applies networks to the host's switches.
func (h *Host) Apply(networks ...*spec.Network) {
	h.lab.t.Helper()
	for _, n := range networks {
		Must(h.lab.t, h.Switches.Apply(context.Background(), n))
	}
}

// Guest returns a new namespace whose link eth0 is the guest's end of a port that has been applied.
// The link is up and has the addresses.
func (h *Host) Guest(port string, addresses ...netip.Prefix) *netns.Namespace {
	h.lab.t.Helper()
	ns := h.lab.Namespace()
	h.AddNIC(ns, "eth0", port, addresses...)
	return ns
}

// AddNIC is Guest for a link of an existing namespace.
func (h *Host) AddNIC(ns *netns.Namespace, link, port string, addresses ...netip.Prefix) {
	t, name := h.lab.t, vswitch.GuestVethName(port)
	t.Helper()
	Must(t, h.Dir.Host().LinkSetNsFd(Link(t, h.Dir.Host(), name), int(ns.Fd())))
	Must(t, ns.LinkSetName(Link(t, ns, name), link))
	Configure(t, ns, link, addresses...)
	Link(t, h.Dir.Host(), spec.TapName(port)) // as in Configure
}

// Link returns a link that must exist.
func Link(t testing.TB, ns *netns.Namespace, name string) netlink.Link {
	t.Helper()
	link, err := ns.LinkByName(name)
	if err != nil {
		t.Fatalf("find link %s in %s: %v", name, ns.Name(), err)
	}
	return link
}

// Configure enables IPv6 on a link, brings it up and adds addresses.
func Configure(t testing.TB, ns *netns.Namespace, name string, addresses ...netip.Prefix) {
	t.Helper()
	link := Link(t, ns, name)
	Must(t, ns.Sysctl("ipv6/conf/"+name+"/disable_ipv6=0", "ipv4/neigh/"+name+"/retrans_time_ms=100", "ipv6/neigh/"+name+"/retrans_time_ms=100"))
	Must(t, ns.LinkSetUp(link))
	link = Link(t, ns, name) // reading the link makes the kernel process its carrier at once
	for _, a := range addresses {
		address, err := netlink.ParseAddr(a.String())
		Must(t, err)
		if a.Addr().Is6() {
			// Otherwise the address is tentative until a kernel worker has run, and a connection that is
			// opened before then gets the source ::1, which every router drops.
			address.Flags |= unix.IFA_F_NODAD
		}
		Must(t, ns.AddrReplace(link, address))
	}
}

// DefaultRoute adds a default route.
func DefaultRoute(t testing.TB, ns *netns.Namespace, gateway netip.Addr) {
	t.Helper()
	Must(t, ns.RouteReplace(&netlink.Route{Gw: gateway.AsSlice()}))
}
