package placementapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	// path is where the service is mounted.
	path = "/placement"

	newestMinor   = 39
	versionHeader = "OpenStack-API-Version"
)

type object = map[string]any

// call is one request.
type call struct {
	*http.Request
	view  *cluster.View
	minor int // of the microversion
}

// route is one call of the API, with the microversion that added it and its query parameters.
type route struct {
	path       string
	since      int
	parameters []string
	serve      func(*call) (object, error) // a nil object is 204
}

var routes = []route{
	{"/resource_providers", 0, []string{"name", "uuid", "member_of", "resources", "in_tree", "required"}, listProviders},
	{"/resource_providers/{uuid}", 0, nil, onProvider(func(c *call, p *provider) (object, error) { return c.render(p), nil })},
	{"/resource_providers/{uuid}/inventories", 0, nil, onProvider(showInventories)},
	{"/resource_providers/{uuid}/inventories/{class}", 0, nil, onProvider(showInventory)},
	{"/resource_providers/{uuid}/usages", 0, nil, onProvider(showProviderUsages)},
	{"/resource_providers/{uuid}/allocations", 0, nil, onProvider(showProviderAllocations)},
	{"/resource_providers/{uuid}/aggregates", 1, nil, onProvider(showAggregates)},
	{"/resource_providers/{uuid}/traits", 6, nil, onProvider(showProviderTraits)},
	{"/allocations/{uuid}", 0, nil, showAllocations},
	{"/usages", 9, []string{"project_id", "user_id", "consumer_type"}, showUsages},
	{"/resource_classes", 2, nil, listClasses},
	{"/resource_classes/{class}", 2, nil, showClass},
	{"/traits", 6, []string{"name", "associated"}, listTraits},
	{"/traits/{trait}", 6, nil, showTrait},
}

// Router serves everything below Path, where it must be mounted.
func Router(backend rest.Backend, verifier rest.Verifier) http.Handler {
	r := chi.NewRouter()
	r.NotFound(func(w http.ResponseWriter, r *http.Request) { rest.PlacementErrors.Fail(w, r, errNoRoute) })
	r.MethodNotAllowed(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Allow", http.MethodGet)
		rest.PlacementErrors.Fail(w, r, &rest.HTTPError{Status: http.StatusMethodNotAllowed, Code: cluster.Invalid, Message: "This Placement API is read-only."})
	})
	r.Get("/", func(w http.ResponseWriter, r *http.Request) {
		rest.Reply(w, http.StatusOK, object{"versions": []object{{
			"id": "v1.0", "min_version": "1.0", "max_version": fmt.Sprint("1.", newestMinor), "status": "CURRENT",
			"links": []object{{"rel": "self", "href": ""}},
		}}})
	})
	api := r.With(rest.Authenticate(backend, verifier, rest.PlacementErrors))
	for _, route := range routes {
		api.Get(route.path, func(w http.ResponseWriter, r *http.Request) {
			switch body, err := route.answer(w, r, backend); {
			case err != nil:
				rest.PlacementErrors.Fail(w, r, err)
			case body == nil:
				w.WriteHeader(http.StatusNoContent)
			default:
				rest.Reply(w, http.StatusOK, body)
			}
		})
	}
	return r
}

var errNoRoute = cluster.Errorf(cluster.NotFound, "The resource could not be found.")

func (route *route) answer(w http.ResponseWriter, r *http.Request, backend rest.Backend) (_ object, err error) {
	c := &call{Request: r}
	if c.minor, err = microversion(r); err != nil {
		return nil, err
	}
	w.Header().Set(versionHeader, fmt.Sprint("placement 1.", c.minor))
	w.Header().Add("Vary", versionHeader)
	if err := rest.CallerFrom(r.Context()).RequireAdmin(); err != nil {
		return nil, err
	}
	if c.minor < route.since {
		return nil, errNoRoute
	}
	for name := range r.URL.Query() {
		if !slices.Contains(route.parameters, name) {
			return nil, bad("Invalid query string parameters: %.64q is not expected.", name)
		}
	}
	if c.view, err = rest.View(r, backend); err != nil {
		return nil, err
	}
	return route.serve(c)
}

// microversion returns the minor version that a request asks for. The header may name several services.
func microversion(r *http.Request) (minor int, _ error) {
	for part := range strings.SplitSeq(strings.ToLower(strings.Join(r.Header.Values(versionHeader), ",")), ",") {
		words := strings.Fields(part)
		if len(words) != 2 || words[0] != "placement" {
			continue
		}
		if words[1] == "latest" {
			return newestMinor, nil
		}
		var major int
		if _, err := fmt.Sscanf(words[1], "%d.%d", &major, &minor); err != nil || words[1] != fmt.Sprint(major, ".", minor) {
			return 0, bad("Invalid version string: %.40q.", words[1])
		}
		if major != 1 || minor < 0 || minor > newestMinor {
			return 0, &rest.HTTPError{Status: http.StatusNotAcceptable, Code: cluster.Invalid,
				Message: fmt.Sprintf("Unacceptable version header: %.40s. This API has the versions 1.0 to 1.%d.", words[1], newestMinor)}
		}
	}
	return minor, nil
}

func bad(format string, args ...any) error { return cluster.Errorf(cluster.Invalid, format, args...) }
