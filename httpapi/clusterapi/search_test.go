package clusterapi_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// running creates a running server of a project on the first node. Its ID is "id-" and its name.
func (a *api) running(project, name string, ports ...cluster.NewPort) cluster.InstanceID {
	a.t.Helper()
	id := cluster.InstanceID("id-" + strings.ToLower(name))
	a.Must(&cluster.CreateInstances{
		Request: "req-" + name, Project: a.Projs[project], User: a.Users[project],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 2, MemoryMiB: 512, DiskGiB: 3}},
		Items: []cluster.NewInstance{{ID: id, Name: name, Hostname: "web", Node: a.Node.ID, Ports: ports}},
	})
	a.report(id, cluster.PowerRunning)
	return id
}

func (a *api) report(id cluster.InstanceID, power cluster.PowerState) {
	in, _ := a.Local().Instance(id)
	a.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: power}}})
}

// reconfigure serves the API with a changed configuration.
func (a *api) reconfigure(change func(*clusterapi.Config)) {
	config, r := a.config(), chi.NewRouter()
	change(&config)
	r.Mount("/cluster", rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler)}.Wrap(clusterapi.Router(config)))
	a.handler = r
}

// read decodes the reply to a GET that must succeed.
func read[T any](a *api, token, path string) (reply T) {
	a.t.Helper()
	status, _, text := a.ask("GET", path, token, "")
	if err := json.Unmarshal([]byte(text), &reply); err != nil || status != http.StatusOK {
		a.t.Fatalf("GET %s as %s: %d %s", path, token, status, text)
	}
	return reply
}

// listedNames returns the names of a reply's results or instances, in their order.
func (a *api) listedNames(token, path string) string {
	a.t.Helper()
	reply := read[struct{ Results, Instances []clusterapi.Ref }](a, token, path)
	var names []string
	for _, r := range append(reply.Results, reply.Instances...) {
		names = append(names, r.Name)
	}
	return strings.Join(names, " ")
}

// Two projects have servers with similar names. A member finds only its own, by any route.
func TestSearch_RanksWhatTheCallerMaySee(t *testing.T) {
	a := newAPI(t)
	for _, name := range []string{"web-10", "my-web", "web-2", "Web"} {
		a.running("demo", name)
	}
	a.running("other", "web-3")
	for _, c := range []struct{ token, path, want string }{
		{"viewer", "/search?q=+WEB", "Web web-2 web-10 my-web"},
		{"other", "/search?q=web", "web-3"},
		{"admin", "/search?q=web&limit=3", "Web web-2 web-3"},
		{"admin", "/search?q=web&limit=0", ""},
		{"demo", "/search?q=id-my", "my-web"},
		{"demo", "/search?q=id", ""},
		{"demo", "/search?q=id-web-3", ""},
		{"admin", "/search?q=127.0.0.", "node-1"},
		{"demo", "/search?q=127.0.0.", ""},
		{"admin", "/search?q=other", "other other"},
		{"demo", "/search?q=other", ""},
		{"demo", "/names?ids=id-web-3,id-web-2,none," + string(a.Node.ID), "web-2"},
		{"admin", "/names?ids=id-web-3," + string(a.Node.ID), "web-3 node-1"},
	} {
		if got := a.listedNames(c.token, c.path); got != c.want {
			t.Errorf("GET %s as %s found %q, want %q", c.path, c.token, got, c.want)
		}
	}
	a.refused(http.StatusBadRequest, "badRequest", "parameter q", "GET", "/search?q=+", "")
	a.refused(http.StatusBadRequest, "badRequest", "from 0 to 100", "GET", "/search?q=a&limit=-1", "")
}

// cpuShares are the samples of the guests that have one.
type cpuShares map[cluster.InstanceID]float64

func (c cpuShares) Loads(context.Context) func(*cluster.Instance) clusterapi.Load {
	return func(in *cluster.Instance) clusterapi.Load {
		if share, ok := c[in.ID]; ok {
			return clusterapi.Load{CPU: &share, Disk: new(1 - share), IOPS: &share, Latency: new(1 - share), Network: &share}
		}
		return clusterapi.Load{}
	}
}

// One server has no sample, and another has stopped since its last one. Both come last in either direction.
func TestInstances_AreFilteredSortedAndPaged(t *testing.T) {
	a := newAPI(t)
	shares := cpuShares{a.running("demo", "web-10"): 0.9, a.running("demo", "web-2"): 0, a.running("other", "db"): 0.5}
	a.running("demo", "new")
	stopped := a.running("demo", "off")
	shares[stopped] = 1
	a.report(stopped, cluster.PowerShutdown)
	a.reconfigure(func(c *clusterapi.Config) { c.Loads = shares })
	for _, c := range []struct{ token, query, want string }{
		{"viewer", "", "new off web-2 web-10"},
		{"demo", "sort=cpu", "web-2 web-10 new off"},
		{"admin", "all_projects=true&sort=cpu&descending=true", "web-10 db web-2 new off"},
		{"admin", "all_projects=true&sort=cpu&descending=true&offset=1&limit=2", "db web-2"},
		{"demo", "sort=disk&descending=true", "web-2 web-10 new off"},
		{"demo", "sort=iops&descending=true", "web-10 web-2 new off"},
		{"demo", "sort=latency", "web-10 web-2 new off"},
		{"demo", "sort=network", "web-2 web-10 new off"},
		{"admin", "all_projects=true&host=elsewhere", ""},
		{"admin", "", ""},
		{"demo", "offset=9", ""},
		{"demo", "status=shutoff", "off"},
		{"demo", "q=WEB&protected=false", "web-2 web-10"},
		{"demo", "protected=true", ""},
	} {
		if got := a.listedNames(c.token, "/instances?"+c.query); got != c.want {
			t.Errorf("%q as %s lists %q, want %q", c.query, c.token, got, c.want)
		}
	}
	if page := read[clusterapi.Instances](a, "demo", "/instances?limit=1"); page.Total != 4 || page.Instances[0].Host != "" {
		t.Errorf("a member gets %+v, want a total of 4 and no host", page)
	}
	for _, query := range []string{"all_projects=true", "host=node-1"} {
		if status, _, _ := a.ask("GET", "/instances?"+query, "demo", ""); status != http.StatusForbidden {
			t.Errorf("a member gets %d for %s", status, query)
		}
	}
	a.refused(http.StatusBadRequest, "badRequest", "cpu_wait, created", "GET", "/instances?sort=size", "")
}

// A server is named after another's ID. That ID finds only its own server, and only in a project that is listed.
func TestInstances_AWholeIDFindsOnlyItsServer(t *testing.T) {
	a := newAPI(t)
	id := string(a.running("demo", "app"))
	a.running("demo", id)
	for _, c := range []struct {
		token, query string
		want         int
	}{{"demo", "", 1}, {"other", "", 0}, {"admin", "", 0}, {"admin", "&all_projects=true", 1}, {"demo", "&tag=none", 0}} {
		got := read[clusterapi.Instances](a, c.token, "/instances?q="+id+c.query).Instances
		if len(got) != c.want || len(got) == 1 && got[0].ID != id {
			t.Errorf("%s with %q finds %+v, want %d servers with that ID", c.token, c.query, got, c.want)
		}
	}
}
