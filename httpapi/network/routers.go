package network

import (
	"iter"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var routerAttributes = []string{
	"name", "description", "admin_state_up", "external_gateway_info", "routes", "tags", "tenant_id", "project_id",
	"distributed", "ha", "availability_zone_hints", "flavor_id",
}

func (s *server) routerRoutes(r chi.Router) {
	r.Get("/routers", handle(http.StatusOK, s.listRouters))
	r.Post("/routers", handle(http.StatusCreated, s.createRouters))
	r.Get("/routers/{id}", handle(http.StatusOK, s.showRouter))
	r.Put("/routers/{id}", handle(http.StatusOK, s.updateRouter))
	r.Delete("/routers/{id}", handle(http.StatusNoContent, s.deleteRouter))
	r.Put("/routers/{id}/add_router_interface", handle(http.StatusOK, s.addRouterInterface))
	r.Put("/routers/{id}/remove_router_interface", handle(http.StatusOK, s.removeRouterInterface))
	r.Put("/routers/{id}/add_extraroutes", handle(http.StatusOK, func(r *http.Request) (any, error) { return s.changeRoutes(r, true) }))
	r.Put("/routers/{id}/remove_extraroutes", handle(http.StatusOK, func(r *http.Request) (any, error) { return s.changeRoutes(r, false) }))
	s.tagRoutes(r, "/routers", func(r *http.Request, _ *rest.Caller) ([]string, error) {
		_, router, err := s.pathRouter(r)
		if err != nil {
			return nil, err
		}
		return router.Tags, nil
	}, func(r *http.Request, c *rest.Caller, change func([]string) []string) error {
		_, err := s.changeRouter(r, c, func(_ *cluster.View, put *cluster.PutRouter) error {
			put.Router.Tags = change(put.Router.Tags)
			return nil
		})
		return err
	})
}

// routerBody is what clients see.
type routerBody struct {
	ID             cluster.RouterID  `json:"id"`
	Name           string            `json:"name"`
	TenantID       cluster.ProjectID `json:"tenant_id"`
	AdminStateUp   bool              `json:"admin_state_up"`
	Status         string            `json:"status"`
	Gateway        *gatewayBody      `json:"external_gateway_info"`
	Description    string            `json:"description"`
	Zones          []string          `json:"availability_zones"`
	Distributed    bool              `json:"distributed"`
	HA             bool              `json:"ha"`
	ZoneHints      []string          `json:"availability_zone_hints"`
	Routes         []cluster.Route   `json:"routes"`
	Flavor         *string           `json:"flavor_id"`
	Tags           []string          `json:"tags"`
	CreatedAt      string            `json:"created_at"`
	UpdatedAt      string            `json:"updated_at"`
	RevisionNumber uint64            `json:"revision_number"`
	ProjectID      cluster.ProjectID `json:"project_id"`
}

func routerItem(v *cluster.View, r *cluster.Router) item {
	b := routerBody{
		ID: r.ID, Name: r.Name, TenantID: r.Project, ProjectID: r.Project, AdminStateUp: !r.Down, Status: "ERROR",
		Gateway: gatewayOf(v, r), Description: r.Description, Zones: []string{},
		Distributed: !r.Hints.NotDistributed, HA: !r.Hints.NotHA, ZoneHints: orEmpty(r.Hints.Zones),
		Routes: append([]cluster.Route{}, r.Routes...), Tags: orEmpty(r.Tags),
		CreatedAt: rest.Nova(r.Created), UpdatedAt: rest.Nova(r.Updated), RevisionNumber: r.Revision,
	}
	if n, ok := v.Node(r.Node); ok {
		b.Status, b.Zones = "ACTIVE", one(v.ZoneOf(n))
	}
	return item{id: string(r.ID), body: b, tags: r.Tags, values: map[string][]string{
		"name": one(r.Name), "tenant_id": one(string(r.Project)), "project_id": one(string(r.Project)),
	}}
}

func findRouter(v *cluster.View, c *rest.Caller, id string) (*cluster.Router, error) {
	r, ok := v.Router(cluster.RouterID(id))
	if !ok || !c.Sees(r.Project) {
		return nil, missing("Router", clip(id))
	}
	return r, nil
}

// pathRouter finds the router that the request's path names.
func (s *server) pathRouter(r *http.Request) (*cluster.View, *cluster.Router, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, nil, err
	}
	router, err := findRouter(v, c, chi.URLParam(r, "id"))
	return v, router, err
}

func (s *server) listRouters(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	return replyRouters(r, v, c, v.Routers())
}

// replyRouters lists those of the routers, sorted by ID, that the caller may see.
func replyRouters(r *http.Request, v *cluster.View, c *rest.Caller, routers iter.Seq[*cluster.Router]) (any, error) {
	return listRecords(r, "routers", records[*cluster.Router]{
		all:  routers,
		id:   func(x *cluster.Router) string { return string(x.ID) },
		sees: func(x *cluster.Router) bool { return c.Sees(x.Project) },
		item: func(x *cluster.Router) item { return routerItem(v, x) },
		quick: map[string]func(*cluster.Router) string{
			"name":       func(x *cluster.Router) string { return x.Name },
			"project_id": func(x *cluster.Router) string { return string(x.Project) },
			"tenant_id":  func(x *cluster.Router) string { return string(x.Project) },
		},
	})
}

func (s *server) showRouter(r *http.Request) (any, error) {
	v, router, err := s.pathRouter(r)
	if err != nil {
		return nil, err
	}
	return show(r, "router", routerItem(v, router))
}

func (s *server) createRouters(r *http.Request) (any, error) {
	v, c, err := s.l3Member(r)
	if err != nil {
		return nil, err
	}
	all, many, err := objects(r, "router", routerAttributes)
	if err != nil {
		return nil, err
	}
	var puts []cluster.Op
	for _, a := range all {
		put := &cluster.PutRouter{Router: cluster.Router{ID: cluster.RouterID(rest.NewUUID())}}
		if put.Router.Project, err = a.owner(c); err != nil {
			return nil, err
		}
		if err := applyRouter(v, c, a, put, "create_router"); err != nil {
			return nil, err
		}
		puts = append(puts, put)
	}
	return s.create(r, creation{
		name: "router", many: many, puts: puts, fail: l3Refusal,
		undo: func(id string) cluster.Op { return &cluster.DeleteRouter{ID: cluster.RouterID(id)} },
		show: func(id string) (any, error) {
			v, err := rest.View(r, s.Backend)
			if err != nil {
				return nil, err
			}
			router, err := findRouter(v, c, id)
			if err != nil {
				return nil, err
			}
			return routerItem(v, router).body, nil
		},
	})
}

// applyRouter reads the attributes of a request into a command.
func applyRouter(v *cluster.View, c *rest.Caller, a attributes, put *cluster.PutRouter, rule string) error {
	r := &put.Router
	up, distributed, ha := !r.Down, !r.Hints.NotDistributed, !r.Hints.NotHA
	err := firstError(
		a.text("name", &r.Name, maxName), a.text("description", &r.Description, maxDescription), a.boolean("admin_state_up", &up),
		read(a, "tags", &r.Tags), a.boolean("distributed", &distributed), a.boolean("ha", &ha),
		readZoneHints(v, a, &r.Hints.Zones), a.onlyUnset("flavor_id"), readRouterRoutes(a, &r.Routes),
	)
	if err != nil {
		return err
	}
	if !distributed || !ha {
		if err := requireCommands(v, cluster.NetworkCheckCommands, "The value false for distributed or ha"); err != nil {
			return err
		}
	}
	r.Down, r.Hints.NotDistributed, r.Hints.NotHA = !up, !distributed, !ha
	put.Gateway, err = readGateway(v, c, a, r, rule)
	return err
}

func (s *server) updateRouter(r *http.Request) (any, error) {
	_, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "router", routerAttributes)
	if err != nil {
		return nil, err
	}
	if err := a.readOnly("tenant_id", "project_id", "availability_zone_hints", "flavor_id"); err != nil {
		return nil, err
	}
	return s.changeRouter(r, c, func(v *cluster.View, put *cluster.PutRouter) error { return applyRouter(v, c, a, put, "update_router") })
}

// changeRouter changes the router of the path, and replies with it.
func (s *server) changeRouter(r *http.Request, c *rest.Caller, change func(*cluster.View, *cluster.PutRouter) error) (any, error) {
	_, err := rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		router, err := findRouter(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		put := &cluster.PutRouter{Router: *router.Clone()}
		return put, firstError(checkRevision(r, v, router.Revision), change(v, put))
	})
	if err != nil {
		return nil, l3Refusal(err)
	}
	return s.showRouter(r)
}

func (s *server) deleteRouter(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	_, err = rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		router, err := findRouter(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, unlessRepeated(r, v, err)
		}
		revision, err := constrainedRevision(r, v, router.Revision)
		return &cluster.DeleteRouter{ID: router.ID, Revision: revision}, err
	})
	return nil, l3Refusal(err)
}
