package cluster

// closeDefaultGroup stores a new default security group for a project if the cluster has Neutron's
// defaults. The group lets everything out, and admits only its own members. A default group that is
// not stored admits everything, so a change of the setting never changes an existing group.
func (s networkState) closeDefaultGroup(p ProjectID) {
	if !s.t.chosen().NeutronDefaults || !s.t.allKnow(commandSet12) {
		return
	}
	g, rules := DefaultSecurityGroup(p)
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
func (s networkState) indexDefaultGroup(p ProjectID) {
	for _, id := range defaultSecurityIDs(p) {
		s.t.defaultsOf.Set(id, p)
	}
}
