package identity

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// named is something that an assignment refers to; the name is there when the client asked for names.
type named struct {
	ID     string     `json:"id"`
	Name   string     `json:"name,omitempty"`
	Domain *domainRef `json:"domain,omitempty"`
}

type assignmentScope struct {
	Project   *named          `json:"project,omitempty"`
	Domain    *named          `json:"domain,omitempty"`
	System    map[string]bool `json:"system,omitempty"`
	Inherited string          `json:"OS-INHERIT:inherited_to,omitempty"`
}

type assignmentBody struct {
	Links map[string]string `json:"links"`
	Scope assignmentScope   `json:"scope"`
	User  *named            `json:"user,omitempty"`
	Group *named            `json:"group,omitempty"`
	Role  named             `json:"role"`
}

// wanted tells whether an assignment is what a query asks for.
func wanted(f filter, view *cluster.View, a cluster.Assignment) bool {
	_, system := f.q["scope.system"]
	return f.is("user.id", string(a.User)) && f.is("group.id", string(a.Group)) && f.is("role.id", string(a.Role)) &&
		f.inScope(view, a.Project) && f.is("scope.domain.id", string(a.Domain)) &&
		(!system || a.Project == "" && a.Domain == "")
}

const inheritedTo = "scope.OS-INHERIT:inherited_to"

// checkAssignmentQuery refuses filters that exclude each other, as Keystone does.
func checkAssignmentQuery(f filter) error {
	for _, pair := range [][2]string{
		{"user.id", "group.id"}, {"scope.project.id", "scope.domain.id"}, {"scope.system", "scope.project.id"}, {"scope.system", "scope.domain.id"},
	} {
		if f.q.Has(pair[0]) && f.q.Has(pair[1]) {
			return cluster.Errorf(cluster.Invalid, "Specify %s or %s, not both.", pair[0], pair[1])
		}
	}
	if f.asked("effective") && f.q.Has("group.id") {
		return cluster.Errorf(cluster.Invalid, "The filter group.id cannot be combined with effective, which lists only users.")
	}
	return nil
}

// listAssignments lists who has which role where. Callers who may not look at everything see what they have themselves.
func (s *server) listAssignments(w http.ResponseWriter, r *http.Request) error {
	f := filterOf(r)
	for _, name := range []string{"user.id", "group.id", "role.id", "scope.project.id", "scope.domain.id"} {
		if f.q.Get(name) == "" { // Keystone ignores these filters when they are empty
			f.q.Del(name)
		}
	}
	if own := string(rest.CallerFrom(r.Context()).User.ID); !f.q.Has("user.id") || f.q.Get("user.id") != own {
		if err := requireRead(r, "list_role_assignments"); err != nil {
			return err
		}
	}
	if f.asked("include_subtree") && f.q.Get("scope.project.id") == "" {
		return cluster.Errorf(cluster.Invalid, "scope.project.id must be specified if include_subtree is also specified")
	}
	if err := checkAssignmentQuery(f); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	base, names := v3URL(r), f.asked("include_names")
	return replyPage(w, r, "role_assignments", listing.Spec[cluster.Assignment, assignmentBody]{
		Records: selectedAssignments(f, view),
		ID:      func(a cluster.Assignment) string { return base + assignmentPath(a) },
		Item:    func(a cluster.Assignment) (assignmentBody, bool) { return renderAssignment(r, view, a, names) },
	})
}

// assignmentCandidates yields, in the order of the state, the stored assignments from which those
// of the query can follow.
func assignmentCandidates(f filter, view *cluster.View) iter.Seq[cluster.Assignment] {
	who := cmp.Or(f.q.Get("user.id"), f.q.Get("group.id"))
	if who == "" {
		return view.Assignments()
	}
	holders := []string{who}
	if f.asked("effective") {
		for g := range view.UserGroupsOf(cluster.UserID(who)) {
			holders = append(holders, string(g.ID))
		}
	}
	slices.Sort(holders)
	var all []cluster.Assignment
	for _, holder := range holders {
		all = slices.AppendSeq(all, view.AssignmentsOf(holder))
	}
	return slices.Values(all)
}

// selectedAssignments yields the assignments that a query asks for, each once.
func selectedAssignments(f filter, view *cluster.View) iter.Seq[cluster.Assignment] {
	return func(yield func(cluster.Assignment) bool) {
		expand, seen := f.asked("effective"), map[cluster.Assignment]bool{}
		for a := range assignmentCandidates(f, view) {
			if f.q.Has(inheritedTo) && a.Inherited != (f.q.Get(inheritedTo) == "projects") {
				continue
			}
			if !expand {
				if wanted(f, view, a) && !yield(a) {
					return
				}
				continue
			}
			for _, one := range effective(f, view, a) {
				if !wanted(f, view, one) || seen[one] {
					continue
				}
				if seen[one] = true; !yield(one) {
					return
				}
			}
		}
	}
}

// effective are the assignments that one amounts to: of each user of a group, in each project that inherits it, and of all implied roles.
// What the query does not ask for need not be among them.
func effective(f filter, view *cluster.View, a cluster.Assignment) []cluster.Assignment {
	role, ok := view.Role(a.Role)
	if !ok || !a.Inherited && !f.inScope(view, a.Project) {
		return nil
	}
	var users []cluster.UserID
	add := func(u cluster.UserID) {
		if f.is("user.id", string(u)) {
			users = append(users, u)
		}
	}
	if a.Group == "" {
		add(a.User)
	}
	for m := range view.GroupUsers(a.Group) {
		add(m.User)
	}
	if len(users) == 0 {
		return nil
	}
	roles := slices.DeleteFunc(view.Effective([]*cluster.Role{role}), func(r *cluster.Role) bool { return !f.is("role.id", string(r.ID)) })
	var all []cluster.Assignment
	for _, at := range placesOf(f, view, a) {
		for _, u := range users {
			for _, role := range roles {
				all = append(all, cluster.Assignment{User: u, Project: at.Project, Domain: at.Domain, Role: role.ID})
			}
		}
	}
	return all
}

// placesOf are the places where an assignment gives its role, as far as the query asks for them.
func placesOf(f filter, view *cluster.View, a cluster.Assignment) []cluster.Place {
	if !a.Inherited {
		return []cluster.Place{{Project: a.Project, Domain: a.Domain}}
	}
	var places []cluster.Place
	for p := range view.Projects() {
		if at := (cluster.Place{Project: p.ID}); f.inScope(view, p.ID) && view.Reaches(a, at) {
			places = append(places, at)
		}
	}
	return places
}

func renderAssignment(r *http.Request, view *cluster.View, a cluster.Assignment, names bool) (assignmentBody, bool) {
	b := assignmentBody{}
	role, ok := view.Role(a.Role)
	if !ok {
		return b, false
	}
	refer := func(id, name string, domain cluster.DomainID) *named {
		if !names {
			return &named{ID: id}
		}
		d := refTo(view, domain)
		return &named{ID: id, Name: name, Domain: &d}
	}
	b.Role = named{ID: string(role.ID)}
	if names {
		b.Role.Name = role.Name
		if role.Domain != "" {
			b.Role.Domain = new(refTo(view, role.Domain))
		}
	}
	if g, ok := view.UserGroup(a.Group); ok {
		b.Group = refer(string(g.ID), g.Name, g.Domain)
	} else if u, ok := view.User(a.User); ok {
		b.User = refer(string(u.ID), u.Name, u.Domain)
	} else {
		return b, false
	}
	switch {
	case a.Project != "":
		p, ok := view.Project(a.Project)
		if !ok {
			return b, false
		}
		b.Scope.Project = refer(string(p.ID), p.Name, p.Domain)
	case a.Domain != "":
		b.Scope.Domain = &named{ID: string(a.Domain)}
		if names {
			b.Scope.Domain.Name = refTo(view, a.Domain).Name
		}
	default:
		b.Scope.System = map[string]bool{"all": true}
	}
	if a.Inherited {
		b.Scope.Inherited = "projects"
	}
	b.Links = map[string]string{"assignment": v3URL(r) + assignmentPath(a)}
	return b, true
}

// assignmentPath returns the path of an assignment below /v3.
func assignmentPath(a cluster.Assignment) string {
	who, where := "/users/"+string(a.User), "/system"
	if a.Group != "" {
		who = "/groups/" + string(a.Group)
	}
	switch {
	case a.Project != "":
		where = "/projects/" + string(a.Project)
	case a.Domain != "":
		where = "/domains/" + string(a.Domain)
	}
	path := where + who + "/roles/" + string(a.Role)
	if a.Inherited {
		return "/OS-INHERIT" + path + handedDown
	}
	return path
}
