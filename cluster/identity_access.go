package cluster

import (
	"cmp"
	"slices"
)

// Place is the scope of a role: a project, a domain or, if both are empty, the system.
type Place struct {
	Project ProjectID
	Domain  DomainID // here the default one is DefaultDomainID
}

// place is what an assignment is indexed under, between who has it and its role.
func (a *Assignment) place() string {
	at := string(a.Project)
	if a.Domain != "" {
		at = "domain " + string(a.Domain)
	}
	if a.Inherited {
		at = "below " + at
	}
	return at
}

// RolesAt returns a user's roles in a scope, without implied roles. They include the roles of the
// user's groups, and those that a project inherits from its ancestors or its domain.
func (v *View) RolesAt(u UserID, at Place) []*Role { return tablesOf(v).rolesAt(u, at) }

func (t *tables) rolesAt(u UserID, at Place) []*Role {
	places := t.reaching(at)
	var roles []*Role
	add := func(who string) {
		for _, place := range places {
			for a := range prefixed(&t.assignments, key(who, place)+sep) {
				if r, ok := t.roles.Get(a.Role); ok && !slices.Contains(roles, r) {
					roles = append(roles, r)
				}
			}
		}
	}
	add(string(u))
	for g := range t.userGroupsOf(u) {
		add(string(g.ID))
	}
	return roles
}

// reaching gives the places of the assignments that count at one.
func (t *tables) reaching(at Place) []string {
	places := []string{(&Assignment{Project: at.Project, Domain: at.Domain}).place()}
	p, ok := t.projects.Get(at.Project)
	if !ok {
		return places // only projects inherit
	}
	places = append(places, (&Assignment{Domain: DomainID(p.Domain.String()), Inherited: true}).place())
	for range maxProjectDepth {
		if p.Parent == "" {
			break
		}
		places = append(places, (&Assignment{Project: p.Parent, Inherited: true}).place())
		p, _ = lookup(&t.projects, p.Parent)
	}
	return places
}

// ProjectsOf gives the projects in which a user has a role or a granted server, by ID.
func (v *View) ProjectsOf(u UserID) []*Project {
	mine, inherits := map[string]bool{}, false
	var direct []ProjectID
	add := func(who string) {
		for a := range prefixed(&tablesOf(v).assignments, who+sep) {
			mine[a.place()] = true
			direct, inherits = append(direct, a.Project), inherits || a.Inherited
		}
	}
	add(string(u))
	for g := range tablesOf(v).userGroupsOf(u) {
		add(string(g.ID))
	}
	for _, in := range tablesOf(v).serversGrantedTo(u) {
		mine[string(in.Project)], direct = true, append(direct, in.Project)
	}
	if !inherits { // No other project needs to be read.
		slices.Sort(direct)
		var projects []*Project
		for _, id := range slices.Compact(direct) {
			if p, ok := v.Project(id); ok {
				projects = append(projects, p)
			}
		}
		return projects
	}
	return chosen(&tablesOf(v).projects, func(p *Project) bool {
		return slices.ContainsFunc(tablesOf(v).reaching(Place{Project: p.ID}), func(at string) bool { return mine[at] })
	})
}

// Reaches reports whether an assignment applies in a scope, directly or by inheritance.
func (v *View) Reaches(a Assignment, at Place) bool {
	return slices.Contains(tablesOf(v).reaching(at), a.place())
}

// Assigned reports whether exactly this assignment exists.
func (v *View) Assigned(a Assignment) bool {
	_, ok := tablesOf(v).assignments.Get(assignmentKey(a))
	return ok
}

// implied is what a built-in role brings with it.
var implied = map[string]string{RoleAdmin: RoleMember, RoleMember: RoleReader, RoleOperator: RoleReader}

// Implied returns the roles that a role implies directly.
func (v *View) Implied(r *Role) []*Role { return tablesOf(v).implied(r) }

func (t *tables) implied(r *Role) []*Role {
	var all []*Role
	if next, ok := named(&t.roleByName, &t.roles, implied[r.Name]); ok && r.BuiltIn {
		all = append(all, next)
	}
	for _, id := range r.Implies {
		if next, ok := t.roles.Get(id); ok {
			all = append(all, next)
		}
	}
	return all
}

// Effective returns the given roles and all that they imply, with the built-in roles first, from
// most to least privileged. Domain-specific roles are left out, but the roles they imply are not.
func (v *View) Effective(roles []*Role) []*Role { return tablesOf(v).effective(roles) }

func (t *tables) effective(roles []*Role) []*Role {
	all := slices.Clone(roles)
	for i := 0; i < len(all); i++ { // it grows
		for _, next := range t.implied(all[i]) {
			if !slices.Contains(all, next) {
				all = append(all, next)
			}
		}
	}
	all = slices.DeleteFunc(all, func(r *Role) bool { return r.Domain != "" })
	slices.SortStableFunc(all, func(a, b *Role) int { return cmp.Compare(a.rank(), b.rank()) })
	return all
}

// rank orders roles by strength.
func (r *Role) rank() int {
	builtIn := []string{RoleAdmin, RoleMember, RoleOperator, RoleReader}
	if at := slices.Index(builtIn, r.Name); r.BuiltIn && at >= 0 {
		return at
	}
	return len(builtIn)
}
