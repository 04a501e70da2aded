package httpapi_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Services convert Apply's refusals to their own statuses and types. The advice must survive that,
// and the body must keep OpenStack's wording.
func TestAdvice_ReachesTheClientsOfEachService(t *testing.T) {
	e := newEstate(t)
	limits := map[cluster.QuotaName]int64{cluster.QuotaNetworks: 0, cluster.QuotaGigabytes: 0, cluster.QuotaServerGroups: 0}
	e.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: e.Projs["demo"], Limits: limits}})
	const showQuota = "kilonova quota show demo"
	for _, c := range []struct{ path, body, message, text, cure string }{
		{"/network/v2.0/networks", `{"network": {}}`,
			"Quota exceeded for resources", "The project has used up its quota of networks.", showQuota},
		{"/volume/v3/volumes", `{"volume": {"size": 3}}`,
			"VolumeSizeExceedsAvailableQuota", "This needs 3 GiB, but the project's quota has 0 GiB left.", showQuota},
		{"/compute/v2.1/os-server-groups", `{"server_group": {"name": "g", "policies": ["affinity"]}}`,
			"too many server groups", "The project has used up its quota of server groups.", showQuota},
		{"/network/v2.0/subnets", `{"subnet": {"network_id": "x", "ip_version": 4}}`,
			"Invalid input for network_id. Reason: ", "'x' is not a valid UUID.", ""},
		{"/compute/v2.1/os-server-groups", `{"server_group": {"name": "", "policies": ["affinity"]}}`,
			"Invalid input for field/attribute name.", "Check the name: ", ""},
	} {
		r, w := httptest.NewRequest(http.MethodPost, "http://node-1:8774"+c.path, strings.NewReader(c.body)), httptest.NewRecorder()
		r.Header.Set(rest.TokenHeader, "demo")
		r.Header.Set("Content-Type", "application/json")
		e.handler.ServeHTTP(w, r)
		var advice rest.Advice
		err := json.Unmarshal([]byte(w.Header().Get("X-Kilonova-Advice")), &advice)
		if err != nil || !strings.HasPrefix(advice.Text, c.text) || advice.Cure != c.cure || !strings.Contains(w.Body.String(), c.message) {
			t.Errorf("POST %s: got %+v (%v) and the body %s", c.path, advice, err, w.Body)
		}
	}
}
