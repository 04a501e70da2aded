package identity_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/identity"
)

// urls returns the URLs in a token's catalog, by service type.
func (a *api) urls(token string) map[string][]string {
	a.t.Helper()
	all := map[string][]string{}
	for _, entry := range at(a.t, a.want(http.StatusOK, "GET", "/v3/auth/tokens", token, "", "X-Subject-Token", token), "token/catalog").([]any) {
		kind := at(a.t, entry, "type").(string)
		all[kind] = []string{}
		for _, e := range at(a.t, entry, "endpoints").([]any) {
			all[kind] = append(all[kind], at(a.t, e, "url").(string))
		}
	}
	return all
}

// serviceToken returns a token of a user who has the role service and no other.
func (a *api) serviceToken() string {
	a.t.Helper()
	a.grant("PUT", "projects/"+string(a.Projs["other"])+"/users/"+string(a.Users["viewer"])+"/roles/"+a.make("role", `"name":"service"`))
	return a.login("viewer", projectScope("other"))
}

// An administrator registers Swift. Each token's catalog has its URL with the token's own values.
func TestCatalog_RegisteredEndpointsAppearInTokens(t *testing.T) {
	a := newAPI(t)
	admin, demo := a.admin(), a.demo()
	swift := a.make("service", `"type":"object-store","name":"swift"`)
	endpoint := a.make("endpoint", `"service_id":"`+swift+`","interface":"public","region":"Zürich 1","url":"https://s/AUTH_$(tenant_id)s/%(user_id)s/a%20b"`)
	want := fmt.Sprintf("https://s/AUTH_%s/%s/a%%20b", a.Projs["demo"], a.Users["demo"])
	if got := a.urls(demo); !slices.Equal(got["object-store"], []string{want}) || got["compute"][0] != "http://node-1:8774/compute/v2.1" {
		t.Errorf("the catalog is %v", got)
	}
	if got := a.urls(a.login("admin", systemScope))["object-store"]; len(got) != 0 {
		t.Errorf("a token without a project has %v", got)
	}
	a.want(http.StatusOK, "PATCH", "/v3/endpoints/"+endpoint, admin, `{"endpoint":{"enabled":false}}`)
	if got := a.urls(demo)["object-store"]; len(got) != 0 {
		t.Errorf("a disabled endpoint is listed: %v", got)
	}
	a.want(http.StatusOK, "PATCH", "/v3/services/"+swift, admin, `{"service":{"enabled":false}}`)
	if _, listed := a.urls(demo)["object-store"]; listed {
		t.Error("a disabled service is listed")
	}
	const region = "/v3/regions/Z%C3%BCrich%201"
	a.refused(http.StatusForbidden, "endpoints", "DELETE", region, admin, "")
	a.want(http.StatusForbidden, "DELETE", "/v3/services/"+swift, demo, "")
	a.want(http.StatusNoContent, "DELETE", "/v3/services/"+swift, admin, "")
	a.want(http.StatusNotFound, "GET", "/v3/endpoints/"+endpoint, admin, "")
	a.want(http.StatusNoContent, "DELETE", region, admin, "")
}

// Nothing that would be wrong in a catalog is stored, and the built-in entries stay as they are.
func TestCatalog_BadEntriesAreRefused(t *testing.T) {
	a := newAPI(t)
	admin := a.admin()
	nova := at(t, a.list("/v3/services?type=compute", "services", admin)[0], "id").(string)
	for fields, words := range map[string]string{
		`"url":""`: "url", `"url":"swift/v1"`: "url", `"url":"http://s/$(admin_token)s"`: "admin_token", `"url":"http://s/$(project_id)"`: "url",
		`"url":"http://s/100%"`: "url", `"interface":"outer"`: "interface", `"region_id":"none"`: "region_id", `"region":""`: "region_id",
		`"service_id":"none"`: "service_id", `"enabled":"True"`: "enabled",
	} {
		a.refused(http.StatusBadRequest, words, "POST", "/v3/endpoints", admin,
			`{"endpoint":{"service_id":"`+nova+`","interface":"public","url":"http://s",`+fields+`}}`)
	}
	a.make("endpoint", `"service_id":"`+nova+`","interface":"public","url":"http://two","region":"RegionTwo"`)
	builtIn := at(t, a.list("/v3/endpoints?region_id=RegionOne", "endpoints", admin)[0], "id").(string)
	a.refused(http.StatusForbidden, "built in", "PATCH", "/v3/endpoints/"+builtIn, admin, `{"endpoint":{"url":"http://s"}}`)
	a.refused(http.StatusForbidden, "built in", "DELETE", "/v3/services/"+nova, admin, "")
	a.want(http.StatusConflict, "PUT", "/v3/regions/RegionOne", admin, `{"region":{}}`)
	a.want(http.StatusCreated, "PUT", "/v3/regions/top", admin, `{"region":{}}`)
	a.want(http.StatusOK, "PATCH", "/v3/regions/RegionOne", admin, `{"region":{"parent_region_id":"top"}}`)
	a.refused(http.StatusBadRequest, "circular", "PATCH", "/v3/regions/top", admin, `{"region":{"parent_region_id":"RegionOne"}}`)
	a.want(http.StatusForbidden, "DELETE", "/v3/regions/top", admin, "")
}

// A project with endpoint filters sees only what they select. Other projects see everything.
func TestEndpointFilters_NarrowOneProjectsCatalog(t *testing.T) {
	a := newAPI(t)
	admin, demo, project := a.admin(), a.demo(), string(a.Projs["demo"])
	dns := a.make("endpoint", `"service_id":"`+a.make("service", `"type":"dns"`)+`","interface":"public","url":"http://dns"`)
	group := "OS-EP-FILTER/endpoint_groups/" + at(t, a.want(http.StatusCreated, "POST", "/v3/OS-EP-FILTER/endpoint_groups", admin,
		`{"endpoint_group":{"name":"inside","filters":{"interface":"internal"}}}`), "endpoint_group/id").(string)
	a.grant("PUT", "OS-EP-FILTER/projects/"+project+"/endpoints/"+dns)
	a.grant("HEAD", "OS-EP-FILTER/projects/"+project+"/endpoints/"+dns)
	if got := fmt.Sprint(a.urls(demo)); got != "map[dns:[http://dns]]" {
		t.Errorf("the catalog is %s", got)
	}
	a.grant("PUT", group+"/projects/"+project)
	if got, all := a.urls(demo), a.urls(admin); len(got) != 10 || len(got["compute"]) != 1 || len(all["compute"]) != 3 {
		t.Errorf("the catalogs are %v and %v", got, all)
	}
	for path, want := range map[string]int{
		group + "/endpoints": 9, group + "/projects": 1, "OS-EP-FILTER/endpoints/" + dns + "/projects": 1,
		"OS-EP-FILTER/projects/" + project + "/endpoints": 10, "OS-EP-FILTER/projects/" + project + "/endpoint_groups": 1,
	} {
		if got := a.list("/v3/"+path, path[strings.LastIndex(path, "/")+1:], admin); len(got) != want {
			t.Errorf("%s has %d items, want %d", path, len(got), want)
		}
	}
	a.want(http.StatusForbidden, "DELETE", "/v3/"+group+"/projects/"+project, demo, "")
	a.grant("DELETE", group)
	a.grant("DELETE", "OS-EP-FILTER/projects/"+project+"/endpoints/"+dns)
	if got := a.urls(demo); len(got["compute"]) != 3 {
		t.Errorf("without filters the catalog is %v", got)
	}
}

// A service validates users' tokens as keystonemiddleware does, and can do nothing else with them.
// It may ask for an expired token, but never gets one that was revoked.
func TestValidate_ServicesCheckOtherUsersTokens(t *testing.T) {
	a := newAPI(t)
	service, good, revoked := a.serviceToken(), a.demo(), a.demo()
	a.want(http.StatusOK, "GET", "/v3/auth/tokens", service, "", "X-Subject-Token", good)
	a.want(http.StatusForbidden, "DELETE", "/v3/auth/tokens", service, "", "X-Subject-Token", good)
	a.want(http.StatusNoContent, "DELETE", "/v3/auth/tokens", revoked, "", "X-Subject-Token", revoked)
	after := func(d time.Duration) {
		at := cluster.At(time.Now().Add(d)) // a revocation also removes those that have expired
		if _, err := a.Propose(t.Context(), cluster.Command{Time: at, Op: &cluster.RevokeToken{Revocation: cluster.Revocation{Token: "x"}}}); err != nil {
			t.Fatal(err)
		}
		service = a.login("viewer", projectScope("other"))
	}
	after(2 * time.Hour)
	a.want(http.StatusNotFound, "GET", "/v3/auth/tokens", service, "", "X-Subject-Token", good)
	a.want(http.StatusOK, "GET", "/v3/auth/tokens?allow_expired=1", service, "", "X-Subject-Token", good)
	a.want(http.StatusNotFound, "GET", "/v3/auth/tokens?allow_expired=1", service, "", "X-Subject-Token", revoked)
	after(50 * time.Hour)
	a.want(http.StatusNotFound, "GET", "/v3/auth/tokens?allow_expired=1", service, "", "X-Subject-Token", good)
}

// The JSON Home document lists exactly the routes that are served.
func TestJSONHome_MatchesTheRoutes(t *testing.T) {
	a := newAPI(t)
	variable := regexp.MustCompile(`\{\w+\}`)
	announced := map[string]bool{"/": true, "/v3/": true, "/v3/projects/x/tags": true} // Keystone has no relations for these
	for _, resource := range at(t, a.want(http.StatusOK, "GET", "/", "", "", "Accept", "application/json-home"), "resources").(map[string]any) {
		path, ok := at(t, resource, "href").(string)
		if !ok {
			path = at(t, resource, "href-template").(string)
		}
		announced[variable.ReplaceAllString(path, "x")] = true
	}
	served := map[string]bool{}
	routes := identity.Router(identity.Config{Backend: a.Cloud, Tokens: a.tokens}).(chi.Routes)
	err := chi.Walk(routes, func(_, route string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		if path := variable.ReplaceAllString(route, "x"); a.call("GET", path, "", "").StatusCode != http.StatusNotImplemented {
			if served[path] = true; !announced[path] {
				t.Errorf("%s is served and not announced", route)
			}
		}
		return nil
	})
	if err != nil || len(served) != len(announced) {
		t.Errorf("%d paths are served and %d are announced: %v", len(served), len(announced), err)
	}
	a.refused(http.StatusNotImplemented, "configuration", "PUT", "/v3/domains/default/config", a.admin(), `{}`)
}

// A cloud that has registered another load balancer service continues to use it.
func TestCatalog_PrefersARegisteredLoadBalancerService(t *testing.T) {
	a := newAPI(t)
	if got := a.urls(a.demo())["load-balancer"]; len(got) != 3 || got[0] != "http://node-1:8774/load-balancer" {
		t.Errorf("the built-in endpoints are %v", got)
	}
	a.make("endpoint", `"service_id":"`+a.make("service", `"type":"load-balancer"`)+`","interface":"public","url":"http://octavia"`)
	if got := a.list("/v3/services?type=load-balancer", "services", a.admin()); len(got) != 1 {
		t.Errorf("the services are %v", got)
	}
	if got := fmt.Sprint(a.urls(a.demo())["load-balancer"]); got != "[http://octavia]" {
		t.Errorf("the endpoints are %s", got)
	}
}
