package identity

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func (s *server) groupRoutes(r chi.Router) {
	r.Get("/groups", s.do(s.listGroups))
	r.Post("/groups", s.do(s.createGroup))
	r.Get("/groups/{group}", s.do(s.showGroup))
	r.Patch("/groups/{group}", s.do(s.updateGroup))
	r.Delete("/groups/{group}", s.do(s.deleteGroup))
	r.Get("/groups/{group}/users", s.do(s.listGroupUsers))
	r.Get("/groups/{group}/users/{user}", s.do(s.checkMember))
	r.Put("/groups/{group}/users/{user}", s.do(s.addMember))
	r.Delete("/groups/{group}/users/{user}", s.do(s.removeMember))
	r.Get("/users/{user}/groups", s.do(s.listUserGroups))
}

func collect[T any](seq iter.Seq[T]) []T { return slices.Collect(seq) }

func renderGroup(r *http.Request, g *cluster.UserGroup) object {
	return withExtra(g.Attributes, object{
		"id": string(g.ID), "name": g.Name, "domain_id": g.Domain.String(), "description": g.Description,
		"links": selfLink{v3URL(r) + "/groups/" + string(g.ID)},
	})
}

func groupIn(r *http.Request, view *cluster.View) (*cluster.UserGroup, error) {
	id := chi.URLParam(r, "group")
	g, ok := view.UserGroup(cluster.UserGroupID(id))
	if !ok {
		return nil, missing("group", id)
	}
	return g, nil
}

func (s *server) replyGroups(w http.ResponseWriter, r *http.Request, groups iter.Seq[*cluster.UserGroup]) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	f := filterOf(r)
	return replyRecords(w, r, "groups", records[*cluster.UserGroup]{
		all: groups,
		id:  func(g *cluster.UserGroup) string { return string(g.ID) },
		selects: func(g *cluster.UserGroup) bool {
			return groupNames.listed(f, view, g) && f.named("domain_id", g.Domain.String())
		},
		render: func(g *cluster.UserGroup) object { return renderGroup(r, g) },
	})
}

func (s *server) listGroups(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_groups"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	return s.replyGroups(w, r, view.UserGroups())
}

// listUserGroups lists the groups that a user is in.
func (s *server) listUserGroups(w http.ResponseWriter, r *http.Request) error {
	id := cluster.UserID(chi.URLParam(r, "user"))
	if err := requireSelfOrRead(r, id, "list_groups_for_user"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	if _, ok := view.User(id); !ok {
		return missing("user", string(id))
	}
	return s.replyGroups(w, r, view.UserGroupsOf(id))
}

func (s *server) showGroup(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "get_group"); err != nil {
		return err
	}
	return s.replyGroup(w, r, chi.URLParam(r, "group"), http.StatusOK)
}

func (s *server) replyGroup(w http.ResponseWriter, r *http.Request, id string, status int) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	g, ok := view.UserGroup(cluster.UserGroupID(id))
	if !ok {
		return missing("group", id)
	}
	rest.Reply(w, status, map[string]any{"group": renderGroup(r, g)})
	return nil
}

// groupInput is a group as clients send it; nil is not sent.
type groupInput struct {
	Name        *string `json:"name"`
	Description *string `json:"description"`
	DomainID    *string `json:"domain_id"`

	sent
}

func (in *groupInput) apply(g *cluster.UserGroup) error {
	put(&g.Name, in.Name)
	in.putNullable("description", &g.Description, in.Description)
	if err := in.mergeExtra(&g.Attributes); err != nil {
		return err
	}
	return nil
}

func decodeGroup(r *http.Request) (*groupInput, error) {
	in, err := readInput[groupInput](r, "group")
	if err != nil {
		return nil, err
	}
	if in.Name != nil {
		if err := checkName("group", *in.Name, maxProjectName); err != nil {
			return nil, err
		}
	}
	if in.Description != nil {
		return in, rest.CheckText("description", *in.Description, 0, maxText)
	}
	return in, nil
}

func (s *server) createGroup(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "create_group"); err != nil {
		return err
	}
	in, err := decodeGroup(r)
	if err != nil {
		return err
	}
	if in.Name == nil {
		return expecting("name", "group")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	g := cluster.UserGroup{ID: cluster.UserGroupID(rest.NewHexID())}
	if err := in.apply(&g); err != nil {
		return err
	}
	if g.Domain, err = domainOf(r, view, in.DomainID); err != nil {
		return err
	}
	if err := groupNames.check(r, view, &g); err != nil {
		return err
	}
	res, err := rest.Change(r, s.backend, &cluster.PutUserGroup{Group: g})
	if err != nil {
		return err
	}
	return s.replyGroup(w, r, made(res, string(g.ID)), http.StatusCreated)
}

func (s *server) updateGroup(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "update_group"); err != nil {
		return err
	}
	in, err := decodeGroup(r)
	if err != nil {
		return err
	}
	_, err = rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		old, err := groupIn(r, view)
		if err != nil {
			return nil, err
		}
		g := *old
		err = cmp.Or(in.checkIDStays(string(g.ID)), checkDomainStays(g.Domain, in.DomainID), in.apply(&g))
		return &cluster.PutUserGroup{Group: g}, cmp.Or(err, groupNames.check(r, view, &g))
	})
	if err != nil {
		return err
	}
	return s.replyGroup(w, r, chi.URLParam(r, "group"), http.StatusOK)
}

func (s *server) deleteGroup(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "delete_group"); err != nil {
		return err
	}
	return s.changeGroup(w, r, &cluster.DeleteUserGroup{ID: cluster.UserGroupID(chi.URLParam(r, "group"))})
}

// changeGroup carries out what is asked of the group of the path, if there is one.
func (s *server) changeGroup(w http.ResponseWriter, r *http.Request, op cluster.Op) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	if _, err := groupIn(r, view); err != nil && !rest.Repeats(r, view) {
		return err
	}
	if _, err := rest.Change(r, s.backend, op); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *server) listGroupUsers(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_users_in_group"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	g, err := groupIn(r, view)
	if err != nil {
		return err
	}
	var users []*cluster.User
	for m := range view.GroupUsers(g.ID) {
		if u, ok := view.User(m.User); ok {
			users = append(users, u)
		}
	}
	return replyUsers(w, r, view, slices.Values(users))
}

// memberIn reads the user and the group of the path.
func memberIn(r *http.Request) cluster.GroupUser {
	return cluster.GroupUser{Group: cluster.UserGroupID(chi.URLParam(r, "group")), User: cluster.UserID(chi.URLParam(r, "user"))}
}

func (s *server) checkMember(w http.ResponseWriter, r *http.Request) error {
	m := memberIn(r)
	if err := requireSelfOrRead(r, m.User, "check_user_in_group"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	if _, err := groupIn(r, view); err != nil {
		return err
	}
	if !view.InGroup(m) {
		return cluster.Errorf(cluster.NotFound, "User '%s' not found in group '%s'.", m.User, m.Group)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *server) addMember(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "add_user_to_group"); err != nil {
		return err
	}
	return s.changeGroup(w, r, &cluster.PutGroupUser{GroupUser: memberIn(r)})
}

func (s *server) removeMember(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "remove_user_from_group"); err != nil {
		return err
	}
	return s.changeGroup(w, r, &cluster.DeleteGroupUser{GroupUser: memberIn(r)})
}
