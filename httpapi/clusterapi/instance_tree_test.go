package clusterapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A tree lists only what the caller may see, and a large one only the groups that are asked for.
func TestServerTree_GroupsWhatTheCallerMaySee(t *testing.T) {
	a := newAPI(t)
	for _, name := range []string{"web-10", "Web-2", "db"} {
		a.running("demo", name)
	}
	a.running("other", "secret")
	for _, c := range []struct{ token, query, want string }{
		{"viewer", "", "demo 3: db Web-2 web-10;"},
		{"viewer", "limit=1", "demo 3: db;"},
		{"viewer", "q=secret", ""},
		{"admin", "all_projects=true", "demo 3: db Web-2 web-10;other 1: secret;"},
		{"admin", "all_projects=true&limit=2", "demo 3:;other 1:;"},
		{"admin", "all_projects=true&limit=2&open=" + string(a.Projs["demo"]), "demo 3: db Web-2;other 1:;"},
		{"admin", "all_projects=true&by=host&q=web", "node-1 2: Web-2 web-10;"},
	} {
		var got strings.Builder
		for _, g := range read[clusterapi.ServerTree](a, c.token, "/server-tree?"+c.query).Groups {
			fmt.Fprintf(&got, "%s %d:", g.Name, g.Total)
			for _, s := range g.Servers {
				got.WriteString(" " + s.Name)
			}
			got.WriteString(";")
		}
		if got.String() != c.want {
			t.Errorf("%s as %s gives %q, want %q", c.query, c.token, &got, c.want)
		}
	}
	for query, want := range map[string]int{
		"by=host": http.StatusForbidden, "all_projects=true": http.StatusForbidden, "by=colour": http.StatusBadRequest, "limit=-1": http.StatusBadRequest,
	} {
		if status, _, body := a.ask("GET", "/server-tree?"+query, "demo", ""); status != want {
			t.Errorf("%s: %d %s, want %d", query, status, body, want)
		}
	}
}
