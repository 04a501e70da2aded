package cluster

import "slices"

func (s identityState) saveProject(o *PutProject) ([]string, *Error) {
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
	if exists && p.Disabled && !old.Disabled {
		if err := s.checkAdminStays(func(a Assignment) bool { return a.Project == p.ID }); err != nil {
			return nil, err
		}
	}
	regroups := exists && p.DefaultGroup != "" && p.DefaultGroup != old.DefaultGroupID()
	if !regroups {
		p.DefaultGroup = old.DefaultGroup
	} else if err := s.network().retireDefaultGroup(old, p.DefaultGroup); err != nil {
		return nil, err
	}
	if s.t.allKnow(CommandSet20) {
		p.Imported = max(old.ImportStep(), p.ImportStep())
	}
	p.Revision = s.t.meta.Index
	s.putProject(&p)
	if regroups {
		s.network().indexDefaultGroup(&p)
	}
	if !exists || regroups {
		s.network().closeDefaultGroup(p.ID)
	}
	if exists && old.HA() && !p.HA() && s.t.allKnow(commandSet19) {
		s.volume().touchCopiesIn(p.ID)
	}
	return []string{string(p.ID)}, nil
}

func (s identityState) deleteProject(o *DeleteProject) ([]string, *Error) {
	p, ok := s.t.projects.Get(o.ID)
	if !ok {
		return nil, missingProject(o.ID)
	}
	if err := firstOf(s.checkProjectDeletion(o.ID), s.checkAdminStays(func(a Assignment) bool { return a.Project == o.ID })); err != nil {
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

// removeProjects deletes projects that checkProjectDeletion has accepted, and their remaining records.
func (s identityState) removeProjects(all ...*Project) {
	s.notifyProjectDeletion(all)
	for _, p := range all {
		s.dropProject(p)
	}
}

func missingProject(id ProjectID) *Error { return Errorf(NotFound, "Could not find project: %s.", id) }

// checkProjectIs refuses what is made for a project that is not there.
func (s identityState) checkProjectIs(id ProjectID) *Error {
	if _, ok := s.t.projects.Get(id); !ok {
		return missingProject(id)
	}
	return nil
}

func (s identityState) saveUser(o *PutUser) ([]string, *Error) {
	u := o.User
	old, exists := lookup(&s.t.users, u.ID)
	if err := firstOf(checkUser(&u), revised("User", string(u.ID), u.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if err := firstOf(s.checkDomainIs(u.Domain), s.checkUserOrigin(&u)); err != nil {
		return nil, err
	}
	if exists && old.Domain != u.Domain {
		return nil, Errorf(Forbidden, "The domain of a user cannot be changed")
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
	keepTOTPState(old, &u)
	u.Revision = s.t.meta.Index
	s.putUser(&u)
	return []string{string(u.ID)}, nil
}

// voidTokens says from where on in the log tokens of a user are good who has got another password or was disabled. The times say the same to earlier builds. They
// come from the clock of the node that was asked, which may be ahead: then the others would refuse the user until they get there.
func (s identityState) voidTokens(old, u *User) {
	u.TokensFrom = old.TokensFrom
	if u.PasswordHash != old.PasswordHash {
		u.PasswordSet, u.TokensFrom = min(u.PasswordSet, s.t.meta.Time), s.t.meta.Index
	}
	if u.Disabled && !old.Disabled {
		u.TokensSince, u.TokensFrom = min(u.TokensSince, s.t.meta.Time+1), s.t.meta.Index
	}
}

func (s identityState) deleteUser(o *DeleteUser) ([]string, *Error) {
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

func (s identityState) removeUsers(all ...*User) {
	gone := idsOf(all, func(u *User) UserID { return u.ID })
	for _, u := range all {
		s.dropAssignmentsUnder(&s.t.assignments, string(u.ID))
	}
	s.dropCredentials(func(c *Credential) bool { return gone[c.User] })
	s.quota().dropUserQuotas(func(q *Quota) bool { return gone[q.User] })
	s.removeDelegationsOfUsers(gone)
	for _, u := range all {
		s.leaveUserGroups(u.ID)
		for _, k := range collect(prefixed(&s.t.keyPairs, string(u.ID)+sep)) {
			s.catalog().dropKeyPair(k)
		}
		s.dropFederatedUser(u.ID)
		s.dropGrantsOf(string(u.ID))
		s.dropUser(u)
	}
}

func missingUser(id UserID) *Error { return Errorf(NotFound, "Could not find user: %s.", id) }

func (s identityState) saveRole(o *PutRole) ([]string, *Error) {
	r := o.Role
	old, exists := lookup(&s.t.roles, r.ID)
	if err := firstOf(checkRole(&r), revised("Role", string(r.ID), r.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if err := firstOf(s.checkRoleDomain(r.Domain), s.checkImplied(&r)); err != nil {
		return nil, err
	}
	if exists && old.Domain != r.Domain {
		return nil, Errorf(Forbidden, "The domain of a role cannot be changed")
	}
	if id, ok := s.t.roleByName.Get(within(r.Domain, r.Name)); ok && id != r.ID {
		return nil, Errorf(Conflict, "Conflict occurred attempting to store role - Duplicate entry found with name %s.", r.Name)
	}
	if old.BuiltIn && r.Name != old.Name {
		return nil, Errorf(Forbidden, "The role %s is built in and cannot be renamed", old.Name)
	}
	r.BuiltIn, r.Revision = old.BuiltIn, s.t.meta.Index
	s.putRole(&r)
	return []string{string(r.ID)}, nil
}

func (s identityState) deleteRole(o *DeleteRole) ([]string, *Error) {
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

func (s identityState) removeRoles(all ...*Role) {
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
func (s identityState) checkRoleDomain(d DomainID) *Error {
	if d == DefaultDomainID && s.t.allKnow(commandSet11) {
		return nil
	}
	return s.checkDomainIs(d)
}

// checkImplied judges what a role implies. That is no way to become an administrator.
func (s identityState) checkImplied(r *Role) *Error {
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
			return Errorf(Forbidden, "A global role cannot imply a domain-specific role: %s", id)
		}
	}
	return nil
}

func missingRole(id RoleID) *Error { return Errorf(NotFound, "Could not find role: %s.", id) }

// maxProjectTags is Keystone's limit. Before command set 11 the limit was maxTags.
const maxProjectTags = 80

// checkTaggedProject is checkProject with the limit on tags that all nodes know.
func (s identityState) checkTaggedProject(p Project) *Error {
	if !s.t.allKnow(commandSet11) {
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

// admit gives the administrator a password, and every right.
func (s identityState) admit(admin *User, project *Project) {
	u, p, before := *admin, *project, &User{}
	if id, ok := s.t.projectByName.Get(project.Name); ok {
		had, _ := s.t.projects.Get(id)
		p = *had
		p.Disabled = false
	}
	p.Revision = s.t.meta.Index
	if _, exists := s.t.projects.Get(p.ID); !exists {
		s.network().closeDefaultGroup(p.ID)
	}
	s.putProject(&p)
	if id, ok := s.t.userByName.Get(admin.Name); ok {
		before, _ = s.t.users.Get(id)
		u = *before
		u.PasswordHash, u.PasswordSet, u.Disabled = admin.PasswordHash, admin.PasswordSet, false
		if len(u.AuthRules()) > 0 { // The new password must be enough to log in.
			s.removeSecondFactor(&u)
		}
	}
	s.voidTokens(before, &u)
	u.Revision = s.t.meta.Index
	s.putUser(&u)
	role, _ := s.t.roleByName.Get(RoleAdmin)
	s.putAssignment(Assignment{User: u.ID, Project: p.ID, Role: role})
	s.putAssignment(Assignment{User: u.ID, Role: role})
}
