package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
)

func TestActionFailure_FindsARebuildThatALaterActionHasSuperseded(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasSuffix(r.URL.Path, "/req-2") {
			fmt.Fprint(w, `{"instanceAction": {"events": [{"details": "superseded by evacuate"}]}}`)
			return
		}
		fmt.Fprint(w, `{"instanceActions": [
			{"action": "evacuate", "request_id": "req-3", "start_time": "2027-01-05T10:02:00.000000"},
			{"action": "rebuild", "request_id": "req-2", "start_time": "2027-01-05T10:01:00.000000", "message": "Error"},
			{"action": "rebuild", "request_id": "req-1", "start_time": "2027-01-05T10:00:00.000000"}]}`)
	}))
	defer api.Close()
	compute := &gophercloud.ServiceClient{ProviderClient: &gophercloud.ProviderClient{}, Endpoint: api.URL + "/"}
	server := servers.Server{ID: "a", Name: "web"}

	const want = "the rebuild of server web failed: superseded by evacuate"
	if err := actionFailure(t.Context(), compute, server, "rebuild"); err == nil || err.Error() != want {
		t.Errorf("got %v, want %q", err, want)
	}
	if err := actionFailure(t.Context(), compute, server, ""); err != nil {
		t.Errorf("the last action has succeeded, but got %v", err)
	}
}
