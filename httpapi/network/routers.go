package network

import (
	"iter"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// firstInterface is the attribute that names a subnet to connect a new router to.
const firstInterface = "kilonova:subnet_id"

var routerAttributes = []string{
	"name", "description", "admin_state_up", "external_gateway_info", "routes", "tags",
	"distributed", "ha", "availability_zone_hints", "flavor_id", firstInterface,
}

func (s *server) routerRoutes(r chi.Router) {
	type router = cluster.Router
	routers := &collection[router]{
		server: s, path: "/routers", name: "router",
		attributes: routerAttributes, fixed: []string{"availability_zone_hints", "flavor_id"},
		head:  func(x *router) recordHead { return recordHead{string(x.ID), x.Project, x.Revision} },
		item:  func(v *cluster.View, _ *rest.Caller, x *router) item { return routerItem(v, x) },
		tags:  func(x *router) *[]string { return &x.Tags },
		blank: func(id string, p cluster.ProjectID) *router { return &router{ID: cluster.RouterID(id), Project: p} },
		put:   func(x *router) cluster.Op { return &cluster.PutRouter{Router: *x} },
		delete: func(id string, revision uint64) cluster.Op {
			return &cluster.DeleteRouter{ID: cluster.RouterID(id), Revision: revision}
		},
		overrides: overrides[router]{
			list: s.listRouters, lookUp: findRouter, clone: (*router).Clone, build: buildRouter, part: firstInterface,
		},
	}
	routers.routes(r)
	r.Put("/routers/{id}/add_router_interface", handle(http.StatusOK, s.addRouterInterface))
	r.Put("/routers/{id}/remove_router_interface", handle(http.StatusOK, s.removeRouterInterface))
	r.Put("/routers/{id}/add_extraroutes", handle(http.StatusOK, func(r *http.Request) (any, error) { return s.changeRoutes(r, true) }))
	r.Put("/routers/{id}/remove_extraroutes", handle(http.StatusOK, func(r *http.Request) (any, error) { return s.changeRoutes(r, false) }))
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
		view: v,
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

// buildRouter reads the attributes of a request into a command.
func buildRouter(_ *http.Request, v *cluster.View, c *rest.Caller, a attributes, router *cluster.Router) (cluster.Op, error) {
	put, rule := &cluster.PutRouter{Router: *router}, policyRule("router", router.Revision)
	r, subnet := &put.Router, ""
	up, distributed, ha := !r.Down, !r.Hints.NotDistributed, !r.Hints.NotHA
	err := firstError(
		a.text("name", &r.Name, maxName), a.text("description", &r.Description, maxDescription), a.boolean("admin_state_up", &up),
		read(a, "tags", &r.Tags), a.boolean("distributed", &distributed), a.boolean("ha", &ha),
		readZoneHints(a, &r.Hints.Zones), a.onlyUnset("flavor_id"), readRouterRoutes(a, &r.Routes), read(a, firstInterface, &subnet),
	)
	if err != nil {
		return nil, err
	}
	r.Down, r.Hints.NotDistributed, r.Hints.NotHA = !up, !distributed, !ha
	if put.Gateway, err = readGateway(v, c, a, r, rule); err != nil || subnet == "" {
		return put, err
	}
	put.Interface = &cluster.AddRouterInterface{Router: r.ID, Subnet: cluster.SubnetID(subnet), NewPort: newPortIdentity()}
	return put, mayAttachSubnet(v, c, subnet)
}
