package vswitch_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func listenUDP(t *testing.T, ns *netns.Namespace, at netip.AddrPort) (c *net.UDPConn) {
	t.Helper()
	ht.Must(t, ns.Do(func() (err error) {
		c, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
		return err
	}))
	t.Cleanup(func() { c.Close() })
	return c
}

// arrives sends a datagram that is large enough to be fragmented.
func arrives(t *testing.T, from, to *net.UDPConn, wait time.Duration) bool {
	t.Helper()
	_, err := from.WriteTo(make([]byte, 3000), to.LocalAddr())
	ht.Must(t, err)
	ht.Must(t, to.SetReadDeadline(time.Now().Add(wait)))
	_, err = to.Read(make([]byte, 3000))
	return err == nil
}

// A host has addresses on the provider bridge. Guests can ping it, answer it and call its API. Only a
// port that reaches hosts can open any other connection.
func TestHostFilter_AdmitsOnlyRepliesPingAndOpenPorts(t *testing.T) {
	t.Parallel()
	host := ht.New(t).AddHost()
	own := host.Dir.Host()
	ht.Configure(t, own, ht.ProviderBridge, prefixes(200)...)
	ht.Serve(t, own, 22)
	ht.Serve(t, own, 8774)
	n := newProvider(t, host)
	n.hostFilter = spec.HostFilter{Addresses: []netip.Addr{ip4(200), ip6(200)}, Ports: []uint16{8774}}
	for number, guest := range []spec.Guest{1: secured(allOut, allIn), 2: {}} {
		if number == 0 {
			continue
		}
		p := n.guest(host, number, guest)
		ht.Serve(t, p.ns, 22)
		for _, address := range []func(int) netip.Addr{ip4, ip6} {
			calls := func(from *netns.Namespace, to netip.Addr, port uint16, wait time.Duration) bool {
				c, _, err := ht.Call(from, netip.AddrPortFrom(to, port), wait)
				if err == nil {
					c.Close()
				}
				return err == nil
			}
			to := address(200)
			ht.MustPing(t, p.ns, to)
			if !calls(p.ns, to, 8774, ht.Timeout) || !calls(own, address(number), 22, ht.Timeout) {
				t.Errorf("guest %d cannot call the API at %s, or cannot answer the host", number, to)
			}
			inGuest := listenUDP(t, p.ns, netip.AddrPortFrom(address(number), 5000))
			onHost := listenUDP(t, own, netip.AddrPortFrom(to, uint16(5000+number)))
			if calls(p.ns, to, 22, ht.Silence) || arrives(t, inGuest, onHost, ht.Silence) {
				t.Errorf("guest %d opens connections to %s", number, to)
			}
			if !arrives(t, onHost, inGuest, ht.Timeout) || !arrives(t, inGuest, onHost, ht.Timeout) {
				t.Errorf("guest %d cannot answer a datagram from %s", number, to)
			}
			p.ReachesHosts = true
			if n.apply(); !calls(p.ns, to, 22, ht.Timeout) {
				t.Errorf("guest %d does not reach %s, although its port may", number, to)
			}
			p.ReachesHosts = false
			n.apply()
		}
	}
}

// On a private network, a guest may have a host's address. Only what goes to a router is filtered.
func TestHostFilter_OnAPrivateNetworkConcernsOnlyRouters(t *testing.T) {
	t.Parallel()
	host := ht.New(t).AddHost()
	n := newTenant(t, 7, host)
	n.hostFilter = spec.HostFilter{Addresses: []netip.Addr{ip4(2), ip4(3)}}
	from, guest, router := n.guest(host, 1, spec.Guest{}), n.guest(host, 2, spec.Guest{}), n.device(host, 3, false)
	ht.Serve(t, guest.ns, 22)
	ht.Serve(t, router.ns, 22)
	c, _, err := ht.Call(from.ns, ssh(2), ht.Timeout)
	ht.Must(t, err)
	c.Close()
	if c, _, err := ht.Call(from.ns, ssh(3), ht.Silence); err == nil {
		c.Close()
		t.Error("a host's address is reached through a router")
	}
}

// A guest on another host that sends from a host's address does not begin a flow in that host's name.
func TestHostFilter_OnAPrivateNetworkBelievesOnlyRouters(t *testing.T) {
	t.Parallel()
	lab := ht.New(t)
	here, there := lab.AddHost(), lab.AddHost()
	n := newTenant(t, 7, here, there)
	n.hostFilter = spec.HostFilter{Addresses: []netip.Addr{ip4(3)}}
	guest, other, router := n.guest(here, 1, spec.Guest{}), n.guest(there, 2, spec.Guest{}), n.device(here, 3, false)
	ht.MustPing(t, guest.ns, ip4(3))
	ht.MustPing(t, other.ns, ip4(1))
	ht.Configure(t, other.ns, "lo", netip.PrefixFrom(ip4(3), 32))
	inGuest := listenUDP(t, guest.ns, netip.AddrPortFrom(ip4(1), 5000))
	onHost := listenUDP(t, router.ns, netip.AddrPortFrom(ip4(3), 53))
	if !arrives(t, listenUDP(t, other.ns, netip.AddrPortFrom(ip4(3), 53)), inGuest, ht.Timeout) {
		t.Fatal("the other guest's datagram does not arrive")
	}
	if arrives(t, inGuest, onHost, ht.Silence) {
		t.Error("the other guest has opened the way to the host")
	}
	if !arrives(t, onHost, inGuest, ht.Timeout) || !arrives(t, inGuest, onHost, ht.Timeout) {
		t.Error("the guest cannot answer a datagram that a router has passed on")
	}
}
