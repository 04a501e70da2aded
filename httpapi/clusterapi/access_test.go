package clusterapi_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

const accessFile = "testdata/access.txt"

const accessHeading = `# The status that each kind of caller gets from each route. The body is malformed, and the path names
# an existing server, node or project, or else a missing object. So 400 and 404 mean that the caller
# was let in. To update this file, run: go test ./httpapi/clusterapi -run Access_ -update
#
# none  no token                                trust  an administrator's trust
# bare  a token without a project or a role     admin  an administrator
# grant a user with only a granted server       sock   the local socket
# read  a reader                                admin! an administrator, when read barriers fail
# memb  a member                                sock!  the local socket, when read barriers fail
#
`

// accessCaller is a column of accessFile.
type accessCaller struct {
	name, token      string
	socket, noQuorum bool
	handler          http.Handler
}

func accessCallers() []*accessCaller {
	return []*accessCaller{
		{name: "none"},
		{name: "bare", token: "bare"},
		{name: "grant", token: "other@demo"},
		{name: "read", token: "viewer"},
		{name: "memb", token: "demo"},
		{name: "trust", token: "trust"},
		{name: "admin", token: "admin"},
		{name: "sock", socket: true},
		{name: "admin!", token: "admin", noQuorum: true},
		{name: "sock!", socket: true, noQuorum: true},
	}
}

// accessCloud is a cloud with two more tokens, whose read barriers may fail.
type accessCloud struct {
	*resttest.Cloud
	noQuorum bool
}

func (c accessCloud) Read(ctx context.Context) (*cluster.View, error) {
	if c.noQuorum {
		return nil, cluster.Errorf(cluster.Unavailable, "no quorum")
	}
	return c.Cloud.Read(ctx)
}

func (c accessCloud) Verify(view *cluster.View, token string, now time.Time) (*rest.Caller, error) {
	if token != "bare" && token != "trust" {
		return c.Cloud.Verify(view, token, now)
	}
	caller, err := c.Cloud.Verify(view, "admin", now)
	if token == "bare" {
		caller.Project, caller.Roles = nil, nil
	} else {
		caller.Trust = "trust"
	}
	return caller, err
}

// newHandler serves a new cluster with one server.
func (c *accessCaller) newHandler(t *testing.T) http.Handler {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.Must(&cluster.PutServerGrant{Grant: cluster.ServerGrant{Server: webID, User: a.Users["other"]}})
	cloud, config := accessCloud{a.Cloud, c.noQuorum}, a.config()
	config.Backend, config.Verifier, config.Log = cloud, cloud, slog.New(slog.DiscardHandler)
	config.Usage, config.Recoverer, config.Stopper = echoUsage{}, recoverer{}, idleHost{}
	if c.socket {
		return clusterapi.LocalRouter(config)
	}
	return httpapi.New(httpapi.Config{Cluster: clusterapi.Router(config), Log: config.Log})
}

// send makes one request to a cluster that no earlier request has changed.
func (c *accessCaller) send(t *testing.T, method, pattern, body string) *httptest.ResponseRecorder {
	if c.handler == nil {
		c.handler = c.newHandler(t)
	}
	path := strings.NewReplacer("{instance}", webID, "{node}", "node-1", "{project}", "demo").Replace(pattern)
	path = clusterapi.Path + pathParameter.ReplaceAllString(path, "missing")
	req, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	req.Header.Set(rest.TokenHeader, c.token)
	req.Header.Set("Range", "bytes=0-0") // The program is large.
	c.handler.ServeHTTP(w, req)
	if method != http.MethodGet && w.Code < http.StatusBadRequest {
		c.handler = nil
	}
	return w
}

// Each kind of caller asks each route, and two that do not exist. A change of who is let in, or of
// which routes need a quorum, shows as a change of the golden file.
func TestAccess_OfEveryRouteIsAsRecorded(t *testing.T) {
	routes := [][2]string{{http.MethodGet, "/missing"}, {http.MethodDelete, "/ca"}}
	paths := description().Paths.Map()
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		for _, method := range slices.Sorted(maps.Keys(paths[path].Operations())) {
			routes = append(routes, [2]string{method, path})
		}
	}
	got, callers := accessHeading, accessCallers()
	for _, c := range callers {
		got += fmt.Sprintf("%-7s", c.name)
	}
	got += "route\n"
	for _, route := range routes {
		for _, c := range callers {
			got += fmt.Sprintf("%-7d", c.send(t, route[0], route[1], "[[[").Code)
		}
		got += route[0] + " " + route[1] + "\n"
	}
	if *update {
		if err := os.WriteFile(accessFile, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(accessFile)
	if err != nil || got != string(want) {
		t.Errorf("%s is out of date (read error: %v). Its heading says how to update it.", accessFile, err)
	}
	for line := range strings.Lines(got) {
		if !strings.Contains(string(want), line) {
			t.Log("now: ", line)
		}
	}
}
