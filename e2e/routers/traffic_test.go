package routers

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

// burst is the length of a TCP stream that shows that full-sized packets pass.
const burst = 100 * time.Millisecond

// Two projects with the same address ranges use every path that a router offers. Each request must
// arrive at the right guest with the right source. Then they delete everything.
func TestTraffic_TakesEveryPathAndLeavesNothingBehind(t *testing.T) {
	s := newSite(t)
	red, blue := s.newTenant("red", 1), s.newTenant("blue", 2)
	s.step("equal ranges", func() { s.equalRanges(red, blue) })
	s.step("east-west", func() { s.eastWest(red); s.eastWest(blue) })
	s.step("SNAT", func() { s.sourceNAT(red); s.sourceNAT(blue) })
	s.step("floating IP", func() { s.floatingIP(red, blue) })
	s.step("virtual address", func() { s.virtualAddress(red) })
	s.step("port forwarding", func() { s.portForwarding(blue) })
	s.step("IPv6", func() { s.routedIPv6(red) })
	s.step("load balancer", func() { s.loadBalancer(red) })
	s.step("nothing is left", func() {
		red.DeleteAll()
		blue.DeleteAll()
		for _, host := range s.hosts {
			s.Eventually(host.Name+" is clean", effectLimit, func() error {
				f, err := simnet.FootprintOf(host)
				if err == nil && !f.IsEmpty() {
					return fmt.Errorf("it has %+v", f)
				}
				return err
			})
		}
	})
}

// equalRanges shows that an address leads to the project's own guest, and to nobody if only the
// other project has it.
func (s *site) equalRanges(red, blue *tenant) {
	for _, t := range []*tenant{red, blue} {
		for i, from := range t.web {
			to := t.web[(i+1)%len(t.web)]
			s.reaches(from.Endpoint, to.Address(), to.Endpoint, from.Address())
		}
	}
	only := red.NewGuest("red-only", s.hosts[0], red.NewPort(red.front, red.group, nil))
	s.reaches(red.web[1].Endpoint, only.Address(), only.Endpoint, red.web[1].Address())
	for _, from := range []*simnet.Guest{blue.web[0], blue.db[1]} {
		if reply, err := from.Ask(s.Ctx, "tcp", netip.AddrPortFrom(only.Address(), simnet.NamePort)); err == nil {
			s.T.Errorf("%s reaches %s", from.Name, reply.Name)
		}
	}
}

func (s *site) eastWest(t *tenant) {
	for _, from := range t.web {
		for _, to := range t.db {
			s.reaches(from.Endpoint, to.Address(), to.Endpoint, from.Address())
		}
	}
}

func (s *site) sourceNAT(t *tenant) {
	for _, from := range slices.Concat(t.web, t.db) {
		s.reaches(from.Endpoint, simnet.Far, s.outside, t.router.Gateway.Address())
	}
	bits, err := t.web[0].Throughput(s.Ctx, simnet.Far, burst) // full-sized packets
	s.Must(err)
	s.T.Logf("%s sends %.1f Gbit/s", t.web[0].Name, bits/1e9)
}

// floatingIP moves an address from server to server. It is served by the server's own host.
func (s *site) floatingIP(t, other *tenant) {
	floating := t.NewFloatingIP()
	address := floating.Floating
	for i, g := range t.web {
		t.Associate(floating, g.ID)
		s.reaches(s.outside, address, g.Endpoint, simnet.Far)
		s.reaches(g.Endpoint, simnet.Far, s.outside, address)
		if host := s.holder(address); host != g.Host {
			s.T.Errorf("%s answers for the floating IP of a guest on %s", host.Name, g.Host.Name)
		}
		s.reaches(other.web[0].Endpoint, address, g.Endpoint, other.router.Gateway.Address())
		for _, inside := range []*simnet.Guest{g, t.db[i], t.web[(i+1)%len(t.web)]} {
			s.reaches(inside.Endpoint, address, g.Endpoint, netip.Addr{})
		}
		s.reaches(t.db[0].Endpoint, g.Address(), g.Endpoint, t.db[0].Address())
		_, err := s.outside.Throughput(s.Ctx, address, burst) // its MTU is larger than the guest's
		s.Must(err)
	}
	t.Associate(floating, "")
	s.cannotReach(s.outside, address, simnet.NamePort)
	s.sourceNAT(t)
}

// virtualAddress passes an address between guests without telling the API, as keepalived does.
func (s *site) virtualAddress(t *tenant) {
	virtual := t.NewPort(t.front, t.group, nil)
	for _, g := range t.web {
		pairs := []simnet.Object{{"ip_address": virtual.Address()}}
		t.Do(http.MethodPut, "/network/v2.0/ports/"+g.ID, simnet.Object{"port": simnet.Object{"allowed_address_pairs": pairs}}, nil)
	}
	floating := t.NewFloatingIP()
	t.Associate(floating, virtual.ID)
	for _, g := range t.web {
		s.Must(g.TakeAddress(virtual.Address()))
		s.reaches(s.outside, floating.Floating, g.Endpoint, simnet.Far)
		for _, from := range t.db {
			s.reaches(from.Endpoint, virtual.Address(), g.Endpoint, from.Address())
		}
		s.Must(g.DropAddress(virtual.Address()))
	}
}

// portForwarding shares one address among three guests.
func (s *site) portForwarding(t *tenant) {
	floating := t.NewFloatingIP()
	collection := "floatingips/" + floating.ID + "/port_forwardings"
	var last simnet.Resource
	for i, g := range t.db {
		for _, protocol := range []string{"udp", "tcp"} {
			external := netip.AddrPortFrom(floating.Floating, uint16(2200+i))
			last = t.Create(collection, "port_forwarding", simnet.Object{
				"protocol": protocol, "external_port": external.Port(),
				"internal_port_id": g.ID, "internal_ip_address": g.Address(), "internal_port": simnet.NamePort,
			})
			for _, from := range []*simnet.Endpoint{s.outside, t.web[1].Endpoint} {
				s.Eventually("the port is forwarded to "+g.Name, effectLimit, func() error {
					return from.ExpectAt(s.Ctx, protocol, external, simnet.Reply{Name: g.Name})
				})
			}
		}
	}
	s.cannotReach(s.outside, floating.Floating, simnet.NamePort)
	t.Delete(collection, last.ID)
	s.cannotReach(s.outside, floating.Floating, uint16(2200+len(t.db)-1))
}

// routedIPv6 shows that IPv6 passes without translation, between networks and in both directions
// through the gateway.
func (s *site) routedIPv6(t *tenant) {
	s.Must(s.outside.AddRoute(t.prefix6, t.router.Gateway.Address6()))
	for _, g := range t.web {
		for _, to := range t.db {
			s.reaches(g.Endpoint, to.Address6(), to.Endpoint, g.Address6())
		}
		s.reaches(g.Endpoint, simnet.Far6, s.outside, g.Address6())
		s.reaches(s.outside, g.Address6(), g.Endpoint, simnet.Far6)
	}
}

// loadBalancer spreads connections to a floating IP over three members on another network, and then
// over the two whose servers still listen.
func (s *site) loadBalancer(t *tenant) {
	const octavia = "/load-balancer/v2/lbaas/"
	var made struct {
		Loadbalancer struct {
			ID      string
			Port    string     `json:"vip_port_id"`
			Address netip.Addr `json:"vip_address"`
		}
		Listener, Pool struct{ ID string }
	}
	create := func(collection, key string, fields simnet.Object) {
		t.Do(http.MethodPost, octavia+collection, simnet.Object{key: fields}, &made)
	}
	create("loadbalancers", "loadbalancer", simnet.Object{"vip_subnet_id": t.front.Subnets[0]})
	balancer := made.Loadbalancer
	defer t.Do(http.MethodDelete, octavia+"loadbalancers/"+balancer.ID+"?cascade=true", nil, nil)
	create("listeners", "listener", simnet.Object{"loadbalancer_id": balancer.ID, "protocol": "TCP", "protocol_port": 80})
	create("pools", "pool", simnet.Object{"listener_id": made.Listener.ID, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"})
	for _, g := range t.db {
		create("pools/"+made.Pool.ID+"/members", "member", simnet.Object{"address": g.Address(), "protocol_port": simnet.NamePort, "subnet_id": t.back.Subnets[0]})
	}
	create("healthmonitors", "healthmonitor", simnet.Object{"pool_id": made.Pool.ID, "type": "TCP", "delay": 1, "timeout": 1, "max_retries": 1, "max_retries_down": 2})
	floating := t.NewFloatingIP()
	t.Associate(floating, balancer.Port)
	t.Associate(t.NewFloatingIP(), t.db[0].ID) // a member's own floating IP must not divert its replies

	s.spreadsOver(s.outside, floating.Floating, t.db)
	s.spreadsOver(t.web[0].Endpoint, balancer.Address, t.db)
	s.spreadsOver(t.db[1].Endpoint, balancer.Address, t.db)
	t.db[2].Endpoint.Close()
	s.spreadsOver(s.outside, floating.Floating, t.db[:2])
}

// spreadsOver waits until a series of connections to port 80 all succeed, and reach exactly the
// given members.
func (s *site) spreadsOver(from *simnet.Endpoint, address netip.Addr, members []*simnet.Guest) {
	s.T.Helper()
	var want []string
	for _, g := range members {
		want = append(want, g.Name)
	}
	s.Eventually(fmt.Sprintf("connections from %s reach %v", from.Name, want), effectLimit, func() error {
		counts := map[string]int{}
		for range 12 {
			reply, err := from.Ask(s.Ctx, "tcp", netip.AddrPortFrom(address, 80))
			if err != nil {
				return err
			}
			counts[reply.Name]++
		}
		if !slices.Equal(slices.Sorted(maps.Keys(counts)), want) {
			return fmt.Errorf("they reach %v", counts)
		}
		return nil
	})
}
