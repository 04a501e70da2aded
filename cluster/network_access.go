package cluster

import "iter"

// IsSharedWith reports whether a network is shared with a project.
func (v *View) IsSharedWith(project ProjectID, n *Network) bool {
	return tablesOf(v).isSharedWith(project, n)
}

// IsSharedByAdmin reports whether a network is shared with a project in a way that the members of
// other projects cannot bring about: with all projects, from the project "admin", or by a policy of
// another project than its owner.
func (v *View) IsSharedByAdmin(project ProjectID, n *Network) bool {
	if admin, ok := v.ProjectNamed("admin"); n.Shared || ok && n.Project == admin.ID {
		return v.IsSharedWith(project, n)
	}
	for _, p := range tablesOf(v).policiesOf(string(n.ID)) {
		if p.Action == AccessAsShared && p.covers(project) && (p.Target == AllProjects || p.Project != n.Project) {
			return true
		}
	}
	return false
}

// MayUseNetwork reports whether a project may create ports on a network: it owns the network, or
// the network is shared with it.
func (v *View) MayUseNetwork(project ProjectID, n *Network) bool {
	return tablesOf(v).mayUseNetwork(project, n)
}

// IsExternalFor reports whether a project may have router gateways and floating IPs on a network.
func (v *View) IsExternalFor(project ProjectID, n *Network) bool {
	return tablesOf(v).isExternalFor(project, n)
}

func (t *tables) isSharedWith(project ProjectID, n *Network) bool {
	return n.Shared || t.granted(string(n.ID), AccessAsShared, project)
}

func (t *tables) mayUseNetwork(project ProjectID, n *Network) bool {
	return n.Project == project || t.isSharedWith(project, n)
}

func (t *tables) isExternalFor(project ProjectID, n *Network) bool {
	return n.External && (!n.ExternalByPolicy || n.Project == project || t.granted(string(n.ID), AccessAsExternal, project))
}

// SharedByPolicy reports whether an RBAC policy shares a security group or an address group with a
// project.
func (v *View) SharedByPolicy(project ProjectID, object string) bool {
	return tablesOf(v).granted(object, AccessAsShared, project)
}

// UsableSecurityGroup finds a security group that a project owns or that is shared with it.
func (v *View) UsableSecurityGroup(project ProjectID, id SecurityGroupID) (*SecurityGroup, bool) {
	if v.SharedByPolicy(project, string(id)) {
		return v.SecurityGroup(id)
	}
	return v.SecurityGroupOf(project, id)
}

// SecurityGroupsSharedWith yields the security groups of other projects that a project may use.
//
//go:noinline
func (v *View) SecurityGroupsSharedWith(project ProjectID) iter.Seq[*SecurityGroup] {
	return func(yield func(*SecurityGroup) bool) {
		seen := map[string]bool{}
		for p := range values(&tablesOf(v).rbacPolicies) {
			if p.Type != ResourceSecurityGroup || !p.covers(project) || seen[p.Object] {
				continue
			}
			seen[p.Object] = true
			if g, ok := v.SecurityGroup(SecurityGroupID(p.Object)); ok && g.Project != project && !yield(g) {
				return
			}
		}
	}
}

func (t *tables) mayUseSecurityGroup(project ProjectID, id SecurityGroupID) bool {
	_, stored := t.securityGroups.Get(id)
	return t.hasSecurityGroup(project, id) || stored && t.granted(string(id), AccessAsShared, project)
}

func (t *tables) mayUseAddressGroup(project ProjectID, id AddressGroupID) bool {
	g, ok := t.addressGroups.Get(id)
	return ok && (g.Project == project || t.granted(string(id), AccessAsShared, project))
}

// checkNothingShared refuses to delete a project that owns something on which other projects may
// depend, and that is not part of its usage.
func (t *tables) checkNothingShared(project ProjectID) *Error {
	if t.subnetPoolCount(project) > 0 || t.addressScopeCount(project) > 0 {
		return Errorf(Conflict, "Project %s still owns subnet pools or address scopes", project)
	}
	for p := range values(&t.rbacPolicies) {
		if owner, _ := t.ownerOf(p.Type, p.Object); owner == project && p.Type != ResourceNetwork {
			return Errorf(Conflict, "Project %s still shares %s %s through RBAC policy %s", project, p.Type, p.Object, p.ID)
		}
	}
	return nil
}

// checkDefaultNetwork allows one default network, which is external for every project.
func (t *tables) checkDefaultNetwork(n *Network) *Error {
	if !n.Default {
		return nil
	}
	if !n.External || n.ExternalByPolicy {
		return InvalidOperation("only a network that is external for all projects can be the default.").
			WithReason("InvalidInput")
	}
	for other := range values(&t.networks) {
		if other.Default && other.ID != n.ID {
			return Errorf(Conflict, "A default external network already exists: %s.", other.ID).WithReason("DefaultExternalNetworkExists")
		}
	}
	return nil
}
