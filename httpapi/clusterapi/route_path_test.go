package clusterapi_test

import (
	"net/url"
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Names may hold the characters that separate a path's parts, its parameters and its query.
func TestRoute_EscapesItsParameters(t *testing.T) {
	got := clusterapi.UnfenceInCeph.WithQuery(nil).With("a", "{x}&").At("{node}", "b/c?").WithQuery(url.Values{"n": {"1"}}).Path
	if want := "/ceph-pools/%7Bnode%7D/nodes/b%2Fc%3F/unfence?a=%7Bx%7D%26&n=1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
