package cluster

import (
	"fmt"
	"slices"
	"strings"
)

func (s *state) saveProject(o *PutProject) ([]string, *Error) {
	p := o.Project
	old, exists := lookup(&s.t.projects, p.ID)
	if err := firstOf(s.checkTaggedProject(p), revised("Project", string(p.ID), p.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if err := s.checkAbove(&p, old, exists); err != nil {
		return nil, err
	}
	if id, ok := s.t.projectByName.Get(within(p.Domain, p.Name)); ok && id != p.ID {
		return nil, Errorf(Conflict, "Conflict occurred attempting to store project - it is not permitted to have two projects "+
			"with either the same name or same id in the same domain: name is %s, project id %s.", p.Name, id)
	}
	if exists && p.Disabled && !old.Disabled && s.t.allKnow(DomainCommands) {
		if err := s.checkAdminStays(func(a Assignment) bool { return a.Project == p.ID }); err != nil {
			return nil, err
		}
	}
	p.Revision = s.t.meta.Index
	s.putProject(&p)
	if !exists {
		s.closeDefaultGroup(p.ID)
	}
	return []string{string(p.ID)}, nil
}

func (s *state) deleteProject(o *DeleteProject) ([]string, *Error) {
	p, ok := s.t.projects.Get(o.ID)
	if !ok {
		return nil, missingProject(o.ID)
	}
	if err := firstOf(s.checkProjectEmpty(o.ID), s.checkAdminStays(func(a Assignment) bool { return a.Project == o.ID })); err != nil {
		return nil, err
	}
	for below := range values(&s.t.projects) {
		if below.Parent == o.ID {
			return nil, Errorf(Forbidden, "Cannot delete the project %s since it is not a leaf in the hierarchy.", o.ID)
		}
	}
	s.removeProjects(p)
	return []string{string(o.ID)}, nil
}

// checkProjectEmpty refuses to remove a project that owns something.
func (s *state) checkProjectEmpty(id ProjectID) *Error {
	if n := s.t.volumeGroupCount(id); n > 0 {
		return Errorf(Conflict, "Project %s still owns resources (volume groups: %d)", id, n)
	}
	u, _ := s.t.usage.Get(id)
	if u == (Usage{}) {
		return firstOf(s.t.checkNothingShared(id), s.t.checkNoBackups(id))
	}
	if !s.t.allKnow(Version8Commands) { // refusals are remembered, in everybody's words
		return Errorf(Conflict, "Project %s still owns %d instances, %d ports, %d subnets, %d networks and %d images",
			id, u.Instances, u.Ports, u.Subnets, u.Networks, u.Images)
	}
	var owns []string
	for _, of := range []struct {
		n    int64
		what string
	}{{u.Instances, "instances"}, {u.Ports, "ports"}, {u.Subnets, "subnets"}, {u.Networks, "networks"}, {u.Images, "images"},
		{u.Volumes, "volumes"}, {u.Snapshots, "volume snapshots"}, {u.Routers, "routers"}, {u.FloatingIPs, "floating IPs"}} {
		if of.n > 0 {
			owns = append(owns, fmt.Sprintf("%s: %d", of.what, of.n))
		}
	}
	return s.t.wording.errorf(Conflict, "Project %s still owns resources (%s)", id, strings.Join(owns, ", "))
}

// removeProjects goes over what there is of others once, however many projects a domain had.
func (s *state) removeProjects(all ...*Project) {
	gone := idsOf(all, func(p *Project) ProjectID { return p.ID })
	s.dropAssignments(func(a Assignment) bool { return gone[a.Project] })
	s.dropCredentials(func(c *Credential) bool { return gone[c.Project] })
	s.dropUserQuotas(func(q *Quota) bool { return gone[q.Project] })
	s.removeDelegationsInProjects(gone)
	s.dropMappings(func(m RoleMapping) bool { return gone[m.Project] })
	s.dropEndpointFilters(func(f EndpointFilter) bool { return gone[f.Project] })
	s.withdrawProjects(gone)
	for _, p := range all {
		s.t.quotas.Delete(p.ID)
		s.dropGroups(p.ID)
		s.dropSecurityGroups(p.ID)
		s.dropAddressGroups(p.ID)
		s.dropBackupSchedules(collect(s.t.backupSchedulesOf(p.ID)))
		s.dropProject(p)
	}
}

func missingProject(id ProjectID) *Error { return Errorf(NotFound, "Could not find project: %s.", id) }

// checkProjectIs refuses what is made for a project that is not there.
func (s *state) checkProjectIs(id ProjectID) *Error {
	if _, ok := s.t.projects.Get(id); !ok {
		return missingProject(id)
	}
	return nil
}

func (s *state) saveUser(o *PutUser) ([]string, *Error) {
	u := o.User
	old, exists := lookup(&s.t.users, u.ID)
	if err := firstOf(checkUser(&u), revised("User", string(u.ID), u.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if err := firstOf(s.checkDomainIs(u.Domain), s.checkUserOrigin(&u)); err != nil {
		return nil, err
	}
	if exists && old.Domain != u.Domain {
		return nil, s.t.wording.errorf(Forbidden, "The domain of a user cannot be changed")
	}
	if id, ok := s.t.userByName.Get(within(u.Domain, u.Name)); ok && id != u.ID {
		return nil, Errorf(Conflict, "Conflict occurred attempting to store user - Duplicate entry found with name %s at domain ID %s.",
			u.Name, u.Domain)
	}
	if exists && u.Disabled && !old.Disabled {
		if err := s.checkAdminStays(func(a Assignment) bool { return a.User == u.ID }); err != nil {
			return nil, err
		}
	}
	s.voidTokens(old, &u)
	u.Revision = s.t.meta.Index
	s.putUser(&u)
	return []string{string(u.ID)}, nil
}

// voidTokens says from where on in the log tokens of a user are good who has got another password or was disabled. The times say the same to earlier builds. They
// come from the clock of the node that was asked, which may be ahead: then the others would refuse the user until they get there.
func (s *state) voidTokens(old, u *User) {
	if !s.t.allKnow(Version9Commands) {
		return
	}
	u.TokensFrom = old.TokensFrom
	if u.PasswordHash != old.PasswordHash {
		u.PasswordSet, u.TokensFrom = min(u.PasswordSet, s.t.meta.Time), s.t.meta.Index
	}
	if u.Disabled && !old.Disabled {
		u.TokensSince, u.TokensFrom = min(u.TokensSince, s.t.meta.Time+1), s.t.meta.Index
	}
}

func (s *state) deleteUser(o *DeleteUser) ([]string, *Error) {
	u, ok := s.t.users.Get(o.ID)
	if !ok {
		return nil, missingUser(o.ID)
	}
	if err := s.checkAdminStays(func(a Assignment) bool { return a.User == o.ID }); err != nil {
		return nil, err
	}
	s.removeUsers(u)
	return []string{string(o.ID)}, nil
}

func (s *state) removeUsers(all ...*User) {
	gone := idsOf(all, func(u *User) UserID { return u.ID })
	s.dropAssignments(func(a Assignment) bool { return gone[a.User] })
	s.dropCredentials(func(c *Credential) bool { return gone[c.User] })
	s.dropUserQuotas(func(q *Quota) bool { return gone[q.User] })
	s.removeDelegationsOfUsers(gone)
	for _, u := range all {
		s.leaveUserGroups(u.ID)
		for _, k := range collect(prefixed(&s.t.keyPairs, string(u.ID)+sep)) {
			s.dropKeyPair(k)
		}
		s.dropFederatedUser(u.ID)
		s.dropUser(u)
	}
}

func missingUser(id UserID) *Error { return Errorf(NotFound, "Could not find user: %s.", id) }

func (s *state) saveRole(o *PutRole) ([]string, *Error) {
	r := o.Role
	old, exists := lookup(&s.t.roles, r.ID)
	if err := firstOf(checkRole(&r), revised("Role", string(r.ID), r.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if err := firstOf(s.checkRoleDomain(r.Domain), s.checkImplied(&r)); err != nil {
		return nil, err
	}
	if exists && old.Domain != r.Domain {
		return nil, s.t.wording.errorf(Forbidden, "The domain of a role cannot be changed")
	}
	if id, ok := s.t.roleByName.Get(within(r.Domain, r.Name)); ok && id != r.ID {
		return nil, Errorf(Conflict, "Conflict occurred attempting to store role - Duplicate entry found with name %s.", r.Name)
	}
	if old.BuiltIn && r.Name != old.Name {
		return nil, s.t.wording.errorf(Forbidden, "The role %s is built in and cannot be renamed", old.Name)
	}
	r.BuiltIn, r.Revision = old.BuiltIn, s.t.meta.Index
	s.putRole(&r)
	return []string{string(r.ID)}, nil
}

func (s *state) deleteRole(o *DeleteRole) ([]string, *Error) {
	r, ok := s.t.roles.Get(o.ID)
	if !ok {
		return nil, missingRole(o.ID)
	}
	if r.BuiltIn {
		return nil, Errorf(Forbidden, "The role %s is built in and cannot be deleted", r.Name)
	}
	s.removeRoles(r)
	return []string{string(o.ID)}, nil
}

func (s *state) removeRoles(all ...*Role) {
	gone := idsOf(all, func(r *Role) RoleID { return r.ID })
	s.dropAssignments(func(a Assignment) bool { return gone[a.Role] })
	s.dropMappings(func(m RoleMapping) bool { return gone[m.Role] })
	implies := func(r *Role) bool { return slices.ContainsFunc(r.Implies, func(id RoleID) bool { return gone[id] }) }
	for _, old := range chosen(&s.t.roles, implies) {
		r := *old
		r.Implies = slices.DeleteFunc(slices.Clone(old.Implies), func(id RoleID) bool { return gone[id] })
		r.Revision = s.t.meta.Index
		s.putRole(&r)
	}
	for _, r := range all {
		s.dropRole(r)
	}
}

// checkRoleDomain checks the domain of a domain-specific role.
func (s *state) checkRoleDomain(d DomainID) *Error {
	if d == DefaultDomainID && s.t.allKnow(KeystoneCommands) {
		return nil
	}
	return s.checkDomainIs(d)
}

// checkImplied judges what a role implies. That is no way to become an administrator.
func (s *state) checkImplied(r *Role) *Error {
	if len(r.Implies) > maxListed {
		return Errorf(Invalid, "A role implies at most %d others", maxListed)
	}
	for _, id := range r.Implies {
		other, ok := s.t.roles.Get(id)
		switch {
		case !ok:
			return missingRole(id)
		case other.Name == RoleAdmin && other.Domain == "":
			return Errorf(Forbidden, "%s cannot be an implied roles", id)
		case r.Domain == "" && other.Domain != "":
			return s.t.wording.errorf(Forbidden, "A global role cannot imply a domain-specific role: %s", id)
		}
	}
	return nil
}

func missingRole(id RoleID) *Error { return Errorf(NotFound, "Could not find role: %s.", id) }

// maxProjectTags is Keystone's limit. Before KeystoneCommands the limit was maxTags.
const maxProjectTags = 80

// checkTaggedProject is checkProject with the limit on tags that all nodes know.
func (s *state) checkTaggedProject(p Project) *Error {
	if !s.t.allKnow(KeystoneCommands) {
		return checkProject(&p)
	}
	tags := p.Tags
	p.Tags = nil
	return firstOf(checkProject(&p), checkTexts("The project's tags", tags, maxProjectTags, maxText))
}

func checkProject(p *Project) *Error {
	return firstOf(
		checkID("Project", p.ID),
		checkName("The project's name", p.Name),
		checkLines("The project's description", p.Description, maxLongText),
		checkTexts("The project's tags", p.Tags, maxTags, maxText),
		checkMap("The project's properties", p.Extra, maxProperties, maxPropertyLen),
		checkAmount("The number of the project's options", int64(len(p.Options)), 0, maxProperties),
		checkExtra(p.Attributes),
	)
}

func checkUser(u *User) *Error {
	return firstOf(
		checkID("User", u.ID),
		checkName("The user's name", u.Name),
		checkLines("The user's description", u.Description, maxLongText),
		checkText("The user's email", u.Email),
		checkOptionalID("Default project", u.DefaultProject),
		checkLines("The password hash", u.PasswordHash, maxPropertyLen),
		checkMap("The user's properties", u.Extra, maxProperties, maxPropertyLen),
		checkExtra(u.Attributes),
		checkOptions(u.Options),
	)
}

func checkRole(r *Role) *Error {
	return firstOf(
		checkID("Role", r.ID),
		checkName("The role's name", r.Name),
		checkLines("The role's description", r.Description, maxLongText),
		checkExtra(r.Attributes),
		checkOptions(r.Options),
	)
}
