package cluster

import "iter"

// SecurityGroup finds a security group by ID. A project's default group that was never changed is found by its project alone: see SecurityGroupOf.
func (v *View) SecurityGroup(id SecurityGroupID) (*SecurityGroup, bool) {
	return tablesOf(v).securityGroups.Get(id)
}

// SecurityGroupOf finds a security group of a project.
func (v *View) SecurityGroupOf(p ProjectID, id SecurityGroupID) (*SecurityGroup, bool) {
	if !tablesOf(v).hasSecurityGroup(p, id) {
		return nil, false
	}
	if g, kept := tablesOf(v).securityGroups.Get(id); kept {
		return g, true
	}
	g, _ := tablesOf(v).defaultGroup(p)
	return g, true
}

// SecurityGroupsOf yields the security groups of a project, the default one first.
//
//go:noinline
func (v *View) SecurityGroupsOf(p ProjectID) iter.Seq[*SecurityGroup] {
	return func(yield func(*SecurityGroup) bool) {
		first, _ := v.SecurityGroupOf(p, v.DefaultGroupID(p))
		if !yield(first) {
			return
		}
		for g := range resolved(&tablesOf(v).groupsOwned, &tablesOf(v).securityGroups, string(p)+sep) {
			if g.ID != first.ID && !yield(g) {
				return
			}
		}
	}
}

// SecurityGroupRules gives the rules of a group, by ID.
func (v *View) SecurityGroupRules(g *SecurityGroup) []*SecurityGroupRule {
	return tablesOf(v).rulesOfGroup(g.Project, g.ID)
}

// SecurityGroupRule finds a stored rule by ID. See UnchangedDefaultGroup for the rules that are not
// stored.
func (v *View) SecurityGroupRule(id SecurityGroupRuleID) (*SecurityGroupRule, bool) {
	return tablesOf(v).securityRules.Get(id)
}

// SecurityGroupCount tells how many security groups a project has, and how many rules they have together.
func (v *View) SecurityGroupCount(p ProjectID) (groups, rules int64) {
	return tablesOf(v).countSecurityGroups(p)
}

// PortsWithGroup yields the ports that have a security group, by ID.
func (v *View) PortsWithGroup(id SecurityGroupID) iter.Seq[*Port] {
	return tablesOf(v).portsWithGroup(id)
}

// SecurityGroupsFrom yields the stored security groups by ID, beginning at first.
//
//go:noinline
func (v *View) SecurityGroupsFrom(first SecurityGroupID) iter.Seq[*SecurityGroup] {
	return func(yield func(*SecurityGroup) bool) {
		tablesOf(v).securityGroups.Ascend(first, func(_ SecurityGroupID, g *SecurityGroup) bool { return yield(g) })
	}
}

// SecurityGroupRulesFrom yields the stored rules of all groups by ID, beginning at first.
//
//go:noinline
func (v *View) SecurityGroupRulesFrom(first SecurityGroupRuleID) iter.Seq[*SecurityGroupRule] {
	return func(yield func(*SecurityGroupRule) bool) {
		tablesOf(v).securityRules.Ascend(first, func(_ SecurityGroupRuleID, r *SecurityGroupRule) bool { return yield(r) })
	}
}

// UnchangedDefaultGroup finds a default security group that is not stored, by its own ID or by that
// of one of its rules.
func (v *View) UnchangedDefaultGroup(id string) (*SecurityGroup, bool) {
	p, ok := tablesOf(v).defaultsOf.Get(id)
	if !ok {
		return nil, false
	}
	g, _ := tablesOf(v).defaultGroup(p)
	if _, stored := v.SecurityGroup(g.ID); stored {
		return nil, false
	}
	return g, true
}

// defaultSecurityIDs returns the IDs of a project's default group and of its initial rules.
func defaultSecurityIDs(p *Project) []string {
	group := p.DefaultGroupID()
	ids := []string{string(group)}
	for _, r := range firstRules(group, 0, Egress, Ingress) {
		ids = append(ids, string(r.ID))
	}
	return ids
}

// describeRule names a rule after its security group.
func (t *tables) describeRule(id string) eventObject {
	rule, ok := t.securityRules.Get(SecurityGroupRuleID(id))
	if !ok {
		return eventObject{}
	}
	group, _ := lookup(&t.securityGroups, rule.Group)
	return eventObject{id: id, name: group.Name, owner: group.Project, found: true}
}
