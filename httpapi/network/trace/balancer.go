package trace

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// balancerOf returns the load balancer that has a port, or nil.
func (t *tracer) balancerOf(port *cluster.Port) *cluster.LoadBalancer {
	for b := range t.view.LoadBalancersOn(port.Network) {
		if b.Port == port.ID {
			return b
		}
	}
	return nil
}

// balance passes the packet through a load balancer, at which it arrived by a port.
func (t *tracer) balance(b *cluster.LoadBalancer, port *cluster.Port) Result {
	name := label(b.Name, b.ID)
	t.step("The packet arrives at load balancer %s%s.", name, t.on(b.Node))
	if t.untranslate(string(b.ID)) {
		return t.leaveBalancer(port)
	}
	if b.Down || b.Node == "" {
		return end(Dropped, "Load balancer %s is disabled or has no node.", name)
	}
	protocol := map[int]string{TCP: cluster.BalanceTCP, UDP: cluster.BalanceUDP}[t.Protocol]
	i := slices.IndexFunc(b.Listeners, func(l cluster.BalancerListener) bool {
		return !l.Down && l.Transport() == protocol && l.Port == t.Port
	})
	if i < 0 || t.isReply || t.To != parseAddress(b.Address) {
		return end(Dropped, "Load balancer %s has no enabled listener for %s.", name, t.traffic())
	}
	l := b.Listeners[i]
	if len(l.Allowed) > 0 && !slices.ContainsFunc(l.Allowed, func(prefix string) bool { return contains(prefix, t.source) }) {
		return end(Dropped, "The listener for %s does not have %s among its allowed clients.", t.traffic(), t.source)
	}
	if t.balanced {
		return end(Leaves, "The member is load balancer %s, which accepts the connection. The trace does not follow it further.", name)
	}
	pools, hasPolicies, redirects := []string{l.Pool}, false, false
	for p := range b.PoliciesOf(l.ID) {
		if !p.Down {
			pools, hasPolicies, redirects = append(pools, p.Pool), true, redirects || p.URL != ""
		}
	}
	if hasPolicies {
		t.step("The listener's policies decide about each HTTP request. The trace follows it to every pool that they use.")
	}
	var results []Result
	for _, pool := range b.Pools {
		if slices.Contains(pools, pool.ID) {
			results = append(results, t.toPool(b, port, pool)...)
		}
	}
	result := end(Dropped, "The listener for %s has no pool.", t.traffic())
	if len(results) > 0 {
		result = combine(results)
	}
	if !redirects || result.Verdict != Dropped {
		return result
	}
	redirect := withReply(t.reply().leaveBalancer(port), "Load balancer %s answers with a redirect", name)
	if len(results) == 0 || redirect.Verdict == Dropped {
		return redirect
	}
	return end(Partial, "Only the requests that a policy redirects get an answer. %s", result.Reason)
}

// toPool follows the packet to each member of a pool that gets new connections. It returns at least
// one result.
func (t *tracer) toPool(b *cluster.LoadBalancer, port *cluster.Port, pool cluster.BalancerPool) []Result {
	name := label(pool.Name, pool.ID)
	if pool.Down {
		return []Result{end(Dropped, "Pool %s is disabled.", name)}
	}
	members := slices.Collect(b.MembersOf(pool.ID))
	hasPrimary := slices.ContainsFunc(members, func(m cluster.BalancerMember) bool {
		return !m.Backup && !m.Down && m.Weight > 0 && !b.HasFailed(m.ID)
	})
	var results []Result
	var cause string
	for _, m := range members {
		member := fmt.Sprint("Member ", netip.AddrPortFrom(parseAddress(m.Address), uint16(m.Port)))
		switch {
		case m.Down:
			t.step("%s is disabled.", member)
		case m.Weight == 0:
			t.step("%s is drained, so it gets no new connections.", member)
		case b.HasFailed(m.ID):
			var why string
			if result := t.toMember(b, port, m); result.Verdict == Dropped {
				why = " " + result.Reason
			}
			cause = cmp.Or(cause, why)
			t.step("%s fails its health check, so it gets no connections.%s", member, why)
		case m.Backup && hasPrimary:
			t.step("%s is a backup, and is not needed.", member)
		default:
			results = append(results, t.toMember(b, port, m))
			t.step("%s: %s", member, results[len(results)-1].Reason)
		}
	}
	switch {
	case len(members) == 0:
		return []Result{end(Dropped, "Pool %s has no member.", name)}
	case len(results) == 0:
		return []Result{end(Dropped, "Every member of pool %s is disabled, is drained or fails its health check.%s", name, cause)}
	}
	return results
}

// toMember follows a copy of the packet from a load balancer to a member.
func (t *tracer) toMember(b *cluster.LoadBalancer, port *cluster.Port, m cluster.BalancerMember) Result {
	next, source, to := *t, parseAddress(b.Address), parseAddress(m.Address)
	if second, ok := b.SecondAddress(port); ok && to.Is4() != source.Is4() {
		source = parseAddress(second.Address)
	}
	next.steps, next.routers, next.balanced, next.Port = nil, 0, true, m.Port
	next.translate(string(b.ID), source, to)
	return next.leaveBalancer(port)
}

// leaveBalancer sends the packet from a load balancer's port, which no security group filters.
func (t *tracer) leaveBalancer(port *cluster.Port) Result {
	var best route
	if t.addSubnetRoutes(&best, port, t.To, false); !best.found {
		return end(Dropped, "The load balancer has no route to %s: its subnet has no gateway.", t.To)
	}
	t.sender = port.ID
	return t.cross(port.Network, best.next)
}

// combine returns the result of a connection that may take any of several ways.
func combine(results []Result) Result {
	count := map[Verdict]int{}
	reasons := map[Verdict]string{}
	for _, r := range results {
		count[r.Verdict]++
		reasons[r.Verdict] = cmp.Or(reasons[r.Verdict], r.Reason)
	}
	switch {
	case len(results) == 1:
		return results[0]
	case count[Dropped] == len(results):
		return end(Dropped, "The connection fails with every member. %s", reasons[Dropped])
	case count[Dropped] > 0:
		return end(Partial, "The connection fails with some of the members. %s", reasons[Dropped])
	case count[Leaves] > 0:
		return end(Leaves, "%s", reasons[Leaves])
	}
	return end(Delivered, "The connection reaches each of the %d members that are in use.", len(results))
}
