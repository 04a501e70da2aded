package balancer

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// A client behind the gateway reaches members on another host, in the ways that the pool says.
func TestApply_SpreadsConnections(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Members[0].Weight, p.Members[1].Weight = 30, 10 })
		l.expectMembers("tcp", "aaab")
		l.expectMembers("udp", "aaab")

		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Members[0].Backup = true })
		l.expectMembers("tcp", "bb")
		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Members[0].Backup, p.Members[1].Weight = true, 0 })
		l.expectMembers("tcp", "aa")

		hashed := func(_ *spec.Balancer, p *spec.Pool) { p.Algorithm = spec.HashSourceIP }
		l.apply(hashed)
		_, name := l.connect("tcp")
		l.restart()
		l.apply(hashed)
		l.expectMembers("tcp", strings.Repeat(name, 8))

		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Algorithm = spec.HashSourceIPPort })
		seen := map[string]bool{}
		l.await("both members", func() bool { _, name := l.connect("udp"); seen[name] = true; return len(seen) == 2 })
	})
}

// Connections survive a restart of the daemon, the draining of their member and the removal of
// another. Those of a removed member end.
func TestApply_EndsOnlyTheConnectionsOfARemovedMember(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		l.apply(nil)
		tcp, udp := l.connectToEach("tcp"), l.connectToEach("udp")
		l.restart()
		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Members[1].Weight = 0 })
		l.expectAnswer(tcp["b"], "b")
		l.expectAnswer(udp["b"], "b")

		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Members = p.Members[:1] })
		l.expectAnswer(tcp["a"], "a")
		l.expectAnswer(udp["b"], "a")
		if _, err := ask(tcp["b"]); !errors.Is(err, syscall.ECONNRESET) {
			l.Errorf("the connection of the removed member: %v", err)
		}

		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Members = nil })
		if _, err := l.dial("tcp", 1, 80, hostnettest.Timeout); !errors.Is(err, syscall.ECONNREFUSED) {
			l.Errorf("a connection without members: %v", err)
		}
		if _, err := ask(udp["a"]); !errors.Is(err, syscall.ECONNREFUSED) {
			l.Errorf("a datagram without members: %v", err)
		}
		l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Members = p.Members[1:] })
		l.expectAnswer(udp["a"], "b")
	})
}

// Only allowed clients get through, and only to listeners. The load balancer is no router.
func TestApply_AdmitsOnlyWhatListenersAllow(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		l.apply(nil)
		early, err := l.dial("tcp", 2, 80, hostnettest.Timeout)
		hostnettest.Must(l, err)
		l.apply(func(s *spec.Balancer, _ *spec.Pool) {
			s.Listeners[0].Allowed = []netip.Prefix{l.far(1), netip.PrefixFrom(l.address(vipHost), l.subnet.Bits()+2).Masked(), l.subnet, l.far(1)}
		})
		l.expectMembers("tcp", "ab")
		if _, err := ask(early); !errors.Is(err, syscall.ECONNRESET) {
			l.Errorf("the connection of a client that is no longer allowed: %v", err)
		}
		for from, port := range map[int]uint16{2: 80, 1: 8000} {
			if _, err := l.dial("tcp", from, port, hostnettest.Silence); !os.IsTimeout(err) {
				l.Errorf("a connection from %s to port %d: %v", l.far(from), port, err)
			}
		}
		member := l.address(memberA)
		hostnettest.Must(l, l.client.RouteAdd(&netlink.Route{Dst: netns.IPNet(netip.PrefixFrom(member, member.BitLen())), Gw: l.address(vipHost).AsSlice()}))
		hostnettest.MustNotPing(l, l.client, member)
	})
}

// The count of connections and their timeouts outlive a reload of the rules and a restart.
func TestApply_LimitsConnectionsAndTheirIdleTime(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		limited := func(weight int) func(*spec.Balancer, *spec.Pool) {
			return func(s *spec.Balancer, p *spec.Pool) {
				s.Listeners[0].ConnectionLimit, s.Listeners[0].IdleTimeout, p.Members[0].Weight = 2, 500*time.Second, weight
			}
		}
		l.apply(limited(1))
		conns := l.connectToEach("tcp")
		l.restart()
		l.apply(limited(2))
		if _, err := l.dial("tcp", 1, 80, hostnettest.Timeout); !errors.Is(err, syscall.ECONNREFUSED) {
			l.Errorf("a connection beyond the limit: %v", err)
		}
		l.expectAnswer(conns["a"], "a")
		var table []byte
		hostnettest.Must(l, l.namespace().Do(func() (err error) { table, err = os.ReadFile("/proc/thread-self/net/nf_conntrack"); return err }))
		for line := range strings.Lines(string(table)) {
			var left int
			if fields := strings.Fields(line); fields[5] == "ESTABLISHED" {
				if fmt.Sscan(fields[4], &left); left > 500 {
					l.Errorf("the idle timeout is not in effect: %s", line)
				}
			}
		}
		conns["a"].Close()
		l.await("a free connection", func() bool { _, err := l.dial("tcp", 1, 80, hostnettest.Timeout); return err == nil })

		l.restart()
		l.apply(nil)
		if rules, err := l.namespace().Nft(l.Context(), "list ruleset\n"); err != nil || strings.Contains(rules, "limit_") || strings.Contains(rules, "timeout_500") {
			l.Errorf("unused objects are left: %s %v", rules, err)
		}
	})
}

// Somebody flushes the rules and deletes the routes. After Forget, Apply repairs them.
func TestForget_MakesApplyRepairTheKernel(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		l.apply(func(s *spec.Balancer, _ *spec.Pool) {
			s.Routes = []spec.Route{{Destination: l.far(1), NextHop: l.address(absentHost)}}
		})
		_, err := l.namespace().Nft(l.Context(), "flush ruleset\n")
		hostnettest.Must(l, err)
		hostnettest.Must(l, l.namespace().RouteDel(&netlink.Route{Gw: l.address(gatewayHost).AsSlice()}))
		l.balancers.Forget("web")
		l.apply(nil)
		l.expectMembers("tcp", "ab")

		for range 2 {
			hostnettest.Must(l, l.balancers.Remove(l.Context(), "web"))
		}
		if _, err := l.dial("tcp", 1, 80, hostnettest.Silence); err == nil {
			l.Error("the removed load balancer accepts connections")
		}
		if left, _ := l.host.Dir.List(spec.BalancerPrefix); len(left) > 0 {
			l.Errorf("the namespaces %v are left", left)
		}
	})
}

// Removing a member moves only that member's slots, and slots follow the weights.
func TestHashTable_IsStableAndWeighted(t *testing.T) {
	var members []spec.Member
	for i, weight := range []int{1, 1, 2} {
		members = append(members, spec.Member{Address: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i)), Weight: weight})
	}
	before, after, heavy := hashTable(members), hashTable(members[1:]), 0
	for i, member := range before {
		if member != members[0].Address && member != after[i] {
			t.Fatalf("slot %d moved from %s to %s", i, member, after[i])
		}
		if member == members[2].Address {
			heavy++
		}
	}
	if heavy < slots*45/100 || heavy > slots*55/100 {
		t.Errorf("the member with half of the weight has %d of %d slots", heavy, slots)
	}
}

// However large the weights are, the table stays small and every member has a turn.
func TestRoundRobinTable_IsLimited(t *testing.T) {
	var members []spec.Member
	for i := range 1000 {
		members = append(members, spec.Member{Address: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i)), Weight: i%256 + 1})
	}
	table, seen := roundRobinTable(members), map[netip.AddrPort]bool{}
	for _, member := range table {
		seen[member] = true
	}
	if len(table) > slots+len(members) || len(seen) != len(members) {
		t.Errorf("the table has %d turns of %d members", len(table), len(seen))
	}
}
