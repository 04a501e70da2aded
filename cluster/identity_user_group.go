package cluster

func (s identityState) putUserGroup(g *UserGroup) { s.t.userGroups.Set(g.ID, g) }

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
	for other := range values(&s.t.userGroups) {
		if other.Name == g.Name && other.Domain == g.Domain && other.ID != g.ID {
			return nil, Errorf(Conflict, "Conflict occurred attempting to store group - Duplicate entry found with name %s at domain ID %s.", g.Name, g.Domain)
		}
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
	gone := idsOf(all, func(g *UserGroup) UserGroupID { return g.ID })
	s.dropAssignments(func(a Assignment) bool { return gone[a.Group] })
	for _, g := range all {
		members := collect(prefixed(&s.t.groupUsers, string(g.ID)+sep))
		for _, m := range members {
			s.dropGroupUser(m)
		}
		s.t.userGroups.Delete(g.ID)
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
