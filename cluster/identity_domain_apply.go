package cluster

import "strings"

func (s identityState) putDomain(d *Domain) { s.t.domains.Set(d.ID, d) }

func (s identityState) saveDomain(o *PutDomain) ([]string, *Error) {
	d := o.Domain
	old, exists := lookup(&s.t.domains, d.ID)
	isDefault := d.ID == DefaultDomainID && s.t.allKnow(commandSet11)
	if isDefault && s.t.defaultDomain != nil {
		old, exists = s.t.defaultDomain, true
	}
	if err := firstOf(
		checkID("Domain", d.ID),
		checkName("The domain's name", d.Name),
		checkLines("The domain's description", d.Description, maxLongText),
		checkExtra(d.Attributes),
		checkOptions(d.Options),
		revised("Domain", string(d.ID), d.Revision, old.Revision, exists),
	); err != nil {
		return nil, err
	}
	if isDefault && d.Name == DefaultDomainName && !d.Disabled {
		d.Revision = s.t.meta.Index
		s.t.defaultDomain = &d
		return []string{DefaultDomainID}, nil
	}
	taken := strings.EqualFold(d.Name, DefaultDomainName) || d.ID == DefaultDomainID
	for other := range values(&s.t.domains) {
		taken = taken || other.Name == d.Name && other.ID != d.ID
	}
	if taken {
		return nil, Errorf(Conflict, "Conflict occurred attempting to store project - it is not permitted to have two projects acting as domains "+
			"with the same name: %s.", d.Name)
	}
	if exists && d.Disabled && !old.Disabled {
		if err := s.checkAdminStays(s.ofDomain(d.ID)); err != nil {
			return nil, err
		}
	}
	d.Revision = s.t.meta.Index
	s.putDomain(&d)
	return []string{string(d.ID)}, nil
}

// ofDomain tells whether an assignment is of no use without a domain: its user, or the place, is in it.
func (s identityState) ofDomain(d DomainID) func(Assignment) bool {
	return func(a Assignment) bool {
		u, _ := lookup(&s.t.users, a.User)
		p, _ := lookup(&s.t.projects, a.Project)
		return u.Domain == d || p.Domain == d || a.Domain == d
	}
}

func (s identityState) deleteDomain(o *DeleteDomain) ([]string, *Error) {
	if err := s.checkNoProviderOwns(o.ID); err != nil {
		return nil, err
	}
	d, ok := s.t.domains.Get(o.ID)
	switch {
	case !ok:
		return nil, Errorf(NotFound, "Could not find domain: %s.", o.ID)
	case !d.Disabled:
		return nil, Errorf(Forbidden, "Cannot delete a domain that is enabled, please disable it first.")
	}
	projects := chosen(&s.t.projects, func(p *Project) bool { return p.Domain == d.ID })
	for _, p := range projects {
		if err := s.checkProjectDeletion(p.ID); err != nil {
			return nil, err
		}
	}
	groups := chosen(&s.t.userGroups, func(g *UserGroup) bool { return g.Domain == d.ID })
	roles := chosen(&s.t.roles, func(r *Role) bool { return r.Domain == d.ID })
	s.removeProjects(projects...)
	s.removeUsers(chosen(&s.t.users, func(u *User) bool { return u.Domain == d.ID })...)
	s.removeUserGroups(groups...)
	s.removeRoles(roles...)
	s.dropAssignments(func(a Assignment) bool { return a.Domain == d.ID })
	s.t.domains.Delete(d.ID)
	return []string{string(d.ID)}, nil
}

// checkDomainIs refuses what is made for a domain that is not there.
func (s identityState) checkDomainIs(d DomainID) *Error {
	if _, ok := s.t.domains.Get(d); d != "" && !ok {
		return Errorf(NotFound, "Could not find domain: %s.", d)
	}
	return nil
}

// checkAbove judges where a project is in the tree of projects.
func (s identityState) checkAbove(p, old *Project, exists bool) *Error {
	switch {
	case exists && (old.Domain != p.Domain || old.Parent != p.Parent):
		return Errorf(Forbidden, "Update of `parent_id` or `domain_id` is not allowed.")
	case exists || p.Parent == "":
		return s.checkDomainIs(p.Domain)
	}
	above, ok := s.t.projects.Get(p.Parent)
	switch {
	case !ok:
		return missingProject(p.Parent)
	case above.Domain != p.Domain:
		return Errorf(Invalid, "Cannot create project, since it specifies its domain_id %s, but specifies a parent in a different domain (%s).",
			p.Domain, above.Domain)
	}
	for depth := 2; above.Parent != ""; depth++ {
		if depth >= maxProjectDepth {
			return Errorf(Forbidden, "Max hierarchy depth reached for %s branch.", p.Parent)
		}
		above, _ = lookup(&s.t.projects, above.Parent)
	}
	return nil
}
