package clusterapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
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

// A request's text is compared with every record of the cluster, so a long one is not even copied.
func TestHasShortID_DoesNotReadALongText(t *testing.T) {
	long := webID + strings.Repeat("A", 1<<20)
	copies := testing.AllocsPerRun(100, func() {
		if clusterapi.HasShortID(webID, long) {
			t.Error("a text that is longer than the ID matches it")
		}
	})
	if copies > 0 {
		t.Errorf("each comparison makes %v copies", copies)
	}
}
