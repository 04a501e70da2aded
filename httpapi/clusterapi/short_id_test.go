package clusterapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A short ID finds a server only for those who see it, and only with enough characters.
func TestShortIDs_AreOnlyForThoseWhoSeeTheObject(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	for token, sees := range map[string]bool{"admin": true, "viewer": true, "other": false} {
		for short, found := range map[string]bool{webID[:8]: sees, strings.ToUpper(webID[:11]): sees, webID[:7]: false} {
			if status, _, body := a.ask(http.MethodGet, "/server-snapshots?server="+short, token, ""); (status == http.StatusOK) != found {
				t.Errorf("%s gets %d %s for the server %s", token, status, body, short)
			}
		}
	}
}
