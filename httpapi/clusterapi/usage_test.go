package clusterapi_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// echoUsage answers with a series that is named after what was asked.
type echoUsage struct{}

func (echoUsage) History(_ context.Context, _ cluster.NodeID, id cluster.InstanceID, span string) (clusterapi.Usage, error) {
	return clusterapi.Usage{Times: []int64{0}, Series: map[string][]*float64{string(id) + "/" + span: {nil}}}, nil
}

func (echoUsage) Details(context.Context, *cluster.Instance, string, time.Time, time.Time) (clusterapi.UsageDetails, error) {
	return clusterapi.UsageDetails{}, nil
}

func (echoUsage) Latest(context.Context) []clusterapi.NodeUsage { return nil }

// Everybody in a server's project sees its usage. The usage of nodes is for administrators.
func TestUsage_IsVisibleToTheProjectAndAdministrators(t *testing.T) {
	a := newAPI(t)
	config, router := a.config(), chi.NewRouter()
	config.Usage = echoUsage{}
	router.Mount("/cluster", rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler)}.Wrap(clusterapi.Router(config)))
	a.handler = router
	a.instance("i1", a.Node.ID, nil)
	a.instance("unplaced", "", nil)
	for _, c := range []struct {
		token, path string
		status      int
		body        string
	}{
		{"demo", "/instances/i1/usage", http.StatusOK, `"i1/hour":[null]`},
		{"viewer", "/instances/i1/usage?range=week", http.StatusOK, `"i1/week"`},
		{"admin", "/instances/i1/usage?range=day", http.StatusOK, `"i1/day"`},
		{"other", "/instances/i1/usage", http.StatusNotFound, "Instance i1 could not be found."},
		{"other", "/instances/unplaced/usage?range=year", http.StatusNotFound, "could not be found"},
		{"", "/instances/i1/usage", http.StatusUnauthorized, ""},
		{"demo", "/instances/i1/usage?range=decade", http.StatusBadRequest, "week, month or year"},
		{"demo", "/instances/i1/usage?range=year", http.StatusOK, `"i1/year"`},
		{"demo", "/instances/unplaced/usage", http.StatusConflict, "not on a host"},
		{"demo", "/nodes/node-1/usage", http.StatusForbidden, ""},
		{"demo", "/usage", http.StatusForbidden, ""},
		{"admin", "/nodes/node-1/usage", http.StatusOK, `"/hour"`},
		{"admin", "/nodes/nowhere/usage", http.StatusNotFound, "nowhere"},
		{"admin", "/usage", http.StatusOK, `"nodes":[]`},
	} {
		if status, _, body := a.ask("GET", c.path, c.token, ""); status != c.status || !strings.Contains(body, c.body) {
			t.Errorf("GET %s as %q: %d %s, want %d with %s", c.path, c.token, status, body, c.status, c.body)
		}
	}
}
