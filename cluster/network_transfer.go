package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// This file moves the ports of a server to another project. A port keeps its firewall: for each of
// its security groups it gets one with the same rules, which is created if the project has none.

// portFor returns a port as it will be in the new project, and creates its security groups there.
func (s networkState) portFor(x *transfer, old *Port) (*Port, *Error) {
	if _, ok := s.t.trunkOf(old.ID); ok {
		return nil, x.refuse("its port %s belongs to a trunk. Delete the trunk first.", old.ID)
	}
	if policy, ok := s.t.qosPolicies.Get(old.QoSPolicy); ok && !policy.Shared && policy.Project != x.to.ID &&
		!s.t.granted(string(policy.ID), AccessAsShared, x.to.ID) {
		return nil, x.refuse("the project cannot use the QoS policy %s. Share it, or remove it from the port.", policy.Name)
	}
	p := old.Clone()
	p.Project, p.Revision, p.Updated = x.to.ID, s.t.meta.Index, s.t.meta.Time
	var groups []SecurityGroupID
	for _, id := range old.SecurityGroups() {
		match, ok := s.t.matchingGroup(x, id)
		if !ok {
			match = s.copySecurityGroup(x, id)
		}
		if !slices.Contains(groups, match) {
			groups = append(groups, match)
		}
	}
	if p.Groups = nil; len(groups) > 0 {
		p.SetSecurityGroups(groups)
	}
	return p, nil
}

// transferPort stores a port that keeps its network, and moves its floating IPs with it.
func (s networkState) transferPort(x *transfer, p *Port) *Error {
	for _, old := range collect(resolved(&s.t.floatingIPsTo, &s.t.floatingIPs, string(p.ID)+sep)) {
		external, _ := lookup(&s.t.networks, old.Network)
		router, _ := lookup(&s.t.routers, old.Router)
		if old.Target != p.ID || old.QoSPolicy != "" || !s.t.isExternalFor(x.to.ID, external) ||
			router.Project != x.to.ID && router.Project != s.t.networkOf(p.ID).Project {
			return x.refuse("the floating IP %s cannot move with it. Disassociate it first.", old.Address)
		}
		f := old.Clone()
		f.Project, f.Revision, f.Updated = x.to.ID, s.t.meta.Index, s.t.meta.Time
		s.putFloatingIP(f)
	}
	s.dropNetworkLogs(func(l *NetworkLog) bool { return l.Port == p.ID && l.Project == x.from.ID })
	s.putPort(p)
	return nil
}

// groupOrDefault returns a stored security group, or else the project's unchanged default group.
func (t *tables) groupOrDefault(p ProjectID, id SecurityGroupID) *SecurityGroup {
	g, ok := t.securityGroups.Get(id)
	if !ok {
		g, _ = t.defaultGroup(p)
	}
	return g
}

// copyName is the name of the copy of a security group.
func (x *transfer) copyName(g *SecurityGroup) string {
	return clip(g.Name+" from "+x.from.Name, maxName)
}

// rulesFor returns the rules of a group as the group into would have them. It leaves out and counts
// those that name another group which the new project cannot use.
func (t *tables) rulesFor(x *transfer, g *SecurityGroup, into SecurityGroupID) (rules []SecurityGroupRule, lost int) {
	for _, old := range t.rulesOfGroup(g.Project, g.ID) {
		r := *old
		switch r.Group = into; {
		case r.RemoteGroup == g.ID:
			r.RemoteGroup = into
		case r.RemoteGroup != "" && !t.mayUseSecurityGroup(x.to.ID, r.RemoteGroup),
			r.RemoteAddressGroup != "" && !t.mayUseAddressGroup(x.to.ID, r.RemoteAddressGroup):
			lost++
			continue
		}
		rules = append(rules, r)
	}
	return rules, lost
}

// matchingGroup finds the group itself if the new project may use it, or else one of the project that
// has the same rules and the name of the group or of its copy.
func (t *tables) matchingGroup(x *transfer, id SecurityGroupID) (SecurityGroupID, bool) {
	if t.mayUseSecurityGroup(x.to.ID, id) {
		return id, true
	}
	g := t.groupOrDefault(x.from.ID, id)
	candidates := collect(resolved(&t.groupsOwned, &t.securityGroups, string(x.to.ID)+sep))
	for _, other := range append(candidates, t.groupOrDefault(x.to.ID, t.defaultGroupID(x.to.ID))) {
		// The last case is that of a copy whose server returns to its first project.
		named := other.Name == g.Name || other.Name == x.copyName(g) || strings.TrimSuffix(g.Name, " from "+x.to.Name) == other.Name
		if !named || other.Stateless != g.Stateless {
			continue
		}
		wanted, _ := t.rulesFor(x, g, other.ID)
		has := t.rulesOfGroup(x.to.ID, other.ID)
		lacks := func(r SecurityGroupRule) bool {
			return !slices.ContainsFunc(has, func(o *SecurityGroupRule) bool { return o.sameTraffic() == r.sameTraffic() })
		}
		if len(has) == len(wanted) && !slices.ContainsFunc(wanted, lacks) {
			return other.ID, true
		}
	}
	return "", false
}

// copySecurityGroup creates a copy in the new project. The caller checks the quotas.
func (s networkState) copySecurityGroup(x *transfer, id SecurityGroupID) SecurityGroupID {
	old, now := s.t.groupOrDefault(x.from.ID, id), s.t.meta.Time
	g := *old
	g.ID, g.Project, g.Name = SecurityGroupID(derivedUUID(string(id), key(string(x.server.ID), sortable(s.t.meta.Index)))), x.to.ID, x.copyName(old)
	g.Revision, g.Created, g.Updated = s.t.meta.Index, now, now
	rules, _ := s.t.rulesFor(x, old, g.ID)
	for _, r := range rules {
		r.ID, r.Created = SecurityGroupRuleID(derivedUUID(string(g.ID), string(r.ID))), now
		s.putSecurityRule(&r)
	}
	s.putSecurityGroup(&g)
	return g.ID
}

func (t *tables) portTransferNotes(x *transfer) (notes []string) {
	note := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !slices.Contains(notes, text) {
			notes = append(notes, text)
		}
	}
	for _, id := range x.server.Ports {
		p, _ := lookup(&t.ports, id)
		if n := t.networkOf(id); t.mayUseNetwork(x.to.ID, n) {
			note("It keeps its address on the network %s.", n.Name)
			if n.Project != x.to.ID && (len(p.AddressPairs) > 0 || n.PortSecurity && !p.PortSecurity) {
				note("It can still send from other addresses on the network %s, which only the network's owner can allow.", n.Name)
			}
		} else {
			note("It leaves the network %s and gets a new address, which the guest learns when it renews its DHCP lease.", n.Name)
		}
		for _, group := range p.SecurityGroups() {
			if t.mayUseSecurityGroup(x.to.ID, group) {
				continue
			}
			g := t.groupOrDefault(x.from.ID, group)
			if _, ok := t.matchingGroup(x, group); !ok {
				note("The security group %s is copied as %q.", g.Name, x.copyName(g))
			}
			_, lost := t.rulesFor(x, g, g.ID)
			if lost > 0 || slices.ContainsFunc(t.rulesOfGroup(g.Project, g.ID), func(r *SecurityGroupRule) bool { return r.RemoteGroup == g.ID }) {
				note("Rules of the security group %s no longer admit other groups and servers of project %s.", g.Name, x.from.Name)
			}
		}
	}
	return notes
}
