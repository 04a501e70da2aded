package clusterapi_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// After its plan was read, a purge finds another server, and later would bypass the recycle bin. It
// deletes nothing beyond the agreement.
func TestPurge_IsBoundToItsPlan(t *testing.T) {
	a, deletions := newAPI(t), 0
	a.reconfigure(func(c *clusterapi.Config) {
		c.Services = &clusterapi.Services{Public: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { deletions++ })}
	})
	agree := func() string {
		plan := read[struct{ Purge clusterapi.ProjectPurge }](a, "admin", "/projects/demo/purge").Purge
		body, _ := json.Marshal(map[string]any{"agreement": plan.Agreement})
		return string(body)
	}
	const purge = "POST /projects/demo/purge"
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	agreed := agree()
	a.instance("late", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.saysAs("admin", 409, purge, agreed, "the agreed list lacks the server web")

	settings := a.Local().Settings()
	settings.RecycleBin = cluster.Day
	a.Must(&cluster.PutSettings{Settings: settings})
	agreed = agree()
	a.saysAs("admin", 409, purge+"?force=true", agreed, "no longer go to the recycle bin")
	a.as("admin", 400, purge, "")
	if deletions != 0 {
		t.Fatalf("%d deletions were requested", deletions)
	}
	if a.as("admin", 200, purge, agreed); deletions != 2 {
		t.Errorf("%d deletions were requested for two servers", deletions)
	}
}
