package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/client"
)

func TestServerAction_FailsForARebuildThatALaterActionHasSuperseded(t *testing.T) {
	const id = "11111111-2222-4333-8444-555555555555"
	answers := map[string]string{
		id:      `{"server": {"id": "` + id + `", "name": "web", "status": "ACTIVE"}}`,
		"req-2": `{"instanceAction": {"events": [{"details": "superseded by evacuate"}]}}`,
		"os-instance-actions": `{"instanceActions": [
			{"action": "evacuate", "request_id": "req-3", "start_time": "2027-01-05T10:02:00.000000"},
			{"action": "rebuild", "request_id": "req-2", "start_time": "2027-01-05T10:01:00.000000", "message": "Error"},
			{"action": "rebuild", "request_id": "req-1", "start_time": "2027-01-05T10:00:00.000000"}]}`,
	}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, answers[path.Base(r.URL.Path)])
	}))
	defer api.Close()
	provider := &gophercloud.ProviderClient{EndpointLocator: func(gophercloud.EndpointOpts) (string, error) { return api.URL + "/", nil }}
	c := &cloud{out: printer{to: io.Discard}, Cloud: &client.Cloud{Provider: provider, Notes: io.Discard}}
	wait := func(what string) error {
		accepted := func(context.Context, *gophercloud.ServiceClient, string) error { return nil }
		return c.serverActionOn(t.Context(), id, what, "ACTIVE", waitFlags{wait: true, limit: time.Minute}, accepted)
	}

	const want = "the rebuild of server web failed: superseded by evacuate"
	if err := wait("rebuild"); err == nil || err.Error() != want {
		t.Errorf("got %v, want %q", err, want)
	}
	if err := wait("evacuate"); err != nil {
		t.Errorf("the last action has succeeded, but got %v", err)
	}
}
