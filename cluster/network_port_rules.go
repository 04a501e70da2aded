package cluster

import (
	"cmp"
	"net/netip"
	"slices"
)

// PortGroups returns the security groups of a port, with a default group that is not stored.
func (v *View) PortGroups(p *Port) []*SecurityGroup {
	var groups []*SecurityGroup
	for _, id := range p.SecurityGroups() {
		groups = append(groups, tablesOf(v).groupOrDefault(p.Project, id))
	}
	return groups
}

// PortRules returns the rules of one of a port's groups as they apply to that port. A rule for which
// the port has GrantOpenIngress admits every sender.
func (v *View) PortRules(p *Port, g *SecurityGroup) []*SecurityGroupRule {
	rules := v.SecurityGroupRules(g)
	if grant, ok := v.NetworkGrant(GrantOpenIngress, string(p.ID)); ok {
		for i, r := range rules {
			if slices.Contains(grant.Values, string(r.ID)) {
				open := *r
				open.RemoteGroup, rules[i] = "", &open
			}
		}
	}
	return rules
}

// addressesWith gives the addresses that the ports with a group may send from.
func (v *View) addressesWith(id SecurityGroupID, kind EtherType) []netip.Prefix {
	var all []netip.Prefix
	add := func(a AddressPair) {
		if r, err := a.Prefix(); err == nil && r.Addr().Is4() == (kind == IPv4) {
			all = append(all, r)
		}
	}
	for p := range v.PortsWithGroup(id) {
		for _, ip := range p.FixedIPs {
			add(AddressPair{Address: ip.Address})
		}
		for _, a := range p.AddressPairs {
			add(a)
		}
	}
	return all
}

// merged gives the fewest prefixes that hold exactly the given addresses. Neighbours are often in one group, and each prefix costs rules on every
// node.
func merged(all []netip.Prefix) []netip.Prefix {
	slices.SortFunc(all, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	var out []netip.Prefix
	for _, p := range all {
		if len(out) > 0 && out[len(out)-1].Overlaps(p) {
			continue // one that begins later, or is smaller, lies within
		}
		out = append(out, p)
		for n := len(out); n > 1; n = len(out) {
			low, high := out[n-2], out[n-1]
			if low.Bits() != high.Bits() {
				break
			}
			both := netip.PrefixFrom(low.Addr(), low.Bits()-1)
			if both.Masked() != both || !both.Contains(high.Addr()) {
				break
			}
			out = append(out[:n-2], both)
		}
	}
	return out
}

// FirewallNeeds returns the security groups that a port's firewall depends on: its own, and the
// remote groups of their rules.
func (v *View) FirewallNeeds(p *Port) []SecurityGroupID {
	groups := slices.Clone(p.SecurityGroups())
	for _, id := range groups[:len(groups):len(groups)] {
		for r := range resolved(&tablesOf(v).rulesOf, &tablesOf(v).securityRules, string(id)+sep) {
			if r.RemoteGroup != "" && !slices.Contains(groups, r.RemoteGroup) {
				groups = append(groups, r.RemoteGroup)
			}
		}
	}
	return groups
}
