package clusterfile

import (
	"reflect"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

type role struct {
	Description string   `json:"description"`
	Implies     []string `json:"implies" export:"always" ref:"roles"`
}

// roleName returns DOMAIN/NAME for a role that is for one domain.
func roleName(v *cluster.View, id cluster.RoleID) string {
	r, ok := v.Role(id)
	switch {
	case !ok:
		return ""
	case r.Domain == cluster.DefaultDomainID:
		return v.DefaultDomain().Name + "/" + r.Name
	case r.Domain == "":
		return r.Name
	}
	return qualified(v, r.Domain, r.Name)
}

func roleID(v *cluster.View, name string) string {
	for r := range v.Roles() {
		if roleName(v, r.ID) == name {
			return string(r.ID)
		}
	}
	return ""
}

func roleKind() *kind {
	const path = identityPath + "/roles"
	return withType(&kind{
		key: "roles", noun: "role", doc: "Roles besides those that are built in.", remove: deleteAt(path),
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.Roles(), func(r *cluster.Role) (string, bool) { return roleName(v, r.ID), !r.BuiltIn })
		},
	}, access[role]{
		needs: func(r role) []string { return r.Implies },
		get: func(v *cluster.View, name string) (role, string) {
			r, ok := v.Role(cluster.RoleID(roleID(v, name)))
			if !ok {
				return role{}, ""
			}
			var implied []string
			for _, id := range r.Implies {
				implied = append(implied, roleName(v, id))
			}
			return role{r.Description, sorted(implied)}, string(r.ID)
		},
		put: func(c *client, name, id string, have, want role) {
			initial := object{"name": name}
			if _, _, known := splitName(c.view(), name); known && strings.Contains(name, "/") {
				initial = c.nameFields(name)
			}
			id = c.save("PATCH", path, "role", id, changed(have, want).pick("description"), initial)
			eachChange(have.Implies, want.Implies, func(implied string, add bool) {
				c.do(putOrDelete(add), path+"/"+id+"/implies/"+c.id(roleID, implied), nil)
			})
		},
	})
}

// exactRoles lets a file say that an object has no other roles than it lists. Otherwise a role in a project
// that the file does not name would stay, and a check for drift would miss it.
type exactRoles struct {
	ExactRoles bool `json:"exact_roles" export:"exact" doc:"The roles and groups that are not listed here are removed."`
}

// clearRoles empties the roles and groups of want if the file's own values for the object have exact_roles.
func clearRoles(want, alone reflect.Value) {
	if exact := alone.FieldByName("ExactRoles"); !exact.IsValid() || !exact.Bool() {
		return
	}
	for _, f := range fieldsOf(want.Type()) {
		if f.tag.Get("ref") == "roles" || f.key == "groups" {
			want.FieldByIndex(f.index).SetZero()
		}
	}
}

// grants are the roles of a user or a group.
type grants struct {
	exactRoles
	Roles                map[string][]string `json:"roles" keys:"projects" ref:"roles" doc:"The roles in each project."`
	SystemRoles          []string            `json:"system_roles" ref:"roles"`
	DomainRoles          map[string][]string `json:"domain_roles" keys:"domains" ref:"roles"`
	InheritedRoles       map[string][]string `json:"inherited_roles" keys:"projects" ref:"roles" doc:"The roles in the projects below each project."`
	InheritedDomainRoles map[string][]string `json:"inherited_domain_roles" keys:"domains" ref:"roles" doc:"The roles in all projects of each domain."`
}

func getGrants(v *cluster.View, who string) grants {
	var g grants
	for a := range v.AssignmentsOf(who) {
		into, place, role := &g.Roles, projectName(v, a.Project), roleName(v, a.Role)
		switch {
		case a.Project == "" && a.Domain == "":
			g.SystemRoles = sorted(append(g.SystemRoles, role))
			continue
		case a.Domain != "":
			d, ok := v.Domain(a.Domain)
			if !ok {
				d = v.DefaultDomain()
			}
			if into, place = &g.DomainRoles, d.Name; a.Inherited {
				into = &g.InheritedDomainRoles
			}
		case v.IsTrialProject(a.Project):
			continue
		case a.Inherited:
			into = &g.InheritedRoles
		}
		if *into == nil {
			*into = map[string][]string{}
		}
		(*into)[place] = sorted(append((*into)[place], role))
	}
	return g
}

// putGrants gives and takes roles. who is /users/ID or /groups/ID.
func (c *client) putGrants(who string, have, want grants) {
	change := func(place, end string, have, want []string) {
		eachChange(have, want, func(role string, add bool) {
			c.do(putOrDelete(add), identityPath+place+who+"/roles/"+c.id(roleID, role)+end, nil)
		})
	}
	inEach := func(places, end string, find func(*cluster.View, string) string, have, want map[string][]string) {
		for _, name := range keysOfBoth(have, want) {
			change(places+c.id(find, name), end, have[name], want[name])
		}
	}
	const inherited = "/inherited_to_projects"
	inEach("/projects/", "", projectID, have.Roles, want.Roles)
	inEach("/domains/", "", domainID, have.DomainRoles, want.DomainRoles)
	inEach("/OS-INHERIT/projects/", inherited, projectID, have.InheritedRoles, want.InheritedRoles)
	inEach("/OS-INHERIT/domains/", inherited, domainID, have.InheritedDomainRoles, want.InheritedDomainRoles)
	change("/system", "", have.SystemRoles, want.SystemRoles)
}

type group struct {
	Description string `json:"description"`
	grants
}

func groupID(v *cluster.View, text string) string {
	in, name, known := splitName(v, text)
	if id, ok := v.UserGroupNamed(in, name); ok && known {
		return string(id)
	}
	return ""
}

func groupKind() *kind {
	const path = identityPath + "/groups"
	return withType(&kind{
		key: "groups", noun: "group", doc: "Groups of users, with their roles.", remove: deleteAt(path),
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.UserGroups(), func(g *cluster.UserGroup) (string, bool) { return qualified(v, g.Domain, g.Name), true })
		},
	}, access[group]{
		get: func(v *cluster.View, name string) (group, string) {
			g, ok := v.UserGroup(cluster.UserGroupID(groupID(v, name)))
			if !ok {
				return group{}, ""
			}
			return group{g.Description, getGrants(v, string(g.ID))}, string(g.ID)
		},
		put: func(c *client, name, id string, have, want group) {
			id = c.save("PATCH", path, "group", id, changed(have, want).pick("description"), c.nameFields(name))
			c.putGrants("/groups/"+id, have.grants, want.grants)
		},
	})
}

type user struct {
	Description    string   `json:"description"`
	Email          string   `json:"email"`
	Disabled       bool     `json:"disabled" rule:"stays"`
	Password       secret   `json:"password_file" rule:"unexported" doc:"The path of a file with the first password. It replaces none."`
	DefaultProject string   `json:"default_project" ref:"projects"`
	Groups         []string `json:"groups" ref:"groups"`
	grants
}

const usersPath = identityPath + "/users"

func userKind() *kind {
	return withType(&kind{
		key: "users", noun: "user", doc: "Users, except those of directories and identity providers.", remove: deleteAt(usersPath),
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.Users(), func(u *cluster.User) (string, bool) { return qualified(v, u.Domain, u.Name), !ofProvider(v, u.Domain) })
		},
	}, access[user]{get: getUser, put: putUser})
}

func getUser(v *cluster.View, text string) (user, string) {
	in, name, known := splitName(v, text)
	u, ok := v.UserIn(in, name)
	if !ok || !known {
		return user{}, ""
	}
	out := user{
		Description: u.Description, Email: u.Email, Disabled: u.Disabled, Password: secret{value: u.PasswordHash},
		DefaultProject: projectName(v, u.DefaultProject), grants: getGrants(v, string(u.ID)),
	}
	for g := range v.UserGroupsOf(u.ID) {
		out.Groups = append(out.Groups, qualified(v, g.Domain, g.Name))
	}
	out.Groups = sorted(out.Groups)
	return out, string(u.ID)
}

func putUser(c *client, name, id string, have, want user) {
	if have.Password.value != "" {
		want.Password = have.Password
	}
	fields := changed(have, want).pick("description email disabled password_file=password")
	if want.DefaultProject != have.DefaultProject {
		if fields["default_project_id"] = nil; want.DefaultProject != "" {
			fields["default_project_id"] = c.id(projectID, want.DefaultProject)
		}
	}
	if id == "" && want.Password.value == "" {
		c.note("The user has no password yet.")
	}
	id = c.save("PATCH", usersPath, "user", id, fields, c.nameFields(name))
	eachChange(have.Groups, want.Groups, func(group string, add bool) {
		c.do(putOrDelete(add), identityPath+"/groups/"+c.id(groupID, group)+"/users/"+id, nil)
	})
	c.putGrants("/users/"+id, have.grants, want.grants)
}
