package terraform

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// collections are the lists of all kinds of things that the files make.
var collections = []string{
	"/compute/v2.1/servers?all_tenants=1", "/compute/v2.1/flavors?is_public=None", "/compute/v2.1/os-keypairs", "/compute/v2.1/os-server-groups",
	"/image/v2/images", "/network/v2.0/networks", "/network/v2.0/subnets", "/network/v2.0/ports", "/volume/v3/volumes", "/identity/v3/projects",
	"/network/v2.0/routers", "/network/v2.0/floatingips", "/network/v2.0/security-groups?name=app",
	"/network/v2.0/rbac-policies", "/network/v2.0/subnetpools", "/network/v2.0/address-groups",
	"/load-balancer/v2/lbaas/loadbalancers", "/load-balancer/v2/lbaas/pools", "/load-balancer/v2/lbaas/l7policies",
	"/key-manager/v1/secrets", "/key-manager/v1/containers", "/network/v2.0/qos/policies", "/network/v2.0/trunks",
}

// inventory counts what there is.
func inventory(ctx context.Context, t *testing.T, c *cloud.Cloud) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for _, path := range collections {
		var answer map[string]json.RawMessage
		if err := c.Get(ctx, c.Nodes[0], path, &answer); err != nil {
			t.Fatal(err)
		}
		for _, raw := range answer {
			var list []json.RawMessage
			if json.Unmarshal(raw, &list) == nil {
				counts[path] += len(list)
			}
		}
	}
	return counts
}

// nothingLeft waits until there is no more than there was. A volume that goes with its server goes a moment after it.
func nothingLeft(ctx context.Context, t *testing.T, c *cloud.Cloud, before map[string]int) {
	t.Helper()
	const patience = 5 * time.Minute
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		now := inventory(ctx, t, c)
		if maps.Equal(now, before) {
			return
		}
		if time.Now().After(deadline) {
			for _, path := range slices.Sorted(maps.Keys(now)) {
				if now[path] != before[path] {
					t.Errorf("%s lists %d, before it was %d", path, now[path], before[path])
				}
			}
			return
		}
	}
}
