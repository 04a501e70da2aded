package clusterapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// A member who uses a node's address learns the other nodes' addresses. One who uses a name does not.
func TestAddresses_MembersLearnThemOnlyAtANodesAddress(t *testing.T) {
	a := newAPI(t)
	a.second()
	for _, c := range []struct {
		token, host string
		status      int
		learns      bool
	}{
		{"admin", "cloud.example", http.StatusOK, true},
		{"demo", "192.0.2.12:8774", http.StatusOK, true},
		{"demo", "cloud.example", http.StatusOK, false},
		{"demo", "node-0:8774", http.StatusOK, false},
		{"demo", "192.0.2.200:8774", http.StatusOK, false},
		{"", "192.0.2.12:8774", http.StatusUnauthorized, false},
	} {
		req, w := httptest.NewRequest(http.MethodGet, "https://"+c.host+"/cluster/v1/addresses", nil), httptest.NewRecorder()
		req.Header.Set(rest.TokenHeader, c.token)
		a.handler.ServeHTTP(w, req)
		if w.Code != c.status || strings.Contains(w.Body.String(), `"`+a.Node.Address+`"`) != c.learns {
			t.Errorf("%q at %s: %d %s", c.token, c.host, w.Code, w.Body)
		}
	}
}
