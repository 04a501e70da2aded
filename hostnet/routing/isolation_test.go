package routing

import (
	"fmt"
	"net/netip"
	"os"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/limits"
	"github.com/kilonova/kilonova/hostnet/neighbors"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// lookups counts the neighbour entries of a namespace that lie in a prefix and are not permanent.
func lookups(t *testing.T, ns *netns.Namespace, within netip.Prefix) (count int) {
	entries, err := ns.NeighList(0, netlink.FAMILY_ALL)
	must(t, err)
	for _, e := range entries {
		if e.State != netlink.NUD_PERMANENT && within.Contains(netns.Addr(e.IP)) {
			count++
		}
	}
	return count
}

// Somebody outside scans a routed IPv6 subnet, and the router looks up only a few of the addresses.
// Ports stay reachable meanwhile, and so does an address of no port that has answered before.
func TestGuard_AScanTakesFewNeighborEntries(t *testing.T) {
	c := newCloud(t, 1)
	h := c.hosts[0]
	r, g, idle := c.addRouter(10, h, 1), c.addGuest(h, 1, 11), c.addGuest(h, 1, 12)
	c.apply()
	c.route(c.Outside, "fd00:1::/64", public6(10))
	ht.Configure(t, g.Namespace, "eth0", hostPrefix(ip6(1, 99)))
	c.call(c.Outside, ip6(1, 99), 22, ht.Far6)

	const scanned = neighbors.MaxPending + 100
	ht.Scan(t, c.Outside, addr("fd00:1::1:0"), scanned)
	if n := lookups(t, c.namespace(h, r), prefix("fd00:1::1:0/112")); n == 0 || n == scanned {
		t.Errorf("the router has looked up %d of %d addresses, want about %d", n, scanned, neighbors.MaxPending)
	}
	for to, at := range map[netip.Addr]*guest{ip6(1, 99): g, idle.ip6: idle} {
		if !c.arrives(c.Outside, ht.Upstream6.Addr(), to, at.Namespace) {
			t.Errorf("during the scan, a datagram to %s is lost", to)
		}
	}
	must(t, ht.Ping(idle.Namespace, ht.Far6, 56, ht.Timeout))
}

// One project scans IPv6 and IPv4 ranges that are on its router's links. This fills the kernel's
// neighbour tables unless the guard is there or the tables were raised. The test changes limits of
// the whole kernel, so package e2e/machine runs it in a machine of its own.
func TestScan_DoesNotCutOffAnotherProject(t *testing.T) {
	if os.Getenv("KILONOVA_TEST_OWN_KERNEL") == "" {
		t.Skip("it needs a kernel of its own")
	}
	c := newCloud(t, 1)
	h, host := c.hosts[0], c.hosts[0].Dir.Host()
	c.external = append(c.external, spec.Subnet{Prefix: prefix("198.18.0.0/16")})
	scanning, other := c.addRouter(10, h, 1), c.addRouter(20, h, 2)
	scanner, victim := c.addGuest(h, 1, 11), c.addGuest(h, 2, 11)
	other.float(public(50), victim.ip4, h)
	c.apply()
	c.route(scanner.Namespace, "fd00:1::1:0/112", ip6(1, 1))
	c.route(c.Outside, "fd00:1::/64", public6(10))
	c.route(c.Outside, "fd00:2::/64", public6(20))
	ht.MustPing(t, scanner.Namespace, ht.Far)
	ht.MustPing(t, scanner.Namespace, ht.Far6)
	overflows := func() (ipv4, ipv6 uint64) {
		before4, before6, err := limits.Neighbors(host)
		must(t, err)
		for i := range 12 {
			ht.Scan(t, scanner.Namespace, addr(fmt.Sprintf("198.18.%d.1", i)), 250)
			ht.Scan(t, scanner.Namespace, addr(fmt.Sprintf("fd00:1::1:%x00", i)), 250)
			ht.MustPing(t, scanner.Namespace, ip4(1, 1)) // it waits in the kernel's queues behind the scan
		}
		after4, after6, err := limits.Neighbors(host)
		must(t, err)
		t.Logf("after a scan the tables are %+v and %+v", after4, after6)
		return after4.Overflows - before4.Overflows, after6.Overflows - before6.Overflows
	}
	unharmed := func(when string) {
		t.Helper()
		if ipv4, ipv6 := overflows(); ipv4+ipv6 > 0 {
			t.Errorf("%s, the tables overflowed %d and %d times", when, ipv4, ipv6)
		}
		ht.MustPing(t, c.Outside, public(50))
		ht.MustPing(t, c.Outside, victim.ip6)
	}
	unharmed("with the guard and the kernel's default limits")

	// Lookups last longer from here on, so that a slow machine's scan fills the tables too.
	ns := c.namespace(h, scanning)
	must(t, ns.Sysctl("ipv4/neigh/"+spec.PeerName(scanning.id()+"-gateway")+"/retrans_time_ms=20000",
		"ipv6/neigh/"+spec.PeerName(scanning.id()+"-1")+"/retrans_time_ms=20000"))
	ht.Nft(t, ns, "delete table inet neighbors")
	if ipv4, ipv6 := overflows(); ipv4 == 0 || ipv6 == 0 {
		t.Errorf("without the guard the tables overflowed %d and %d times, so this kernel shows nothing", ipv4, ipv6)
	}

	if changed, err := limits.Raise(host, 1<<17); err != nil || len(changed) > 0 {
		t.Errorf("in a namespace, Raise changed %v: %v", changed, err)
	}
	machine, err := netns.OpenDir(t.TempDir())
	must(t, err)
	defer machine.Close()
	for _, step := range []struct{ connections, changes int }{{1 << 17, 6}, {1 << 16, 0}} {
		if changed, err := limits.Raise(machine.Host(), step.connections); err != nil || len(changed) != step.changes {
			t.Errorf("for %d connections, Raise changed %v, want %d settings: %v", step.connections, changed, step.changes, err)
		}
	}
	unharmed("with raised limits")
}

// A router has routes to another project's prefixes and to a part of the external network. Its guest
// can send from none of them, but from its own subnets and from a route that is nobody else's.
func TestForeignPrefixes_DoNotLeave(t *testing.T) {
	c := newCloud(t, 1)
	r, g := c.addRouter(10, c.hosts[0], 1), c.addGuest(c.hosts[0], 1, 11)
	r.noSNAT, r.foreign = true, []netip.Prefix{prefix("10.7.1.0/24"), prefix("fd00:7:1::/48"), prefix("fd00:7:1::/64")}
	r.routes = []spec.Route{
		{Destination: prefix("10.7.0.0/16"), NextHop: g.ip4}, {Destination: prefix("fd00:7::/32"), NextHop: g.ip6},
		{Destination: prefix("198.51.100.128/25"), NextHop: g.ip4}, {Destination: prefix("2001:db8:100::1:0/112"), NextHop: g.ip6},
	}
	c.apply()
	c.route(c.Outside, "10.0.1.0/24", public(10))
	c.route(c.Outside, "fd00:1::/64", public6(10))
	c.call(g.Namespace, ht.Far, 22, g.ip4)
	c.call(g.Namespace, ht.Far6, 22, g.ip6)
	for source, leaves := range map[string]bool{
		"10.7.2.1": true, "fd00:7:2::1": true, "10.7.1.1": false, "fd00:7:1::1": false, "198.51.100.200": false, "2001:db8:100::1:1": false,
	} {
		from, to := addr(source), ht.Far
		if from.Is6() {
			to = ht.Far6
		}
		ht.Configure(t, g.Namespace, "eth0", hostPrefix(from))
		if c.arrives(g.Namespace, from, to, c.Outside) != leaves {
			t.Errorf("a datagram from %s leaves: got %t", from, !leaves)
		}
	}
	r.routable = prefix("fd00:1::/64")
	if c.apply(); c.arrives(g.Namespace, addr("fd00:7:2::1"), ht.Far6, c.Outside) || !c.arrives(g.Namespace, g.ip6, ht.Far6, c.Outside) {
		t.Error("only the routable prefix must leave")
	}
}
