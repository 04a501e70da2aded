package identity

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// region is the region of the built-in services.
const region = cluster.BuiltInRegion

// Service is a built-in entry of the catalog. Its ID and those of its endpoints follow from its type, so that all nodes agree.
type Service struct {
	Type string // "compute"
	Name string // "nova": what clients know it as
	Path string // below the address of the node that was asked

	// PerProject says that the project's ID follows the path; tokens without a project see no endpoints then.
	PerProject bool
}

// defaultCatalog is what every node serves. Image and network name no version, as their clients expect.
func defaultCatalog() []Service {
	return []Service{
		{Type: "identity", Name: "keystone", Path: "/identity/v3/"},
		{Type: "compute", Name: "nova", Path: "/compute/v2.1"},
		{Type: "image", Name: "glance", Path: "/image"},
		{Type: "network", Name: "neutron", Path: "/network"},
		{Type: "volumev3", Name: "cinderv3", Path: "/volume/v3", PerProject: true},
		{Type: "block-storage", Name: "cinder", Path: "/volume/v3", PerProject: true},
		{Type: loadBalancerType, Name: "octavia", Path: "/load-balancer"},
		{Type: placementType, Name: "placement", Path: "/placement"},
		{Type: keyManagerType, Name: "barbican", Path: "/key-manager"},
	}
}

const loadBalancerType, placementType, keyManagerType = "load-balancer", "placement", "key-manager"

// builtIn returns the built-in services. An administrator may have registered a load balancer,
// placement or key manager service before there was a built-in one, and clients would take the
// first, so that one replaces it.
func (s *server) builtIn(view *cluster.View) []Service {
	all := s.catalog
	for registered := range view.Services() {
		if slices.Contains([]string{loadBalancerType, placementType, keyManagerType}, registered.Type) && !registered.Disabled {
			all = slices.DeleteFunc(slices.Clone(all), func(svc Service) bool { return svc.Type == registered.Type })
		}
	}
	return all
}

// interfaces are the ways to reach a service; here they are all the same.
var interfaces = []string{"admin", "internal", "public"}

func stableID(parts ...string) string {
	h := sha256.New()
	for _, p := range parts {
		h.Write([]byte(p + "\x00"))
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

func (s Service) id() string { return stableID("service", s.Type) }

// builtInService reports whether the ID is that of one of the cluster's own services.
func (s *server) builtInService(id string) bool {
	return slices.ContainsFunc(s.catalog, func(svc Service) bool { return svc.id() == id })
}

// builtInEndpoint reports whether the ID is that of an endpoint that the cluster generates.
func (s *server) builtInEndpoint(id string) bool {
	return slices.ContainsFunc(s.catalog, func(svc Service) bool {
		return slices.ContainsFunc(interfaces, func(i string) bool { return stableID("endpoint", svc.Type, i) == id })
	})
}

// allServices returns the built-in services, and then the registered ones.
func (s *server) allServices(view *cluster.View) []*cluster.Service {
	var all []*cluster.Service
	for _, svc := range s.builtIn(view) {
		all = append(all, &cluster.Service{ID: svc.id(), Type: svc.Type, Name: svc.Name})
	}
	return slices.AppendSeq(all, view.Services())
}

// allEndpoints returns the built-in endpoints, which name the node that was asked, and then the
// registered ones.
func (s *server) allEndpoints(r *http.Request, view *cluster.View) []*cluster.Endpoint {
	var all []*cluster.Endpoint
	for _, svc := range s.builtIn(view) {
		id, url := svc.id(), rest.BaseURL(r)+svc.Path
		if svc.PerProject {
			url += "/%(project_id)s"
		}
		for _, i := range interfaces {
			all = append(all, &cluster.Endpoint{ID: stableID("endpoint", svc.Type, i), Service: id, Region: region, Interface: i, URL: url})
		}
	}
	return slices.AppendSeq(all, view.Endpoints())
}

func catalogEndpoint(e *cluster.Endpoint, url string) object {
	return withExtra(e.Attributes, object{
		"id": e.ID, "interface": e.Interface, "region_id": textOrNull(e.Region), "region": textOrNull(e.Region), "url": url,
	})
}

type catalogEntry struct {
	Endpoints []object `json:"endpoints"`
	ID        string   `json:"id"`
	Type      string   `json:"type"`
	Name      string   `json:"name"`
}

// catalogFor returns the catalog of a token. Endpoints whose URL needs a project are omitted if the
// token has none.
func (s *server) catalogFor(r *http.Request, view *cluster.View, c *claims) []catalogEntry {
	user := c.User
	if t, ok := view.Trust(c.Trust); ok {
		user = t.Trustor
	}
	values := newURLValues(rest.BaseURL(r)+"/identity", user, c.Project)
	endpoints := s.allEndpoints(r, view)
	selected := selectedFor(view, c.Project, endpoints)
	if len(selected) > 0 {
		endpoints = selected
	}
	byService := map[string][]object{}
	for _, e := range endpoints {
		if url, lacking := values.expand(e.URL); lacking == "" && !e.Disabled {
			byService[e.Service] = append(byService[e.Service], catalogEndpoint(e, url))
		}
	}
	all := []catalogEntry{}
	for _, svc := range s.allServices(view) {
		if own := byService[svc.ID]; !svc.Disabled && (len(own) > 0 || len(selected) == 0) {
			all = append(all, catalogEntry{Endpoints: append([]object{}, own...), ID: svc.ID, Type: svc.Type, Name: svc.Name})
		}
	}
	return all
}

func (s *server) authCatalog(w http.ResponseWriter, r *http.Request) error {
	view, c, err := s.own(r)
	if err != nil {
		return err
	}
	if c.scope() == (tokenScope{}) {
		return forbid("get_auth_catalog")
	}
	rest.Reply(w, http.StatusOK, object{"catalog": s.catalogFor(r, view, c), "links": selfLink{selfURL(r)}})
	return nil
}

type selfLink struct {
	Self string `json:"self"`
}
