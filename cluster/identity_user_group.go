package cluster

// UserGroupNamed finds a group of a domain.
func (v *View) UserGroupNamed(in DomainID, name string) (UserGroupID, bool) {
	return tablesOf(v).groupByName.Get(key(string(in), name))
}

func (g *UserGroup) nameKey() string { return key(string(g.Domain), g.Name) }

func (s identityState) putUserGroup(g *UserGroup) {
	var name string
	if old, ok := s.t.userGroups.Set(g.ID, g); ok {
		name = old.nameKey()
	}
	reindex(&s.t.groupByName, name, g.nameKey(), g.ID)
}

func (s identityState) putGroupUser(m GroupUser) {
	s.t.groupUsers.Set(m.key(), m)
	s.t.groupsWith.Set(key(string(m.User), string(m.Group)), m.Group)
}

func (s identityState) dropGroupUser(m GroupUser) {
	s.t.groupUsers.Delete(m.key())
	s.t.groupsWith.Delete(key(string(m.User), string(m.Group)))
}

func (s identityState) saveUserGroup(o *PutUserGroup) ([]string, *Error) {
	g := o.Group
	old, exists := lookup(&s.t.userGroups, g.ID)
	if err := firstOf(
		checkID("Group", g.ID),
		checkName("The group's name", g.Name),
		checkLines("The group's description", g.Description, maxLongText),
		checkExtra(g.Attributes),
		s.checkDomainIs(g.Domain),
		revised("Group", string(g.ID), g.Revision, old.Revision, exists),
	); err != nil {
		return nil, err
	}
	if exists && old.Domain != g.Domain {
		return nil, Errorf(Forbidden, "The domain of a group cannot be changed")
	}
	if other, taken := s.t.groupByName.Get(g.nameKey()); taken && other != g.ID {
		return nil, Errorf(Conflict, "Conflict occurred attempting to store group - Duplicate entry found with name %s at domain ID %s.", g.Name, g.Domain)
	}
	g.Revision = s.t.meta.Index
	s.putUserGroup(&g)
	return []string{string(g.ID)}, nil
}

func missingUserGroup(id UserGroupID) *Error {
	return Errorf(NotFound, "Could not find group: %s.", id)
}

func (s identityState) deleteUserGroup(o *DeleteUserGroup) ([]string, *Error) {
	g, ok := s.t.userGroups.Get(o.ID)
	if !ok {
		return nil, missingUserGroup(o.ID)
	}
	s.removeUserGroups(g)
	return []string{string(o.ID)}, nil
}

func (s identityState) removeUserGroups(all ...*UserGroup) {
	for _, g := range all {
		s.dropAssignmentsUnder(&s.t.assignments, string(g.ID))
	}
	for _, g := range all {
		members := collect(prefixed(&s.t.groupUsers, string(g.ID)+sep))
		for _, m := range members {
			s.dropGroupUser(m)
		}
		s.t.userGroups.Delete(g.ID)
		reindex(&s.t.groupByName, g.nameKey(), "", g.ID)
		s.dropGrantsOf(string(g.ID))
		for _, m := range members {
			s.reviewCredentials(m.User)
		}
	}
}

func (s identityState) joinUserGroup(o *PutGroupUser) ([]string, *Error) {
	if _, ok := s.t.userGroups.Get(o.Group); !ok {
		return nil, missingUserGroup(o.Group)
	}
	if _, ok := s.t.users.Get(o.User); !ok {
		return nil, missingUser(o.User)
	}
	if err := s.checkNotFederated(o.User); err != nil {
		return nil, err
	}
	s.putGroupUser(o.GroupUser)
	return []string{string(o.User)}, nil
}

func (s identityState) leaveUserGroup(o *DeleteGroupUser) ([]string, *Error) {
	if _, ok := s.t.groupUsers.Get(o.key()); !ok {
		return nil, Errorf(NotFound, "User '%s' not found in group '%s'.", o.User, o.Group)
	}
	s.dropGroupUser(o.GroupUser)
	s.reviewCredentials(o.User)
	return []string{string(o.User)}, nil
}

// leaveUserGroups takes a user who goes out of all groups.
func (s identityState) leaveUserGroups(u UserID) {
	for _, g := range collect(s.t.userGroupsOf(u)) {
		s.dropGroupUser(GroupUser{Group: g.ID, User: u})
	}
}
