package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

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

// The other site's standby cannot be read, so its maximum age is unknown. The switch changes nothing.
func TestSiteSwitch_StopsWithoutTheOldStandby(t *testing.T) {
	s := &siteSwitch{cmd: &cobra.Command{}, here: failingAt(t, "/none"), there: failingAt(t, "/standbys")}
	s.cmd.SetContext(t.Context())
	if err := s.handOver(sharedTarget{}, sharedTarget{}); !client.HasStatus(err, http.StatusInternalServerError) {
		t.Errorf("the error is %v", err)
	}
}
