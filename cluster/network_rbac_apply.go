package cluster

import (
	"maps"
	"slices"
)

func (s networkState) saveRBACPolicy(o *PutRBACPolicy) ([]string, *Error) {
	p := o.Policy
	old, exists := s.t.rbacPolicy(p.ID)
	if err := firstOf(s.checkRBACPolicy(&p), revised("RBAC policy", string(p.ID), p.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if !exists {
		err := firstOf(s.identity().checkProjectIs(p.Project), s.quota().checkNetworkQuota(p.Project, QuotaRBACPolicies, s.t.rbacPolicyCount(p.Project)))
		if err != nil {
			return nil, err
		}
	} else if p.Project != old.Project || p.Type != old.Type || p.Object != old.Object || p.Action != old.Action {
		return nil, Errorf(Invalid, "Only the target of an RBAC policy can be changed.")
	}
	others := slices.DeleteFunc(s.t.policiesOf(p.Object), func(x *RBACPolicy) bool { return x.ID == p.ID })
	if slices.ContainsFunc(others, func(x *RBACPolicy) bool { return x.grantKey() == p.grantKey() }) {
		return nil, Errorf(Conflict, "An RBAC policy already exists with those values.").WithReason("DuplicateRbacPolicy")
	}
	after := append(others, &p)
	if exists {
		if err := s.t.checkAccessStays(old, after); err != nil {
			return nil, err
		}
		s.dropRBACPolicies(old.Object, string(old.Action), string(old.Target))
	}
	if owner, _ := s.t.ownerOf(p.Type, p.Object); p.Object == string(s.t.defaultGroupID(owner)) {
		s.keepDefault(owner)
	}
	p.Revision = s.t.meta.Index
	s.putRBACPolicy(&p)
	s.followPolicies(p.Object, after)
	return []string{string(p.ID)}, nil
}

func (s networkState) checkRBACPolicy(p *RBACPolicy) *Error {
	err := firstOf(checkID("RBAC policy", p.ID), checkName("The target project", string(p.Target)),
		oneOf("The action", p.Action, AccessAsShared, AccessAsExternal),
		oneOf("The object type", p.Type, ResourceNetwork, ResourceSecurityGroup, ResourceAddressGroup))
	if err != nil {
		return err
	}
	if p.Action == AccessAsExternal && p.Type != ResourceNetwork {
		return Errorf(Invalid, "Invalid action '%s' for object type '%s'.", p.Action, p.Type).WithReason("InvalidActionForType")
	}
	if _, ok := s.t.ownerOf(p.Type, p.Object); !ok {
		return missing("Object", clip(p.Object, maxID))
	}
	return nil
}

func (s networkState) deleteRBACPolicy(o *DeleteRBACPolicy) ([]string, *Error) {
	p, ok := s.t.rbacPolicy(o.ID)
	if !ok {
		return nil, missing("RBAC policy", string(o.ID))
	}
	after := slices.DeleteFunc(s.t.policiesOf(p.Object), func(x *RBACPolicy) bool { return x.ID == p.ID })
	if err := s.t.checkAccessStays(p, after); err != nil {
		return nil, err
	}
	s.dropRBACPolicies(p.Object, string(p.Action), string(p.Target))
	s.followPolicies(p.Object, after)
	return []string{string(o.ID)}, nil
}

// OwnerOf returns the project of something that an RBAC policy can share.
func (v *View) OwnerOf(kind NetworkResource, object string) (ProjectID, bool) {
	return tablesOf(v).ownerOf(kind, object)
}

func (t *tables) ownerOf(kind NetworkResource, object string) (ProjectID, bool) {
	switch kind {
	case ResourceNetwork:
		n, ok := lookup(&t.networks, NetworkID(object))
		return n.Project, ok
	case ResourceAddressGroup:
		g, ok := lookup(&t.addressGroups, AddressGroupID(object))
		return g.Project, ok
	case ResourceSecurityGroup:
		if g, ok := t.securityGroups.Get(SecurityGroupID(object)); ok {
			return g.Project, true
		}
		for p := range values(&t.projects) {
			if string(p.DefaultGroupID()) == object {
				return p.ID, true
			}
		}
	}
	return "", false
}

// allows reports whether one of the policies allows a project an action.
func allows(policies []*RBACPolicy, action RBACAction, project ProjectID) bool {
	return slices.ContainsFunc(policies, func(p *RBACPolicy) bool { return p.Action == action && p.covers(project) })
}

func anyExternal(policies []*RBACPolicy) bool {
	return slices.ContainsFunc(policies, func(p *RBACPolicy) bool { return p.Action == AccessAsExternal })
}

// checkAccessStays refuses to take a policy away while a project depends on it. after are the
// policies that its object would have then.
func (t *tables) checkAccessStays(gone *RBACPolicy, after []*RBACPolicy) *Error {
	inUse := func(why string) *Error {
		return Errorf(Conflict, "RBAC policy on object %s cannot be removed because other objects depend on it. Details: %s",
			gone.Object, why).WithReason("RbacPolicyInUse")
	}
	n, _ := lookup(&t.networks, NetworkID(gone.Object))
	if n.Default && !allows(after, AccessAsExternal, AllProjects) {
		return inUse("The default external network must be available to all projects.")
	}
	owner, _ := t.ownerOf(gone.Type, gone.Object)
	endsExternal := gone.Action == AccessAsExternal && !anyExternal(after)
	for _, user := range t.usersOf(gone) {
		if endsExternal || user != owner && gone.covers(user) && !allows(after, gone.Action, user) {
			return inUse("Project " + string(user) + " uses the object.")
		}
	}
	return nil
}

// usersOf returns the sorted projects that use a policy's object in the way that its action allows.
func (t *tables) usersOf(p *RBACPolicy) []ProjectID {
	users, prefix := map[ProjectID]bool{}, p.Object+sep
	ports, rules := t.portsOn(NetworkID(p.Object)), &t.rulesNaming
	switch {
	case p.Action == AccessAsExternal:
		for r := range resolved(&t.routersThrough, &t.routers, prefix) {
			users[r.Project] = true
		}
		for f := range values(&t.floatingIPs) {
			if string(f.Network) == p.Object {
				users[f.Project] = true
			}
		}
		return slices.Sorted(maps.Keys(users))
	case p.Type == ResourceSecurityGroup:
		ports = t.portsWithGroup(SecurityGroupID(p.Object))
	case p.Type == ResourceAddressGroup:
		rules = &t.rulesWithAddresses
	}
	for port := range ports {
		users[port.Project] = true
	}
	for r := range resolved(rules, &t.securityRules, prefix) {
		g, _ := lookup(&t.securityGroups, r.Group)
		users[g.Project] = true
	}
	delete(users, "") // gateway ports and the ports of floating IPs
	return slices.Sorted(maps.Keys(users))
}

// followPolicies sets the attributes of a network from its policies. It ignores other objects.
func (s networkState) followPolicies(object string, policies []*RBACPolicy) {
	old, ok := s.t.networks.Get(NetworkID(object))
	if !ok {
		return
	}
	n := old.Clone()
	n.Shared, n.External = allows(policies, AccessAsShared, AllProjects), anyExternal(policies)
	n.ExternalByPolicy = n.External && !allows(policies, AccessAsExternal, AllProjects)
	n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
	s.putNetwork(n)
}

// followAttributes deletes the policies that a network's attributes no longer allow.
func (s networkState) followAttributes(n *Network) {
	if !n.Shared {
		s.dropRBACPolicies(string(n.ID), string(AccessAsShared), string(AllProjects))
	}
	if !n.External {
		s.dropRBACPolicies(string(n.ID), string(AccessAsExternal))
	}
}

// sharing checks that policies, address groups, subnet pools and address scopes refer to records
// that exist.
func (c *verifier) sharing() {
	t := tablesOf(c.v)
	for p := range values(&t.rbacPolicies) {
		if _, ok := t.ownerOf(p.Type, p.Object); !ok {
			c.fail("RBAC policy %s is for %s %s, which does not exist", p.ID, p.Type, p.Object)
		}
	}
	for r := range values(&t.securityRules) {
		if g, _ := lookup(&t.securityGroups, r.Group); r.RemoteAddressGroup != "" && !t.mayUseAddressGroup(g.Project, r.RemoteAddressGroup) {
			c.fail("rule %s names address group %s, which its project may not use", r.ID, r.RemoteAddressGroup)
		}
	}
	for n := range values(&t.subnets) {
		if _, ok := t.subnetPools.Get(n.Pool); n.Pool != "" && !ok {
			c.fail("subnet %s is from subnet pool %s, which does not exist", n.ID, n.Pool)
		}
	}
	for p := range values(&t.subnetPools) {
		if _, ok := t.addressScopes.Get(p.Scope); p.Scope != "" && !ok {
			c.fail("subnet pool %s is in address scope %s, which does not exist", p.ID, p.Scope)
		}
	}
}
