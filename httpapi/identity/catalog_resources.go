package identity

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

func (s *server) catalogRoutes(r chi.Router) {
	s.regions().routes(r)
	r.Put("/regions/{id}", s.do(s.regions().create))
	s.services().routes(r)
	s.endpoints().routes(r)
	s.policies().routes(r)
	s.endpointFilterRoutes(r)
}

func (s *server) regions() resource[cluster.Region] {
	return resource[cluster.Region]{
		server: s, kind: "region", plural: "regions", path: "/regions", public: true, filters: []string{"parent_region_id"},
		find: func(_ *http.Request, view *cluster.View, id string) (*cluster.Region, bool) { return view.Region(id) },
		all:  func(_ *http.Request, view *cluster.View) []*cluster.Region { return collect(view.Regions()) },
		fields: func(x *cluster.Region) object {
			return withExtra(x.Attributes, object{"id": x.ID, "description": x.Description, "parent_region_id": textOrNull(x.Parent)})
		},
		read: func(r *http.Request) (edit[cluster.Region], error) {
			in, err := readInput[regionInput](r, "region")
			if err == nil && r.Method == http.MethodPut {
				id := rest.Param(r, "id")
				in.ID, err = &id, in.checkIDStays(id)
			}
			return in, err
		},
		remove: func(id string) cluster.Op { return &cluster.DeleteRegion{ID: id} },
	}
}

type regionInput struct {
	ID          *string `json:"id"`
	Description *string `json:"description"`
	Parent      *string `json:"parent_region_id"`

	sent
}

func (in *regionInput) op(_ *cluster.View, old *cluster.Region) (cluster.Op, error) {
	x := *cmp.Or(old, &cluster.Region{ID: rest.NewHexID()})
	if old == nil && in.ID != nil && *in.ID != "" { // Keystone generates an ID for an empty one, too
		if x.ID = *in.ID; x.ID == region {
			return nil, cluster.Errorf(cluster.Conflict, "Region %s exists already", region)
		}
	}
	in.putNullable("description", &x.Description, in.Description)
	in.putNullable("parent_region_id", &x.Parent, in.Parent)
	err := cmp.Or(checkSent("parent_region_id", in.Parent, 1, maxName), in.mergeExtra(&x.Attributes))
	return &cluster.PutRegion{Region: x}, err
}

func (s *server) services() resource[cluster.Service] {
	return resource[cluster.Service]{
		server: s, kind: "service", plural: "services", path: "/services", filters: []string{"type", "name"},
		find: func(_ *http.Request, view *cluster.View, id string) (*cluster.Service, bool) {
			return firstWhere(s.allServices(view), func(x *cluster.Service) bool { return x.ID == id })
		},
		all: func(_ *http.Request, view *cluster.View) []*cluster.Service { return s.allServices(view) },
		fields: func(x *cluster.Service) object {
			return withExtra(x.Attributes, object{"id": x.ID, "type": x.Type, "name": x.Name, "enabled": !x.Disabled})
		},
		read:    func(r *http.Request) (edit[cluster.Service], error) { return readInput[serviceInput](r, "service") },
		remove:  func(id string) cluster.Op { return &cluster.DeleteService{ID: id} },
		builtIn: s.builtInService,
	}
}

func firstWhere[T any](all []*T, match func(*T) bool) (*T, bool) {
	if i := slices.IndexFunc(all, match); i >= 0 {
		return all[i], true
	}
	return nil, false
}

// serviceInput has no description: to Keystone that is an extra attribute.
type serviceInput struct {
	Type    *string `json:"type"`
	Name    *string `json:"name"`
	Enabled *bool   `json:"enabled"`

	sent
}

func (in *serviceInput) op(_ *cluster.View, old *cluster.Service) (cluster.Op, error) {
	if err := in.require("service", "type"); old == nil && err != nil {
		return nil, err
	}
	x := *cmp.Or(old, &cluster.Service{ID: rest.NewHexID()})
	put(&x.Type, in.Type)
	in.putNullable("name", &x.Name, in.Name)
	if in.Enabled != nil {
		x.Disabled = !*in.Enabled
	}
	err := cmp.Or(checkSent("type", in.Type, 1, maxName), checkSent("name", in.Name, 0, maxName), in.mergeExtra(&x.Attributes))
	return &cluster.PutService{Service: x}, err
}

func (s *server) endpoints() resource[cluster.Endpoint] {
	return resource[cluster.Endpoint]{
		server: s, kind: "endpoint", plural: "endpoints", path: "/endpoints", filters: []string{"interface", "service_id", "region_id"},
		find: func(r *http.Request, view *cluster.View, id string) (*cluster.Endpoint, bool) {
			return firstWhere(s.allEndpoints(r, view), func(x *cluster.Endpoint) bool { return x.ID == id })
		},
		all: s.allEndpoints,
		fields: func(x *cluster.Endpoint) object {
			b := catalogEndpoint(x, x.URL)
			b["service_id"], b["enabled"] = x.Service, !x.Disabled
			return b
		},
		read: func(r *http.Request) (edit[cluster.Endpoint], error) {
			in, err := readInput[endpointInput](r, "endpoint")
			if err == nil {
				in.builtInService = s.builtInService
			}
			return in, err
		},
		remove:  func(id string) cluster.Op { return &cluster.DeleteEndpoint{ID: id} },
		builtIn: s.builtInEndpoint,
	}
}

type endpointInput struct {
	Service   *string `json:"service_id"`
	Interface *string `json:"interface"`
	URL       *string `json:"url"`
	RegionID  *string `json:"region_id"`
	Region    *string `json:"region"` // the older name, which also creates the region
	Enabled   *bool   `json:"enabled"`

	sent
	builtInService func(id string) bool
}

func (in *endpointInput) op(_ *cluster.View, old *cluster.Endpoint) (cluster.Op, error) {
	if err := in.require("endpoint", "service_id", "interface", "url"); old == nil && err != nil {
		return nil, err
	}
	x := *cmp.Or(old, &cluster.Endpoint{ID: rest.NewHexID()})
	put(&x.Service, in.Service)
	put(&x.Interface, in.Interface)
	if in.URL != nil {
		x.URL = usertext.Trim(*in.URL) // a template of any scheme, which usertext.URL does not read
	}
	region := cmp.Or(in.RegionID, in.Region)
	if put(&x.Region, region); region == nil && (in.null("region_id") || in.null("region")) {
		x.Region = ""
	}
	if in.Enabled != nil {
		x.Disabled = !*in.Enabled
	}
	err := cmp.Or(checkInterface(x.Interface), checkEndpointURL(x.URL), checkSent("region_id", region, 1, maxName), in.mergeExtra(&x.Attributes))
	return &cluster.PutEndpoint{Endpoint: x, BuiltInService: in.builtInService(x.Service), CreateRegion: in.RegionID == nil}, err
}

func checkInterface(name string) error {
	if !slices.Contains(interfaces, name) {
		return invalid("interface", "It must be admin, internal or public")
	}
	return nil
}

func (s *server) policies() resource[cluster.Policy] {
	return resource[cluster.Policy]{
		server: s, kind: "policy", plural: "policies", path: "/policies", filters: []string{"type"},
		find: func(_ *http.Request, view *cluster.View, id string) (*cluster.Policy, bool) { return view.Policy(id) },
		all:  func(_ *http.Request, view *cluster.View) []*cluster.Policy { return collect(view.Policies()) },
		fields: func(x *cluster.Policy) object {
			return withExtra(x.Attributes, object{"id": x.ID, "type": x.Type, "blob": x.Blob})
		},
		read:   func(r *http.Request) (edit[cluster.Policy], error) { return readInput[policyInput](r, "policy") },
		remove: func(id string) cluster.Op { return &cluster.DeletePolicy{ID: id} },
	}
}

type policyInput struct {
	Type *string `json:"type"`
	Blob *string `json:"blob"`

	sent
}

func (in *policyInput) op(_ *cluster.View, old *cluster.Policy) (cluster.Op, error) {
	if err := in.require("policy", "type", "blob"); old == nil && err != nil {
		return nil, err
	}
	x := *cmp.Or(old, &cluster.Policy{ID: rest.NewHexID()})
	put(&x.Type, in.Type)
	put(&x.Blob, in.Blob)
	err := in.mergeExtra(&x.Attributes)
	return &cluster.PutPolicy{Policy: x}, err
}
