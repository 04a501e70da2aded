package httpapi_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// uncountedQuotas are the quotas for which no service shows a usage.
var uncountedQuotas = []cluster.QuotaName{
	// These limit a single object or user.
	cluster.QuotaMetadataItems, cluster.QuotaKeyPairs, cluster.QuotaServerGroupMembers,
	cluster.QuotaFiles, cluster.QuotaFilePath, cluster.QuotaFileContent, cluster.QuotaVolumeSize,

	// These limit nothing.
	cluster.QuotaFixedIPs, cluster.QuotaFloatingIPs, cluster.QuotaSecurityGroupRules, cluster.QuotaSecurityGroups,

	// Octavia's and Barbican's APIs have only limits.
	cluster.QuotaLoadBalancers, cluster.QuotaSecrets, cluster.QuotaSecretContainers,
}

// shownUsage returns the usage of each quota that any service shows for the project demo.
func (e *estate) shownUsage() map[cluster.QuotaName]int64 {
	project := string(e.Projs["demo"])
	usage := map[cluster.QuotaName]int64{}
	for _, path := range []string{
		"/compute/v2.1/os-quota-sets/" + project + "/detail",
		"/network/v2.0/quotas/" + project + "/details",
		"/volume/v3/os-quota-sets/" + project + "?usage=true",
		"/load-balancer/v2/lbaas/quotas/" + project,
		"/key-manager/v1/quotas",
	} {
		status, answer := e.send("demo", http.MethodGet, path, "", "")
		var body map[string]map[cluster.QuotaName]any
		if err := json.Unmarshal([]byte(answer), &body); err != nil || status != http.StatusOK {
			e.t.Fatalf("GET %s: %d %s", path, status, answer)
		}
		for _, set := range body {
			for name, value := range set {
				detail, _ := value.(map[string]any)
				inUse, _ := detail["in_use"].(float64)
				used, _ := detail["used"].(float64)
				usage[name] += int64(inUse + used)
			}
		}
	}
	return usage
}

// The project has one of everything, so each quota must be shown with a usage above zero. An
// administrator cannot change a quota that no service shows.
func TestQuotas_EveryQuotaIsShownWithItsUsage(t *testing.T) {
	usage := newEstate(t).shownUsage()
	for name := range cluster.DefaultQuota {
		switch used, shown := usage[name]; {
		case !shown:
			t.Errorf("no service shows the quota %s: add it to the list in the service's quotas.go", name)
		case used == 0 && !slices.Contains(uncountedQuotas, name):
			t.Errorf("the quota %s shows no usage: count it in the function used in the service's quotas.go, "+
				"and create a record in furnish; or add it to uncountedQuotas with the reason", name)
		}
	}
}
