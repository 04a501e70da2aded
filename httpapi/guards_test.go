package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/httpapi/guards"
	"github.com/kilonova/kilonova/httpapi/placementapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/admission"
)

// Every route of every service has a declaration that its requests find, and none is left over.
func TestGuards_EveryRouteDeclaresThem(t *testing.T) {
	a := newAudited(t)
	a.routers["/placement"] = placementapi.Router(a.Cloud, a.Cloud)
	declared, served, parameter := guards.Declared(), map[string]bool{}, regexp.MustCompile(`\{[^}]+\}`)
	for mount, router := range a.routers {
		err := chi.Walk(router.(chi.Routes), func(method, route string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
			if method == http.MethodConnect { // Such a request has no path.
				return nil
			}
			route = mount + strings.ReplaceAll(route, "/*/", "/")
			example := parameter.ReplaceAllString(route, rest.NewUUID())
			as, pattern := guards.Normalize(mount[1:], method, route)
			if slices.Contains(declared, as+" "+pattern) {
				served[as+" "+pattern] = true
				if _, ok := guards.Find(mount[1:], httptest.NewRequest(method, example, nil)); !ok {
					t.Errorf("%s %s does not find its declaration", method, example)
				}
				return nil
			}
			// Some routers register the methods and paths that they refuse.
			if mount == "/image" || mount == "/identity" {
				if status, _ := a.send("admin", method, example, "[", ""); status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented {
					return nil
				}
			}
			t.Errorf("%s %s declares no guards: add it to guards/routes.txt", as, pattern)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, route := range declared {
		if !served[route] {
			t.Errorf("guards/routes.txt declares %s, which no router serves", route)
		}
	}
}

// The routes of /cluster are not in routes.txt. Their declarations give their class and lock.
func TestGuards_OfTheClusterAPIAreHandedIn(t *testing.T) {
	got, _ := guards.Find("cluster", httptest.NewRequest(http.MethodPost, "/cluster/v1/instances/web/exec", nil))
	want := guards.Route{Class: admission.Slow, Server: "web", Pattern: "POST /cluster/instances/{instance}/exec"}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
