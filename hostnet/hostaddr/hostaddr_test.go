package hostaddr

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/internal/testenv"
)

var parse = netip.MustParseAddr

func bindOf(h *hostnettest.Host, ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return h.Tunnel
	}
	return h.Tunnel6
}

// on calls f with ip as an address of the host, in the host's namespace.
func on(t *testing.T, h *hostnettest.Host, ip netip.Addr, f func(*Address) error) {
	t.Helper()
	hostnettest.Must(t, h.Dir.Host().Do(func() error {
		a, err := Find(bindOf(h, ip), ip)
		if err != nil {
			return err
		}
		return f(a)
	}))
}

func has(t *testing.T, h *hostnettest.Host, ip netip.Addr) bool {
	t.Helper()
	all, err := h.Dir.Host().AddrList(nil, netlink.FAMILY_ALL)
	hostnettest.Must(t, err)
	return slices.ContainsFunc(all, func(a netlink.Addr) bool { return netns.Addr(a.IP) == ip })
}

func TestFind_RefusesAddressesThatTheHostMustNotTake(t *testing.T) {
	h := hostnettest.New(t).AddHost()
	hostnettest.Configure(t, h.Dir.Host(), "eth0", netip.MustParsePrefix("192.0.2.50/32"))
	hostnettest.DefaultRoute(t, h.Dir.Host(), parse("192.0.2.254"))
	for ip, want := range map[string]string{
		"192.0.2.1": "own address", "192.0.2.0": "network address", "192.0.2.255": "broadcast address",
		"192.0.3.7": "outside the node's subnet 192.0.2.0/24", "2001:db8:1::7": "outside", "127.0.0.9": "outside",
		"192.0.2.50": "already configured", "192.0.2.254": "gateway",
	} {
		err := h.Dir.Host().Do(func() error {
			_, err := Find(h.Tunnel, parse(ip))
			return err
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", ip, err, want)
		}
	}
}

// The address moves between two hosts. A client that knew the old MAC learns the new one from the
// announcement, and the holder's own connections keep their source address.
func TestAddress_MovesAndIsNeverASource(t *testing.T) {
	lab := hostnettest.New(t)
	first, second, client := lab.AddHost(), lab.AddHost(), lab.AddHost()
	hostnettest.Serve(t, client.Dir.Host(), 80)
	// The IPv6 address shares a longer prefix with the client than the hosts' own addresses do.
	hostnettest.Configure(t, client.Dir.Host(), "eth0", netip.MustParsePrefix("2001:db8:1::101/64"))
	for ip, peer := range map[netip.Addr]netip.Addr{parse("192.0.2.100"): client.Tunnel, parse("2001:db8:1::100"): parse("2001:db8:1::101")} {
		for _, h := range []*hostnettest.Host{first, second} {
			on(t, h, ip, func(a *Address) error { return a.Hold(time.Minute) })
			on(t, h, ip, (*Address).Announce)
			if h == second {
				awaitNeighbour(t, client, ip, h)
			}
			hostnettest.MustPing(t, client.Dir.Host(), ip)
			conn, source, err := hostnettest.Call(h.Dir.Host(), netip.AddrPortFrom(peer, 80), time.Minute)
			hostnettest.Must(t, err)
			conn.Close()
			if source != bindOf(h, ip) {
				t.Errorf("the holder of %s connects from %s", ip, source)
			}
			on(t, h, ip, (*Address).Release)
			on(t, h, ip, (*Address).Release)
			if has(t, h, ip) {
				t.Fatalf("%s was not released", ip)
			}
		}
	}
}

// awaitNeighbour waits, without sending anything, until the client's cache has the holder's MAC.
func awaitNeighbour(t *testing.T, client *hostnettest.Host, ip netip.Addr, holder *hostnettest.Host) {
	t.Helper()
	mac := hostnettest.Link(t, holder.Dir.Host(), "eth0").Attrs().HardwareAddr
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		all, err := client.Dir.Host().NeighList(0, netlink.FAMILY_ALL)
		hostnettest.Must(t, err)
		if slices.ContainsFunc(all, func(n netlink.Neigh) bool { return netns.Addr(n.IP) == ip && slices.Equal(n.HardwareAddr, mac) }) {
			return
		}
	}
	t.Fatalf("the client did not learn that %s is at %s", ip, mac)
}

// Nobody renews or releases the address. The kernel removes it within the time that Hold promises.
func TestHold_EndsWithoutTheProcess(t *testing.T) {
	testenv.Slow(t)
	const lifetime = 10 * time.Second
	h := hostnettest.New(t).AddHost()
	ips := []netip.Addr{parse("192.0.2.100"), parse("2001:db8:1::100")}
	for _, d := range []time.Duration{2 * time.Second, lifetime} { // the second call renews
		for _, ip := range ips {
			on(t, h, ip, func(a *Address) error { return a.Hold(d) })
		}
	}
	began := time.Now()
	for ; len(ips) > 0; time.Sleep(20 * time.Millisecond) {
		ips = slices.DeleteFunc(ips, func(ip netip.Addr) bool {
			took := time.Since(began)
			if has(t, h, ip) {
				if took > lifetime+lifetime/8+time.Second {
					t.Fatalf("the host still has %s after %v", ip, took)
				}
				return false
			}
			if t.Logf("%s was removed after %v", ip, took); time.Since(began) < lifetime/2 {
				t.Errorf("%s was not renewed", ip)
			}
			return true
		})
	}
}
