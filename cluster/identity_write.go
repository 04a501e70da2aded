package cluster

func (s identityState) putProject(p *Project) {
	var name string
	if old, ok := s.t.projects.Set(p.ID, p); ok {
		name = within(old.Domain, old.Name)
		if old.Name != p.Name {
			s.quota().remeterProject(p.ID)
		}
	} else {
		s.network().indexDefaultGroup(p)
	}
	reindex(&s.t.projectByName, name, within(p.Domain, p.Name), p.ID)
}

func (s identityState) dropProject(p *Project) {
	s.t.projects.Delete(p.ID)
	reindex(&s.t.projectByName, within(p.Domain, p.Name), "", p.ID)
}

func (s identityState) putUser(u *User) {
	var name string
	if old, ok := s.t.users.Set(u.ID, u); ok {
		name = within(old.Domain, old.Name)
	}
	reindex(&s.t.userByName, name, within(u.Domain, u.Name), u.ID)
}

func (s identityState) dropUser(u *User) {
	s.t.users.Delete(u.ID)
	reindex(&s.t.userByName, within(u.Domain, u.Name), "", u.ID)
}

func (s identityState) putRole(r *Role) {
	var name string
	if old, ok := s.t.roles.Set(r.ID, r); ok {
		name = within(old.Domain, old.Name)
	}
	reindex(&s.t.roleByName, name, within(r.Domain, r.Name), r.ID)
}

func (s identityState) dropRole(r *Role) {
	s.t.roles.Delete(r.ID)
	reindex(&s.t.roleByName, within(r.Domain, r.Name), "", r.ID)
}

func assignmentKey(a Assignment) string {
	return key(string(a.User)+string(a.Group), a.place(), string(a.Role)) // one of the two is empty
}

func (s identityState) putAssignment(a Assignment) {
	s.t.assignments.Set(assignmentKey(a), a)
	s.t.assignmentsByRole.Set(key(string(a.Role), assignmentKey(a)), a)
	if a.Project != "" {
		s.t.assignmentsByProject.Set(key(string(a.Project), assignmentKey(a)), a)
	}
}

func (s identityState) dropAssignment(a Assignment) {
	s.t.assignments.Delete(assignmentKey(a))
	s.t.assignmentsByRole.Delete(key(string(a.Role), assignmentKey(a)))
	s.t.assignmentsByProject.Delete(key(string(a.Project), assignmentKey(a)))
}

func (s identityState) putCredential(c *Credential) {
	var name string
	if old, ok := s.t.credentials.Set(c.ID, c); ok {
		name = key(string(old.User), old.Name)
	}
	reindex(&s.t.credentialName, name, key(string(c.User), c.Name), c.ID)
}

func (s identityState) dropCredential(c *Credential) {
	s.t.credentials.Delete(c.ID)
	s.dropUserCredentialsOf(c.User, func(u *UserCredential) bool { return u.Application == c.ID })
	reindex(&s.t.credentialName, key(string(c.User), c.Name), "", c.ID)
}

func revokedKey(r *Revocation) string { return key(sortable(uint64(r.Expires)), string(r.Token)) }

func (s identityState) putRevocation(r *Revocation) {
	var until string
	if old, ok := s.t.revocations.Set(r.Token, r); ok {
		until = revokedKey(old)
	}
	reindex(&s.t.revokedUntil, until, revokedKey(r), r.Token)
}

func (s identityState) dropRevocation(r *Revocation) {
	s.t.revocations.Delete(r.Token)
	reindex(&s.t.revokedUntil, revokedKey(r), "", r.Token)
}
