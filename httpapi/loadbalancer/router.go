package loadbalancer

import (
	"net/http"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/keymanager"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

const (
	// path is where the service is mounted.
	path = "/load-balancer"

	// newestMinor is the newest version, 2.22, which added PROXYV2. Kubernetes uses tags, timeouts,
	// allowed_cidrs, flavors and HTTP monitors for UDP pools only if the list has their versions.
	newestMinor = 22

	// maxBodyBytes allows a fully populated load balancer with the most members.
	maxBodyBytes = 1 << 20
)

type server struct {
	backend rest.Backend
	meter   Meter
}

// Router serves everything below Path, where it must be mounted. meter may be nil.
func Router(backend rest.Backend, verifier rest.Verifier, meter Meter) http.Handler {
	s := &server{backend, meter}
	r := chi.NewRouter()
	notFound := func(w http.ResponseWriter, r *http.Request) {
		rest.OctaviaErrors.Fail(w, r, cluster.Errorf(cluster.NotFound, "The resource could not be found."))
	}
	r.NotFound(notFound)
	r.MethodNotAllowed(notFound)
	r.Get("/", versions)
	for _, version := range []string{"/v2", "/v2.0"} {
		r.Get(version, versions)
		r.Get(version+"/", versions)
		api := r.With(rest.Authenticate(backend, verifier, rest.OctaviaErrors), rest.WithBodyLimit(maxBodyBytes))
		for _, route := range s.routes() {
			api.Method(route.method, version+"/lbaas"+route.path, s.handle(route))
		}
		for _, route := range quotaRoutes() { // gophercloud omits "lbaas" in these
			api.Method(route.method, version+"/lbaas"+route.path, s.handle(route))
			api.Method(route.method, version+route.path, s.handle(route))
		}
	}
	return r
}

// route is one call of the API.
type route struct {
	method, path string
	status       int
	serve        func(*call) (object, error) // a nil object is an empty body
}

func (s *server) routes() []route {
	all := []route{
		{http.MethodGet, "/loadbalancers/{id}/status", http.StatusOK, showStatuses},
		{http.MethodGet, "/loadbalancers/{id}/statuses", http.StatusOK, showStatuses},
		{http.MethodGet, "/loadbalancers/{id}/stats", http.StatusOK, s.statistics(balancers)},
		{http.MethodPut, "/loadbalancers/{id}/failover", http.StatusAccepted, failOver},
		{http.MethodGet, "/listeners/{id}/stats", http.StatusOK, s.statistics(listeners)},
		{http.MethodPut, "/pools/{pool}/members", http.StatusAccepted, replaceMembers},
		{http.MethodGet, "/providers", http.StatusOK, listProviders},
	}
	for _, k := range []struct {
		*kind
		path           string
		create, update func(*call) (object, error)
	}{
		{balancers, "/loadbalancers", createBalancer, updateBalancer},
		{listeners, "/listeners", createListener, updateListener},
		{pools, "/pools", createPool, updatePool},
		{members, "/pools/{pool}/members", createMember, updateMember},
		{monitors, "/healthmonitors", createMonitor, updateMonitor},
		{policies, "/l7policies", createPolicy, updatePolicy},
		{rules, "/l7policies/{policy}/rules", createRule, updateRule},
	} {
		all = append(all,
			route{http.MethodGet, k.path, http.StatusOK, k.list},
			route{http.MethodPost, k.path, http.StatusCreated, k.create},
			route{http.MethodGet, k.path + "/{id}", http.StatusOK, k.show},
			route{http.MethodPut, k.path + "/{id}", http.StatusOK, k.update},
			route{http.MethodDelete, k.path + "/{id}", http.StatusNoContent, k.delete},
		)
	}
	for path, name := range map[string]string{
		"/availabilityzones": "availability_zones", "/availabilityzoneprofiles": "availability_zone_profiles",
	} {
		all = append(all,
			route{http.MethodGet, path, http.StatusOK, func(c *call) (object, error) { return c.list(name, nil) }},
			route{http.MethodPost, path, http.StatusCreated, func(*call) (object, error) { return nil, unsupported(name) }},
		)
	}
	return append(all, flavorRoutes()...)
}

// object is a JSON object in a response.
type object = map[string]any

// call is a request whose caller has the role that its method needs.
type call struct {
	*http.Request
	backend rest.Backend
	caller  *rest.Caller
	view    *cluster.View // the newest that the request has read

	certificates keymanager.KeyPairs
}

func (s *server) handle(route route) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{Request: r, backend: s.backend, caller: rest.CallerFrom(r.Context())}
		var body object
		err := c.begin()
		if err == nil {
			body, err = route.serve(c)
		}
		switch {
		case err != nil:
			rest.OctaviaErrors.Fail(w, r, err)
		case body == nil:
			w.WriteHeader(route.status)
		default:
			rest.Reply(w, route.status, body)
		}
	}
}

func (c *call) begin() (err error) {
	if c.caller.RequireReader() != nil || c.Method != http.MethodGet && c.caller.RequireMember() != nil {
		return errForbidden
	}
	c.view, err = rest.View(c.Request, c.backend)
	return err
}

func (c *call) param(name string) string { return rest.Param(c.Request, name) }

// flag reads a boolean from the query.
func (c *call) flag(name string) (bool, error) {
	text := c.URL.Query().Get(name)
	value, err := usertext.Bool(text)
	if err != nil && text != "" {
		return false, cluster.Errorf(cluster.Invalid, "%.64s is not a valid option for %s", text, name)
	}
	return value, nil
}

// change proposes the op that decide derives from c.view, and returns the ID that its result names.
// If another change came between, decide runs again. Afterwards c.view has the change.
func (c *call) change(decide func() (cluster.Op, error)) (id string, err error) {
	result, err := rest.Update(c.Request, c.backend, func(v *cluster.View) (cluster.Op, error) {
		c.view = v
		if rest.Repeats(c.Request, v) {
			// The state answers with the first result and ignores the op. decide might object to
			// what the first request did.
			return &cluster.ChangeLoadBalancer{}, nil
		}
		return decide()
	})
	if err != nil {
		return "", err
	}
	if len(result.IDs) > 0 {
		id = result.IDs[0]
	}
	c.view, err = rest.View(c.Request, c.backend)
	return id, err
}

var errForbidden = cluster.Errorf(cluster.Forbidden, "Policy does not allow this request to be performed.")

func invalid(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, "Validation failure: "+format, args...)
}

func unsupported(what string) error {
	return cluster.Errorf(cluster.Unsupported, "Provider '%s' does not support a requested option: %s", ownProvider, what)
}

// versions lists the versions with the newest last, where clients look for it.
func versions(w http.ResponseWriter, r *http.Request) {
	var list []object
	for minor := range newestMinor + 1 {
		list = append(list, object{
			"id": "v2." + strconv.Itoa(minor), "status": "SUPPORTED", "updated": "2020-03-15T00:00:00Z",
			"links": []rest.Link{{Rel: "self", Href: rest.BaseURL(r) + path + "/v2"}},
		})
	}
	list[newestMinor]["status"] = "CURRENT"
	rest.Reply(w, http.StatusOK, object{"versions": list})
}

var providers, ownProvider = osapi.BalancerProviders, osapi.BalancerProviders[0]

func listProviders(c *call) (object, error) {
	list := []object{{"name": ownProvider, "description": "Load balancing on a node, in its kernel or with HAProxy."}}
	for _, name := range providers[1:] {
		list = append(list, object{"name": name, "description": "Another name for the provider " + ownProvider + "."})
	}
	return c.list("providers", list)
}
