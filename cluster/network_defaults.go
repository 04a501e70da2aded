package cluster

// closeDefaultGroup stores a new default security group for a project if the cluster has Neutron's
// defaults. The group lets everything out, and admits only its own members. A default group that is
// not stored admits everything, so a change of the setting never changes an existing group.
func (s networkState) closeDefaultGroup(p ProjectID) {
	if !s.t.chosen().NeutronDefaults || !s.t.allKnow(commandSet12) {
		return
	}
	g, rules := s.t.defaultGroup(p)
	g.Revision, g.Created, g.Updated = s.t.meta.Index, s.t.meta.Time, s.t.meta.Time
	s.putSecurityGroup(g)
	for _, r := range rules {
		if r.Direction == Ingress {
			r.RemoteGroup = g.ID
		}
		r.Created = s.t.meta.Time
		s.putSecurityRule(r)
	}
}

// indexDefaultGroup lets the IDs of a new project's default security group and its rules be looked
// up before the group is stored.
func (s networkState) indexDefaultGroup(p *Project) {
	for _, id := range defaultSecurityIDs(p) {
		s.t.defaultsOf.Set(id, p.ID)
	}
}

// DefaultGroupID returns the ID of the project's default security group.
func (p *Project) DefaultGroupID() SecurityGroupID {
	if p.DefaultGroup != "" {
		return p.DefaultGroup
	}
	return DefaultSecurityGroupID(p.ID)
}

// DefaultGroupID returns the ID of a project's default security group.
func (v *View) DefaultGroupID(p ProjectID) SecurityGroupID { return tablesOf(v).defaultGroupID(p) }

func (t *tables) defaultGroupID(p ProjectID) SecurityGroupID {
	if project, ok := t.projects.Get(p); ok {
		return project.DefaultGroupID()
	}
	return DefaultSecurityGroupID(p)
}

// defaultGroup is DefaultSecurityGroup with the ID that the group has in the project.
func (t *tables) defaultGroup(p ProjectID) (*SecurityGroup, []*SecurityGroupRule) {
	g, rules := DefaultSecurityGroup(p)
	if project, ok := t.projects.Get(p); ok && project.DefaultGroup != "" {
		g.ID, rules = project.DefaultGroup, firstRules(project.DefaultGroup, 0, Egress, Ingress)
	}
	return g, rules
}

// retireDefaultGroup removes the unused default group of a project, which is about to get one with the ID next.
func (s networkState) retireDefaultGroup(p *Project, next SecurityGroupID) *Error {
	id := p.DefaultGroupID()
	_, stored := s.t.securityGroups.Get(next)
	if _, implied := s.t.defaultsOf.Get(string(next)); stored || implied {
		return Errorf(Conflict, "The ID %.64s is already in use.", next)
	} else if err := checkID("Security group", next); err != nil {
		return err
	} else if s.hasPorts(id) {
		return groupInUse(id)
	}
	for r := range resolved(&s.t.rulesNaming, &s.t.securityRules, string(id)+sep) {
		if r.Group != id {
			return groupInUse(id)
		}
	}
	if g, ok := s.t.securityGroups.Get(id); ok {
		s.dropSecurityGroup(g)
	}
	for _, id := range defaultSecurityIDs(p) {
		s.t.defaultsOf.Delete(id)
	}
	return nil
}
