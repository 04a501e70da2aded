package services

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// collections are the lists that Heat and Trove add to, and the key of each list in its answer.
var collections = map[string]string{
	"/compute/v2.1/servers?all_tenants=1":   "servers",
	"/volume/v3/volumes?all_tenants=1":      "volumes",
	"/load-balancer/v2/lbaas/loadbalancers": "loadbalancers",
	"/identity/v3/users":                    "users",
	"/identity/v3/projects":                 "projects",
	"/identity/v3/credentials":              "credentials",
	"/identity/v3/OS-TRUST/trusts":          "trusts",
	harness.NetworkAPI + "networks":         "networks",
	harness.NetworkAPI + "ports":            "ports",
	harness.NetworkAPI + "routers":          "routers",
	harness.NetworkAPI + "floatingips":      "floatingips",
	harness.NetworkAPI + "security-groups":  "security_groups",
}

// resources describes what the cluster has in those lists. A project's default security group
// appears on first use and stays, so it is left out.
func (c *controller) resources() (all []string) {
	c.T.Helper()
	for path, key := range collections {
		var answer map[string]json.RawMessage
		var list []struct{ ID, Name string }
		c.Must(c.Get(c.Ctx, c.Nodes[0], path, &answer))
		c.Must(json.Unmarshal(answer[key], &list))
		for _, r := range list {
			if r.Name != "default" {
				all = append(all, fmt.Sprintf("%s %s %s", key, r.ID, r.Name))
			}
		}
	}
	slices.Sort(all)
	return all
}

// awaitResources waits until the cluster has exactly those resources again, and no host has a guest.
func (c *controller) awaitResources(before []string) {
	c.T.Helper()
	c.Eventually("nothing is left", harness.WaitLimit, func() error {
		if now := c.resources(); !slices.Equal(now, before) {
			return fmt.Errorf("the cluster has %q, and had %q", now, before)
		}
		if guests, err := c.Lab.QEMUs(); err != nil || len(guests) > 0 {
			return fmt.Errorf("the hosts run %v, %v", guests, err)
		}
		return nil
	})
}
