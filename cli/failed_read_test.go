package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
)

// failingAt returns a client of a cluster that fails to read the paths with a prefix, and has nothing else.
func failingAt(t *testing.T, prefix string) *clusterClient {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, prefix) {
			w.WriteHeader(http.StatusInternalServerError)
		} else if r.Method != http.MethodGet {
			t.Errorf("the cluster got %s %s", r.Method, r.URL)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	t.Cleanup(server.Close)
	return &clusterClient{Conn: &client.Conn{Base: server.URL, HTTP: server.Client()}}
}

// The pools cannot be read, so the check cannot say that their servers would fail over.
func TestPrintNodeProblems_FailsWithoutThePools(t *testing.T) {
	if err := failingAt(t, "/storage-pools").printNodeProblems(t.Context(), io.Discard); !client.HasStatus(err, http.StatusInternalServerError) {
		t.Errorf("the error is %v", err)
	}
}

// A server's project name cannot be read, and a member sees no hosts. Neither matches "!=".
func TestSelection_MatchesNoUnknownValue(t *testing.T) {
	project := ""
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Query().Has("ids") {
			w.WriteHeader(http.StatusInternalServerError)
		}
		_, _ = io.WriteString(w, `{"images":[],"servers":[{"id":"s1","name":"web","tenant_id":"`+project+`"}]}`)
	}))
	defer api.Close()
	for _, step := range []struct{ project, filter, want string }{
		{"0123456789abcdef0123456789abcdef", "project!=prod", "read the names"}, {"", "host!=n1", "no column"},
	} {
		project = step.project
		provider := &gophercloud.ProviderClient{
			EndpointLocator: func(gophercloud.EndpointOpts) (string, error) { return api.URL + "/", nil },
		}
		c := &cloud{out: printer{to: io.Discard}, Cloud: &client.Cloud{Provider: provider, Notes: io.Discard}}
		cmd := selection{}.addTo(&cobra.Command{})
		cmd.SetContext(t.Context())
		if err := cmd.Flags().Set("filter", step.filter); err != nil {
			t.Fatal(err)
		}
		if rows, err := c.matchingServers(cmd); err == nil || !strings.Contains(err.Error(), step.want) {
			t.Errorf("%s selects %d servers: %v", step.filter, len(rows), err)
		}
	}
}

// The other site's standby cannot be read, so its maximum age is unknown. The switch changes nothing.
func TestSiteSwitch_StopsWithoutTheOldStandby(t *testing.T) {
	s := &siteSwitch{cmd: &cobra.Command{}, here: failingAt(t, "/none"), there: failingAt(t, "/standbys")}
	s.cmd.SetContext(t.Context())
	if err := s.handOver(sharedTarget{}, sharedTarget{}); !client.HasStatus(err, http.StatusInternalServerError) {
		t.Errorf("the error is %v", err)
	}
}
