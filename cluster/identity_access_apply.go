package cluster

import (
	"slices"

	"github.com/tidwall/btree"
)

func (s identityState) giveRole(o *PutAssignment) ([]string, *Error) {
	a := o.Assignment
	if err := firstOf(s.checkAssignment(&a), s.checkNotFederated(a.User)); err != nil {
		return nil, err
	}
	s.putAssignment(a)
	return []string{string(a.User) + string(a.Group)}, nil
}

func (s identityState) checkAssignment(a *Assignment) *Error {
	if _, ok := s.t.userGroups.Get(a.Group); a.Group != "" && (!ok || a.User != "") {
		return missingUserGroup(a.Group)
	}
	if _, ok := s.t.users.Get(a.User); a.Group == "" && !ok {
		return missingUser(a.User)
	}
	role, ok := s.t.roles.Get(a.Role)
	if !ok {
		return missingRole(a.Role)
	}
	place := a.Domain
	switch {
	case a.Project != "" && a.Domain != "", a.Inherited && a.Project == "" && a.Domain == "":
		return Errorf(Invalid,
			"A role must be assigned on exactly one project, domain or the system, and can be "+
				"inherited only from a project or a domain")
	case a.Project != "":
		p, ok := s.t.projects.Get(a.Project)
		if !ok {
			return missingProject(a.Project)
		}
		place = DomainID(p.Domain.String())
	case a.Domain != "" && a.Domain != DefaultDomainID:
		if err := s.checkDomainIs(a.Domain); err != nil {
			return err
		}
	}
	if role.Domain != "" && role.Domain != place {
		return Errorf(Forbidden,
			"Role %s belongs to domain %s and cannot be assigned outside it.", role.ID, role.Domain)
	}
	return nil
}

func (s identityState) takeRole(o *DeleteAssignment) ([]string, *Error) {
	a := o.Assignment
	if _, ok := s.t.assignments.Get(assignmentKey(a)); !ok {
		return nil, Errorf(NotFound, "Could not find role assignment with role: %s, user or group: %s, project, domain, or system: %s.",
			a.Role, string(a.User)+string(a.Group), string(a.Project)+string(a.Domain))
	}
	if err := firstOf(s.checkNotFederated(a.User), s.checkAdminStays(func(other Assignment) bool { return other == a })); err != nil {
		return nil, err
	}
	s.dropAssignment(a)
	if a.Project != "" && a.User != "" && !a.Inherited {
		// An application credential never outlives the assignments that it was made from, as in Keystone.
		s.dropCredentials(func(c *Credential) bool { return c.User == a.User && c.Project == a.Project })
	}
	if a.Inherited {
		s.reviewCredentials(a.User)
	}
	for _, m := range collect(prefixed(&s.t.groupUsers, string(a.Group)+sep)) {
		s.reviewCredentials(m.User)
	}
	return []string{string(a.User) + string(a.Group)}, nil
}

// reviewCredentials drops the application credentials of a user that give a role which the user has no longer in their project: one that stayed would be
// good again with the next role that the user gets there.
func (s identityState) reviewCredentials(u UserID) {
	for _, c := range collect(resolved(&s.t.credentialName, &s.t.credentials, string(u)+sep)) {
		held := idsOf(s.t.effective(s.t.rolesAt(u, Place{Project: c.Project})), func(r *Role) RoleID { return r.ID })
		lost := func(id RoleID) bool {
			_, is := s.t.roles.Get(id)
			return is && !held[id]
		}
		if slices.ContainsFunc(c.Roles, lost) && !s.t.importsAsAdmin(c) {
			s.dropCredential(c)
		}
	}
}

// importsAsAdmin reports whether a credential is that of an administrator's import, which needs no role
// in its project. No user gets its secret, and it ends with the import or when the user stops being one.
func (t *tables) importsAsAdmin(c *Credential) bool {
	if _, imports := t.importJobs.Get(string(c.ID)); !imports || !t.allKnow(commandSet17) {
		return false
	}
	admin, _ := t.roleByName.Get(RoleAdmin)
	return slices.Contains(c.Roles, admin) && t.administers(c.User)
}

// checkAdminStays refuses to take those assignments away when no enabled user would be left who is admin
// somewhere, not only as one of a group. Nobody could undo it.
func (s identityState) checkAdminStays(taken func(Assignment) bool) *Error {
	admin, _ := s.t.roleByName.Get(RoleAdmin)
	had := false
	for a := range prefixed(&s.t.assignmentsByRole, string(admin)+sep) {
		u, ok := s.t.users.Get(a.User)
		p, _ := lookup(&s.t.projects, a.Project)
		if !ok || u.Disabled || a.Inherited || s.t.domainOff(u.Domain) || s.t.domainOff(p.Domain) || s.t.domainOff(a.Domain) || p.Disabled {
			continue
		}
		if s.t.isFederated(a.User) { // the provider can take the role away, or be unreachable
			continue
		}
		if !taken(a) {
			return nil
		}
		had = true
	}
	if had {
		return Errorf(Conflict, "The cluster would be left without an administrator")
	}
	return nil
}

// dropAssignmentsUnder drops the assignments whose key in a table begins with an ID.
func (s identityState) dropAssignmentsUnder(table *btree.Map[string, Assignment], id string) {
	for _, a := range collect(prefixed(table, id+sep)) {
		s.dropAssignment(a)
	}
}

func (s identityState) dropAssignments(which func(Assignment) bool) {
	var list []Assignment
	s.t.assignments.Scan(func(_ string, a Assignment) bool {
		if which(a) {
			list = append(list, a)
		}
		return true
	})
	for _, a := range list {
		s.dropAssignment(a)
	}
}

func (s identityState) dropCredentials(which func(*Credential) bool) {
	var list []*Credential
	s.t.credentials.Scan(func(_ CredentialID, c *Credential) bool {
		if which(c) {
			list = append(list, c)
		}
		return true
	})
	for _, c := range list {
		s.dropCredential(c)
	}
}

func (s identityState) saveCredential(o *PutCredential) ([]string, *Error) {
	c := o.Credential
	old, exists := lookup(&s.t.credentials, c.ID)
	if err := firstOf(s.checkCredential(&c), revised("Application credential", string(c.ID), c.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if id, ok := s.t.credentialName.Get(key(string(c.User), c.Name)); ok && id != c.ID {
		return nil, Errorf(Conflict, "Conflict occurred attempting to store application_credential - Duplicate entry found with name %s.", c.Name)
	}
	if exists && (old.User != c.User || old.Project != c.Project) {
		return nil, Errorf(Invalid, "The user and project of an application credential cannot be changed")
	}
	if err := s.checkAccessRules(&c, o.NewRules); err != nil {
		return nil, err
	}
	for _, r := range o.NewRules {
		s.putAccessRule(&r)
	}
	c.Created = firstTime(old.Created, s.t.meta.Time)
	c.Revision = s.t.meta.Index
	s.putCredential(&c)
	return []string{string(c.ID)}, nil
}

func (s identityState) checkCredential(c *Credential) *Error {
	if err := firstOf(
		checkID("Application credential", c.ID),
		checkName("The application credential's name", c.Name),
		checkLines("The application credential's description", c.Description, maxLongText),
		checkAmount("The number of roles", int64(len(c.Roles)), 1, maxListed),
		s.checkProjectIs(c.Project),
	); err != nil {
		return err
	}
	if _, ok := s.t.users.Get(c.User); !ok {
		return missingUser(c.User)
	}
	for _, r := range c.Roles {
		if _, ok := s.t.roles.Get(r); !ok {
			return missingRole(r)
		}
	}
	if c.SecretHash.IsZero() {
		return Errorf(Invalid, "An application credential needs the hash of its secret")
	}
	if len(s.t.rolesAt(c.User, Place{Project: c.Project})) > 0 || s.t.importsAsAdmin(c) {
		return nil
	}
	return Errorf(Forbidden, "User %s has no role in project %s", c.User, c.Project)
}

func (s identityState) deleteCredential(o *DeleteCredential) ([]string, *Error) {
	c, ok := s.t.credentials.Get(o.ID)
	if !ok {
		return nil, Errorf(NotFound, "Could not find Application Credential: %s.", o.ID)
	}
	s.dropCredential(c)
	return []string{string(o.ID)}, nil
}

func (s identityState) revokeToken(o *RevokeToken) ([]string, *Error) {
	r := o.Revocation
	if err := checkID("Token", r.Token); err != nil {
		return nil, err
	}
	for {
		_, id, ok := s.t.revokedUntil.Min()
		if !ok {
			break
		}
		old, _ := s.t.revocations.Get(id)
		if old.Expires >= s.t.meta.Time {
			break
		}
		s.dropRevocation(old)
	}
	if old, ok := s.t.revocations.Get(r.Token); ok {
		r.Expires = max(r.Expires, old.Expires)
	}
	if r.Expires < s.t.meta.Time {
		return []string{string(r.Token)}, nil // it is void by itself
	}
	s.putRevocation(&r)
	return []string{string(r.Token)}, nil
}
