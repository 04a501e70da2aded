package identity

import (
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Who has a role has those that it implies, too. The built-in ones always imply
// each other, and may imply further roles.

func (s *server) impliedRoutes(r chi.Router) {
	r.Get("/role_inferences", s.do(s.listInferences))
	r.Get("/roles/{role}/implies", s.do(s.listImplied))
	r.Get("/roles/{role}/implies/{implied}", s.do(s.showImplied))
	r.Put("/roles/{role}/implies/{implied}", s.do(s.addImplied))
	r.Delete("/roles/{role}/implies/{implied}", s.do(s.removeImplied))
}

type linkedRole struct {
	ID    string   `json:"id"`
	Name  string   `json:"name"`
	Links selfLink `json:"links"`
}

func linkRole(r *http.Request, role *cluster.Role) linkedRole {
	return linkedRole{string(role.ID), role.Name, selfLink{v3URL(r) + "/roles/" + string(role.ID)}}
}

// inference is what one role implies.
type inference struct {
	Prior   linkedRole   `json:"prior_role"`
	Implies []linkedRole `json:"implies"`
}

func inferenceOf(r *http.Request, view *cluster.View, role *cluster.Role) inference {
	i := inference{Prior: linkRole(r, role), Implies: []linkedRole{}}
	for _, next := range view.Implied(role) {
		i.Implies = append(i.Implies, linkRole(r, next))
	}
	return i
}

func roleIn(r *http.Request, view *cluster.View, param string) (*cluster.Role, error) {
	id := chi.URLParam(r, param)
	role, ok := view.Role(cluster.RoleID(id))
	if !ok {
		return nil, missing("role", id)
	}
	return role, nil
}

func (s *server) listImplied(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_implied_roles"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	role, err := roleIn(r, view, "role")
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, map[string]any{"role_inference": inferenceOf(r, view, role), "links": selfLink{selfURL(r)}})
	return nil
}

func (s *server) listInferences(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_role_inference_rules"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	all := []inference{}
	for role := range view.Roles() {
		if i := inferenceOf(r, view, role); len(i.Implies) > 0 {
			all = append(all, i)
		}
	}
	rest.Reply(w, http.StatusOK, map[string]any{"role_inferences": all, "links": selfLink{selfURL(r)}})
	return nil
}

// impliedIn finds the two roles of the path; the one has to imply the other.
func (s *server) impliedIn(r *http.Request, action string) (role, next *cluster.Role, err error) {
	if err := requireRead(r, action); err != nil {
		return nil, nil, err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, nil, err
	}
	if role, err = roleIn(r, view, "role"); err != nil {
		return nil, nil, err
	}
	if next, err = roleIn(r, view, "implied"); err == nil && !slices.Contains(view.Implied(role), next) {
		err = notImplied(role, next)
	}
	return role, next, err
}

func notImplied(role, next *cluster.Role) error {
	return cluster.Errorf(cluster.NotFound, "%s does not imply %s.", role.ID, next.ID)
}

func (s *server) showImplied(w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodHead {
		return s.checkImplied(w, r)
	}
	role, next, err := s.impliedIn(r, "get_implied_role")
	if err != nil {
		return err
	}
	return replyImplied(w, r, http.StatusOK, role, next)
}

func replyImplied(w http.ResponseWriter, r *http.Request, status int, role, next *cluster.Role) error {
	rest.Reply(w, status, map[string]any{"links": selfLink{selfURL(r)},
		"role_inference": map[string]linkedRole{"prior_role": linkRole(r, role), "implies": linkRole(r, next)}})
	return nil
}

func (s *server) checkImplied(w http.ResponseWriter, r *http.Request) error {
	if _, _, err := s.impliedIn(r, "check_implied_role"); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// changeImplied changes what the role of the path implies.
func (s *server) changeImplied(r *http.Request, action string, change func(view *cluster.View, role, next *cluster.Role) error) (role, next *cluster.Role, err error) {
	if err := requireAdmin(r, action); err != nil {
		return nil, nil, err
	}
	_, err = rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		if role, err = roleIn(r, view, "role"); err != nil {
			return nil, err
		}
		if next, err = roleIn(r, view, "implied"); err != nil {
			return nil, err
		}
		changed := *role
		changed.Implies = slices.Clone(role.Implies)
		if err := change(view, &changed, next); err != nil {
			return nil, err
		}
		return &cluster.PutRole{Role: changed}, nil
	})
	return role, next, err
}

// promotesReaders reports whether readers would become members if role implied next.
func promotesReaders(view *cluster.View, role, next *cluster.Role) bool {
	reader, hasReader := view.RoleNamed(cluster.RoleReader)
	member, _ := view.RoleNamed(cluster.RoleMember)
	return hasReader && slices.ContainsFunc(view.Effective([]*cluster.Role{reader}), func(r *cluster.Role) bool { return r.ID == role.ID }) &&
		slices.Contains(view.Effective([]*cluster.Role{next}), member)
}

func (s *server) addImplied(w http.ResponseWriter, r *http.Request) error {
	role, next, err := s.changeImplied(r, "create_implied_role", func(view *cluster.View, role, next *cluster.Role) error {
		if promotesReaders(view, role, next) {
			return cluster.Errorf(cluster.Forbidden, "This rule would make the role reader imply member, and readers must not change anything.")
		}
		if !slices.Contains(view.Implied(role), next) {
			role.Implies = append(role.Implies, next.ID)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return replyImplied(w, r, http.StatusCreated, role, next)
}

func (s *server) removeImplied(w http.ResponseWriter, r *http.Request) error {
	_, _, err := s.changeImplied(r, "delete_implied_role", func(view *cluster.View, role, next *cluster.Role) error {
		at := slices.Index(role.Implies, next.ID)
		if at < 0 && slices.Contains(view.Implied(role), next) {
			return cluster.Errorf(cluster.Forbidden, "The rule that %s implies %s is built in, and all services depend on it.", role.Name, next.Name)
		}
		if at < 0 {
			return notImplied(role, next)
		}
		role.Implies = slices.Delete(role.Implies, at, at+1)
		return nil
	})
	if err != nil && !s.removedBefore(r, err) {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
