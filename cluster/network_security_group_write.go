package cluster

func (s networkState) putSecurityGroup(g *SecurityGroup) {
	s.t.securityGroups.Set(g.ID, g)
	s.t.groupsOwned.Set(key(string(g.Project), string(g.ID)), g.ID)
	s.t.securityFeed.note(s.t.meta.Index, g.ID)
}

// dropSecurityGroup removes a group with its rules.
func (s networkState) dropSecurityGroup(g *SecurityGroup) {
	for _, r := range collect(resolved(&s.t.rulesOf, &s.t.securityRules, string(g.ID)+sep)) {
		s.dropSecurityRule(r)
	}
	s.t.securityGroups.Delete(g.ID)
	s.dropRBACPolicies(string(g.ID))
	s.dropNetworkLogs(func(l *NetworkLog) bool { return l.Group == g.ID })
	s.t.groupsOwned.Delete(key(string(g.Project), string(g.ID)))
	s.t.securityFeed.note(s.t.meta.Index, g.ID)
}

// putSecurityRule stores a new rule. Rules are never changed. One that another cluster has described may have the
// ID of a group's first rule, and gives way to that.
func (s networkState) putSecurityRule(r *SecurityGroupRule) {
	if old, taken := s.t.securityRules.Get(r.ID); taken && old.Group != r.Group {
		s.dropSecurityRule(old)
		s.t.securityFeed.note(s.t.meta.Index, old.Group)
	}
	s.t.securityRules.Set(r.ID, r)
	s.t.rulesOf.Set(key(string(r.Group), string(r.ID)), r.ID)
	if r.RemoteGroup != "" {
		s.t.rulesNaming.Set(key(string(r.RemoteGroup), string(r.ID)), r.ID)
	}
	if r.RemoteAddressGroup != "" {
		s.t.rulesWithAddresses.Set(key(string(r.RemoteAddressGroup), string(r.ID)), r.ID)
	}
}

func (s networkState) dropSecurityRule(r *SecurityGroupRule) {
	s.t.securityRules.Delete(r.ID)
	s.t.rulesWithAddresses.Delete(key(string(r.RemoteAddressGroup), string(r.ID)))
	s.t.rulesOf.Delete(key(string(r.Group), string(r.ID)))
	if r.RemoteGroup != "" {
		s.t.rulesNaming.Delete(key(string(r.RemoteGroup), string(r.ID)))
	}
}

// membersChanged says that a group has other ports or addresses. It matters only to rules that name the group, and most are named by none.
func (s networkState) membersChanged(id SecurityGroupID) {
	for range prefixed(&s.t.rulesNaming, string(id)+sep) {
		s.t.securityFeed.note(s.t.meta.Index, id)
		return
	}
}

// securityGroups checks that groups, rules, ports and projects agree.
func (c *verifier) securityGroups() {
	t := tablesOf(c.v)
	for g := range values(&t.securityGroups) {
		if _, ok := t.projects.Get(g.Project); !ok {
			c.fail("security group %s is of project %s, which is not there", g.ID, g.Project)
		}
	}
	for r := range values(&t.securityRules) {
		g, ok := t.securityGroups.Get(r.Group)
		if !ok {
			c.fail("rule %s is of security group %s, which is not there", r.ID, r.Group)
			continue
		}
		if r.RemoteGroup != "" && !t.mayUseSecurityGroup(g.Project, r.RemoteGroup) {
			c.fail("rule %s names security group %s, which its project does not have", r.ID, r.RemoteGroup)
		}
	}
	for p := range c.v.Ports() {
		for _, id := range p.Groups {
			if !t.mayUseSecurityGroup(p.Project, id) {
				c.fail("port %s has security group %s, which its project does not have", p.ID, id)
			}
		}
	}
}
