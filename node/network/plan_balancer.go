package network

import (
	"cmp"
	"net/netip"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// planBalancer describes a load balancer of this host. It returns nil if its subnet is unknown.
func (t *topology) planBalancer(b *cluster.LoadBalancer) *spec.Balancer {
	subnet, ok := t.view.Subnet(b.Subnet)
	if !ok {
		return nil
	}
	plan := &spec.Balancer{
		ID: string(b.ID), Port: string(b.Port), Address: netip.PrefixFrom(parseAddress(b.Address), parsePrefix(subnet.CIDR).Bits()),
		Gateway: parseAddress(subnet.Gateway), Routes: routesOf(subnet.Routes), Revision: b.Revision, Second: t.secondAttachment(b),
		Project: string(b.Project),
	}
	if flavor, ok := t.view.BalancerFlavor(b.Flavor); ok {
		if profile, ok := t.view.BalancerProfile(flavor.Profile); ok {
			plan.Threads, plan.MaxConnections = profile.Threads, profile.MaxConnections
		}
	}
	for _, l := range b.Listeners {
		if !b.Down && !l.Down {
			plan.Listeners = append(plan.Listeners, planListener(b, l))
		}
	}
	for _, p := range b.Pools {
		if !b.Down && !p.Down {
			plan.Pools = append(plan.Pools, planPool(b, p))
		}
	}
	return plan
}

// secondAttachment returns the address for members of the other IP version, if there are any.
func (t *topology) secondAttachment(b *cluster.LoadBalancer) *spec.Attachment {
	port, ok := t.view.Port(b.Port)
	if !ok || !b.NeedsSecondAddress() {
		return nil
	}
	ip, _ := b.SecondAddress(port)
	subnet, ok := t.view.Subnet(ip.Subnet)
	if !ok {
		return nil
	}
	return &spec.Attachment{
		Address: netip.PrefixFrom(parseAddress(ip.Address), parsePrefix(subnet.CIDR).Bits()),
		Gateway: parseAddress(subnet.Gateway), Routes: routesOf(subnet.Routes),
	}
}

func planProxy(b *cluster.LoadBalancer, l cluster.BalancerListener) *spec.Proxy {
	plan := &spec.Proxy{
		HTTP: l.IsHTTP(), ForwardedFor: l.Inserts(cluster.HeaderForwardedFor),
		ForwardedPort: l.Inserts(cluster.HeaderForwardedPort), ForwardedProto: l.Inserts(cluster.HeaderForwardedProto),
		ClientTimeout: time.Duration(l.ClientTimeoutMillis) * time.Millisecond, MemberTimeout: time.Duration(l.MemberTimeoutMillis) * time.Millisecond,
	}
	if l.TLS != nil {
		plan.TLS = &spec.TLS{Ciphers: strings.Split(l.TLS.Ciphers, ":"), Versions: l.TLS.Versions, ALPN: l.TLS.ALPN}
		for _, c := range l.TLS.Certificates() {
			plan.TLS.Certificates = append(plan.TLS.Certificates, c.PEM)
		}
	}
	for p := range b.PoliciesOf(l.ID) {
		policy := spec.Policy{Pool: p.Pool, URL: p.URL, Prefix: p.Action == cluster.PolicyRedirectPrefix, Code: p.Code}
		for r := range b.RulesOf(p.ID) {
			if !r.Down {
				policy.Conditions = append(policy.Conditions, spec.Condition{Type: r.Type, Compare: r.Compare, Key: r.Key, Value: r.Value, Invert: r.Invert})
			}
		}
		if !p.Down {
			plan.Policies = append(plan.Policies, policy)
		}
	}
	return plan
}

func planListener(b *cluster.LoadBalancer, l cluster.BalancerListener) spec.Listener {
	// A connection is idle on both sides at once, so the shorter timeout ends it. Zero is none.
	idle := cmp.Or(min(l.ClientTimeoutMillis, l.MemberTimeoutMillis), l.ClientTimeoutMillis, l.MemberTimeoutMillis)
	plan := spec.Listener{
		ID: l.ID, UDP: l.Protocol == cluster.BalanceUDP, Port: uint16(l.Port), Pool: l.Pool, ConnectionLimit: max(l.ConnectionLimit, 0),
		IdleTimeout: time.Duration(idle) * time.Millisecond, ConnectTimeout: time.Duration(l.ConnectTimeoutMillis) * time.Millisecond,
	}
	if b.Proxies(l) {
		plan.Proxy = planProxy(b, l)
	}
	for _, text := range l.Allowed {
		plan.Allowed = append(plan.Allowed, parsePrefix(text))
	}
	return plan
}

func planPool(b *cluster.LoadBalancer, p cluster.BalancerPool) spec.Pool {
	plan := spec.Pool{
		ID: p.ID, HTTP: p.Protocol == cluster.BalanceHTTP, SetCookie: p.Cookie == cluster.PersistHTTPCookie, AppCookie: p.CookieName,
		ProxyProtocol: map[string]int{cluster.BalanceProxy: 1, cluster.BalanceProxyV2: 2}[p.Protocol],
	}
	switch {
	case p.Persistent || p.Algorithm == cluster.BalanceSourceIP:
		plan.Algorithm = spec.HashSourceIP
	case p.Algorithm == cluster.BalanceSourceIPPort:
		plan.Algorithm = spec.HashSourceIPPort
	case p.Algorithm == cluster.BalanceLeastConnections:
		plan.Algorithm = spec.LeastConnections
	}
	for m := range b.MembersOf(p.ID) {
		header := plan.ProxyProtocol
		if m.MonitorAddress != "" || m.MonitorPort != 0 { // as in HAProxy
			header = 0
		}
		if !m.Down {
			plan.Members = append(plan.Members, spec.Member{
				ID: m.ID, Address: netip.AddrPortFrom(parseAddress(m.Address), uint16(m.Port)),
				Probe:  netip.AddrPortFrom(parseAddress(cmp.Or(m.MonitorAddress, m.Address)), uint16(cmp.Or(m.MonitorPort, m.Port))),
				Weight: m.Weight, Backup: m.Backup, Failed: b.HasFailed(m.ID), ProbeHeader: header,
			})
		}
	}
	if m, ok := b.MonitorOf(p.ID); ok && !m.Down {
		plan.Monitor = &spec.Monitor{
			Type: spec.ProbeType(m.Type), Rise: m.Rise, Fall: m.Fall,
			Delay: time.Duration(m.DelaySeconds) * time.Second, Timeout: time.Duration(m.TimeoutSeconds) * time.Second,
			Method: m.Method, Path: m.Path, Codes: m.ExpectedCodes(),
		}
		if m.IsHTTP() {
			plan.Monitor.Domain, plan.Monitor.HTTP11 = m.Domain, m.HTTPVersion == "1.1"
		}
	}
	return plan
}
