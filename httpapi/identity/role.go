package identity

import (
	"cmp"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// roleInput is a role as clients send it; nil is not sent.
type roleInput struct {
	Name        *string `json:"name"`
	Description *string `json:"description"`
	DomainID    *string `json:"domain_id"`
	Options     options `json:"options"`

	sent
}

func (in *roleInput) apply(role *cluster.Role) error {
	put(&role.Name, in.Name)
	in.putNullable("description", &role.Description, in.Description)
	in.Options.apply(&role.Options)
	if err := in.mergeExtra(&role.Attributes); err != nil {
		return err
	}
	return nil
}

func decodeRole(r *http.Request) (*roleInput, error) {
	in, err := readInput[roleInput](r, "role")
	if err != nil {
		return nil, err
	}
	if err := in.Options.check("role", immutable); err != nil {
		return nil, err
	}
	if in.Name != nil {
		if err := checkName("role", *in.Name, maxName); err != nil {
			return nil, err
		}
	}
	if in.Description != nil {
		return in, rest.CheckText("description", *in.Description, 0, maxText)
	}
	return in, nil
}

func renderRole(r *http.Request, role *cluster.Role) object {
	b := bareRole(role)
	b["links"] = selfLink{v3URL(r) + "/roles/" + string(role.ID)}
	return b
}

// bareRole shows a role without links, as an application credential lists it.
func bareRole(role *cluster.Role) object {
	options := optionsIn(role.Options)
	if role.BuiltIn {
		options[immutable] = true
	}
	return withExtra(role.Attributes, object{
		"id": string(role.ID), "name": role.Name, "domain_id": rest.OrNull(string(role.Domain)),
		"description": rest.OrNull(role.Description), "options": options,
	})
}

func (s *server) roleRoutes(r chi.Router) {
	r.Get("/roles", s.do(s.listRoles))
	r.Post("/roles", s.do(s.createRole))
	r.Get("/roles/{role}", s.do(s.showRole))
	r.Patch("/roles/{role}", s.do(s.updateRole))
	r.Delete("/roles/{role}", s.do(s.deleteRole))
	s.impliedRoutes(r)
}

func (s *server) listRoles(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_roles"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	f := filterOf(r)
	var all []object
	for role := range view.Roles() {
		if roleNames.listed(f, view, role) && f.q.Get("domain_id") == string(role.Domain) {
			all = append(all, renderRole(r, role))
		}
	}
	return replyList(w, r, "roles", all, idOf)
}

func (s *server) showRole(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "get_role"); err != nil {
		return err
	}
	return s.replyRole(w, r, cluster.RoleID(chi.URLParam(r, "role")), http.StatusOK)
}

func (s *server) replyRole(w http.ResponseWriter, r *http.Request, id cluster.RoleID, status int) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	role, ok := view.Role(id)
	if !ok {
		return missing("role", string(id))
	}
	rest.Reply(w, status, map[string]any{"role": renderRole(r, role)})
	return nil
}

func (s *server) createRole(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "create_role"); err != nil {
		return err
	}
	in, err := decodeRole(r)
	if err != nil {
		return err
	}
	if in.Name == nil {
		return expecting("name", "role")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	role := cluster.Role{ID: cluster.RoleID(rest.NewHexID())}
	if err := in.apply(&role); err != nil {
		return err
	}
	if in.DomainID != nil {
		role.Domain = cluster.DomainID(*in.DomainID)
		if _, ok := domainRecord(view, *in.DomainID); !ok {
			return missing("domain", *in.DomainID)
		}
	}
	if err := roleNames.check(r, view, &role); err != nil {
		return err
	}
	res, err := rest.Change(r, s.backend, &cluster.PutRole{Role: role})
	if err != nil {
		return err
	}
	return s.replyRole(w, r, cluster.RoleID(made(res, string(role.ID))), http.StatusCreated)
}

func (s *server) updateRole(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "update_role"); err != nil {
		return err
	}
	in, err := decodeRole(r)
	if err != nil {
		return err
	}
	id := cluster.RoleID(chi.URLParam(r, "role"))
	_, err = rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		role, ok := view.Role(id)
		if !ok {
			return nil, missing("role", string(id))
		}
		if role.BuiltIn {
			return nil, cluster.Errorf(cluster.Forbidden, "Cannot modify immutable resource role %s. It is built in, and all services depend on it.", id)
		}
		if in.all["domain_id"] != nil && *cmp.Or(in.DomainID, new("")) != string(role.Domain) {
			return nil, invalid("domain_id", "It cannot be changed")
		}
		changed := *role
		err := cmp.Or(checkMutable("role", string(id), optionsIn(role.Options), &in.sent, in.Options), in.checkIDStays(string(id)), in.apply(&changed))
		return &cluster.PutRole{Role: changed}, cmp.Or(err, roleNames.check(r, view, &changed))
	})
	if err != nil {
		return err
	}
	return s.replyRole(w, r, id, http.StatusOK)
}

func (s *server) deleteRole(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "delete_role"); err != nil {
		return err
	}
	id := cluster.RoleID(chi.URLParam(r, "role"))
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	if role, ok := view.Role(id); ok {
		if err := checkDeletable("role", string(id), optionsIn(role.Options)); err != nil {
			return err
		}
	}
	if _, err := rest.Change(r, s.backend, &cluster.DeleteRole{ID: id}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
