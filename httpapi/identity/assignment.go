package identity

import (
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// handedDown ends the paths of roles that projects below inherit.
const handedDown = "/inherited_to_projects"

func (s *server) assignmentRoutes(r chi.Router) {
	r.Get("/role_assignments", s.do(s.listAssignments))
	for _, who := range []string{"/users/{user}", "/groups/{group}"} {
		for _, place := range []string{"/projects/{project}", "/domains/{domain}", "/system"} {
			s.grantRoutes(r, place+who+"/roles", "")
		}
		for _, place := range []string{"/projects/{project}", "/domains/{domain}"} {
			s.grantRoutes(r, "/OS-INHERIT"+place+who+"/roles", handedDown)
		}
	}
}

func (s *server) grantRoutes(r chi.Router, path, end string) {
	r.Get(path+end, s.do(s.listGrants))
	r.Get(path+"/{role}"+end, s.do(s.checkGrant))
	r.Put(path+"/{role}"+end, s.do(s.createGrant))
	r.Delete(path+"/{role}"+end, s.do(s.revokeGrant))
}

// grantOf reads the assignment that a path names, and checks that there are such things.
func (s *server) grantOf(r *http.Request) (cluster.Assignment, *cluster.View, error) {
	a := cluster.Assignment{
		User: cluster.UserID(chi.URLParam(r, "user")), Group: cluster.UserGroupID(chi.URLParam(r, "group")),
		Project: cluster.ProjectID(chi.URLParam(r, "project")), Domain: cluster.DomainID(chi.URLParam(r, "domain")),
		Inherited: strings.Contains(r.URL.Path, "/OS-INHERIT/"), Role: cluster.RoleID(chi.URLParam(r, "role")),
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return a, nil, err
	}
	if _, ok := view.User(a.User); a.Group == "" && !ok {
		return a, nil, missing("user", string(a.User))
	}
	if _, ok := view.UserGroup(a.Group); a.Group != "" && !ok {
		return a, nil, missing("group", string(a.Group))
	}
	if _, ok := view.Project(a.Project); a.Project != "" && !ok {
		return a, nil, missing("project", string(a.Project))
	}
	if _, ok := domainNamed(view, string(a.Domain)); a.Domain != "" && !ok {
		return a, nil, missing("domain", string(a.Domain))
	}
	if _, ok := view.Role(a.Role); a.Role != "" && !ok {
		return a, nil, missing("role", string(a.Role))
	}
	return a, view, nil
}

func (s *server) listGrants(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_grants"); err != nil {
		return err
	}
	like, view, err := s.grantOf(r)
	if err != nil {
		return err
	}
	var all []object
	for a := range view.AssignmentsOf(string(like.User) + string(like.Group)) {
		role, ok := view.Role(a.Role)
		like.Role = a.Role
		if ok && a == like {
			all = append(all, renderRole(r, role))
		}
	}
	return replyList(w, r, "roles", all, idOf)
}

func noGrant(a cluster.Assignment) error {
	where := string(a.Project) + string(a.Domain)
	if where == "" {
		where = "system"
	}
	return cluster.Errorf(cluster.NotFound, "Could not find role assignment with role: %s, user or group: %s, project, domain, or system: %s.",
		a.Role, string(a.User)+string(a.Group), where)
}

func (s *server) checkGrant(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "check_grant"); err != nil {
		return err
	}
	a, view, err := s.grantOf(r)
	if err != nil {
		return err
	}
	if !view.Assigned(a) {
		return noGrant(a)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *server) createGrant(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "create_grant"); err != nil {
		return err
	}
	a, _, err := s.grantOf(r)
	if err != nil {
		return err
	}
	if _, err := rest.Change(r, s.backend, &cluster.PutAssignment{Assignment: a}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *server) revokeGrant(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "revoke_grant"); err != nil {
		return err
	}
	a, view, err := s.grantOf(r)
	if err != nil {
		return err
	}
	if !view.Assigned(a) && !rest.Repeats(r, view) {
		return noGrant(a)
	}
	if _, err := rest.Change(r, s.backend, &cluster.DeleteAssignment{Assignment: a}); err != nil {
		if cluster.CodeOf(err) == cluster.NotFound {
			return noGrant(a)
		}
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
