package clusterapi_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A member learns that custom sizes are off and that no host has a shared directory, until both change.
func TestServerOptions_FollowTheSettingsAndTheHosts(t *testing.T) {
	a := newAPI(t)
	want := func(token string, customSizes bool, unreachable int) {
		t.Helper()
		var got clusterapi.ServerOptions
		status, _, body := a.ask(http.MethodGet, "/server-options", token, "")
		err := json.Unmarshal([]byte(body), &got)
		if err != nil || status != http.StatusOK || got.CustomSizes != customSizes || len(got.UnreachableVolumeTypes) != unreachable {
			t.Errorf("%s gets %d %s", token, status, body)
		}
	}
	want("demo", false, 3) // The built-in shared types: plain, encrypted and multiattach.
	want("admin", true, 3)

	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"custom_sizes":true}}`, nil)
	n, _ := a.Local().Node(a.Node.ID)
	sharing := n.Clone()
	sharing.Host.Traits = append(sharing.Host.Traits, cluster.TraitSharedVolumes)
	a.Must(&cluster.UpdateNode{Node: *sharing})
	want("demo", true, 0)
}
