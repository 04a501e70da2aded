package vswitch_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Port number N of any network has these addresses.
func mac(n int) spec.MAC       { return spec.MAC{0xfa, 0x16, 0x3e, 0, byte(n >> 8), byte(n)} }
func ip4(n int) netip.Addr     { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }
func ip6(n int) netip.Addr     { return netip.AddrFrom16([16]byte{0xfd, 14: byte(n >> 8), 15: byte(n)}) }
func ssh(n int) netip.AddrPort { return netip.AddrPortFrom(ip4(n), 22) }

func prefixes(n int) []netip.Prefix {
	return []netip.Prefix{netip.PrefixFrom(ip4(n), 16), netip.PrefixFrom(ip6(n), 64)}
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// allow returns a rule for each IP version.
func allow(ingress bool, protocol, low, high int) []spec.Rule {
	rule := spec.Rule{ID: fmt.Sprint(ingress, protocol, low, high), Ingress: ingress, Protocol: protocol, Min: low, Max: high}
	rule6 := rule
	rule6.IPv6 = true
	return []spec.Rule{rule, rule6}
}

var (
	allOut = allow(false, -1, -1, -1)
	allIn  = allow(true, -1, -1, -1)
)

func secured(rules ...[]spec.Rule) spec.Guest {
	return spec.Guest{PortSecurity: true, Rules: slices.Concat(rules...)}
}

// tenant is one network on several hosts. It plans each host's spec as the daemon does.
type tenant struct {
	t       testing.TB
	id      string
	uplink  spec.Uplink
	port    spec.UDPPort
	mtu     int
	hosts   []*ht.Host
	ports   []*placedPort
	sets    []spec.AddressSet
	subnets []spec.Subnet

	unmanaged  bool
	hostFilter spec.HostFilter
}

type placedPort struct {
	spec.Port
	host *ht.Host
	ns   *netns.Namespace
}

func newTenant(t testing.TB, vni uint32, hosts ...*ht.Host) *tenant {
	return &tenant{t: t, id: fmt.Sprint("net", vni), uplink: spec.Uplink{VNI: vni}, mtu: 1450, hosts: hosts}
}

func newProvider(t testing.TB, hosts ...*ht.Host) *tenant {
	return &tenant{t: t, id: "provider", uplink: spec.Uplink{Bridge: ht.ProviderBridge}, mtu: 1500, hosts: hosts}
}

func twoHosts(t *testing.T) (*ht.Lab, *ht.Host, *ht.Host) {
	t.Parallel()
	lab := ht.New(t)
	return lab, lab.AddHost(), lab.AddHost()
}

func (n *tenant) place(host *ht.Host, number int) *placedPort {
	port := spec.Port{ID: fmt.Sprint(n.id, "-", number), MAC: mac(number), Addresses: []netip.Addr{ip4(number), ip6(number)}}
	p := &placedPort{Port: port, host: host}
	n.ports = append(n.ports, p)
	return p
}

func (n *tenant) guest(host *ht.Host, number int, guest spec.Guest) *placedPort {
	n.t.Helper()
	p := n.place(host, number)
	p.Guest = &guest
	n.apply()
	p.ns = host.Guest(p.ID, prefixes(number)...)
	return p
}

func (n *tenant) device(host *ht.Host, number int, distributed bool) *placedPort {
	n.t.Helper()
	p := n.place(host, number)
	p.Device = &spec.Device{Namespace: spec.RouterPrefix + p.ID, Distributed: distributed}
	n.apply()
	ns, err := host.Dir.Get(p.Device.Namespace)
	ht.Must(n.t, err)
	p.ns = ns
	ht.Configure(n.t, ns, spec.PeerName(p.ID), prefixes(number)...)
	ht.Link(n.t, n.namespace(host), p.LinkName()) // the bridge sees the carrier at once
	return p
}

func (n *tenant) spec(host *ht.Host) *spec.Network {
	s := &spec.Network{ID: n.id, MTU: n.mtu, Uplink: n.uplink, Sets: n.sets, Subnets: n.subnets, TunnelPort: n.port, Unmanaged: n.unmanaged, HostFilter: n.hostFilter}
	for _, p := range n.ports {
		if p.host == host {
			s.Ports = append(s.Ports, p.Port)
		} else if n.uplink.VNI != 0 {
			s.Remote = append(s.Remote, spec.RemotePort{MAC: p.MAC, Host: p.host.Tunnel})
		}
	}
	for _, h := range n.hosts {
		if h != host && n.uplink.VNI != 0 {
			s.Hosts = append(s.Hosts, h.Tunnel)
		}
	}
	return s
}

func (n *tenant) apply() {
	n.t.Helper()
	for _, h := range n.hosts {
		h.Apply(n.spec(h))
	}
}

func (n *tenant) change(p *placedPort, guest spec.Guest) {
	n.t.Helper()
	p.Guest = &guest
	n.apply()
}

func (n *tenant) namespace(host *ht.Host) *netns.Namespace {
	n.t.Helper()
	ns, err := host.Dir.Get(spec.NetworkPrefix + n.id)
	ht.Must(n.t, err)
	return ns
}

// cancelled returns a context with which nft cannot start.
func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(ht.Timeout); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
