package network

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostnet/spec"
)

// planBalancer describes a load balancer of this host. It returns nil if its subnet is unknown.
func (t *topology) planBalancer(b *cluster.LoadBalancer) *spec.Balancer {
	subnet, ok := t.view.Subnet(b.Subnet)
	if !ok {
		return nil
	}
	plan := &spec.Balancer{
		ID: string(b.ID), Port: string(b.Port), Address: netip.PrefixFrom(parseAddress(b.Address), parsePrefix(subnet.CIDR).Bits()),
		Gateway: parseAddress(subnet.Gateway), Routes: routesOf(subnet.Routes),
	}
	for _, l := range b.Listeners {
		if !b.Down && !l.Down {
			plan.Listeners = append(plan.Listeners, planListener(l))
		}
	}
	for _, p := range b.Pools {
		if !b.Down && !p.Down {
			plan.Pools = append(plan.Pools, planPool(b, p))
		}
	}
	return plan
}

func planListener(l cluster.BalancerListener) spec.Listener {
	// A connection is idle on both sides at once, so the shorter timeout ends it. Zero is none.
	idle := cmp.Or(min(l.ClientTimeoutMillis, l.MemberTimeoutMillis), l.ClientTimeoutMillis, l.MemberTimeoutMillis)
	plan := spec.Listener{
		UDP: l.Protocol == cluster.BalanceUDP, Port: uint16(l.Port), Pool: l.Pool, ConnectionLimit: max(l.ConnectionLimit, 0),
		IdleTimeout: time.Duration(idle) * time.Millisecond, ConnectTimeout: time.Duration(l.ConnectTimeoutMillis) * time.Millisecond,
	}
	for _, text := range l.Allowed {
		plan.Allowed = append(plan.Allowed, parsePrefix(text))
	}
	return plan
}

func planPool(b *cluster.LoadBalancer, p cluster.BalancerPool) spec.Pool {
	plan := spec.Pool{ID: p.ID}
	switch {
	case p.Persistent || p.Algorithm == cluster.BalanceSourceIP:
		plan.Algorithm = spec.HashSourceIP
	case p.Algorithm == cluster.BalanceSourceIPPort:
		plan.Algorithm = spec.HashSourceIPPort
	}
	for m := range b.MembersOf(p.ID) {
		if !m.Down {
			plan.Members = append(plan.Members, spec.Member{
				ID: m.ID, Address: netip.AddrPortFrom(parseAddress(m.Address), uint16(m.Port)),
				Probe:  netip.AddrPortFrom(parseAddress(cmp.Or(m.MonitorAddress, m.Address)), uint16(cmp.Or(m.MonitorPort, m.Port))),
				Weight: m.Weight, Backup: m.Backup, Failed: b.HasFailed(m.ID),
			})
		}
	}
	if m, ok := b.MonitorOf(p.ID); ok && !m.Down {
		plan.Monitor = &spec.Monitor{
			Type: spec.ProbeType(m.Type), Rise: m.Rise, Fall: m.Fall,
			Delay: time.Duration(m.DelaySeconds) * time.Second, Timeout: time.Duration(m.TimeoutSeconds) * time.Second,
			Method: m.Method, Path: m.Path, Domain: m.Domain, HTTP11: m.HTTPVersion == "1.1", Codes: m.ExpectedCodes(),
		}
	}
	return plan
}
