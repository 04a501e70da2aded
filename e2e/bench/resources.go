package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	imageBytes  = 1024
	maxTogether = 1000 // servers that one request may make
)

// resources holds what is needed to create a server.
type resources struct {
	image, flavor, network string
}

// prepareResources creates the resources for a large number of servers.
func (t *testCluster) prepareResources(ctx context.Context) (*resources, error) {
	if t.resources != nil {
		return t.resources, nil
	}
	subnet := map[string]any{"ip_version": 4, "cidr": "10.0.0.0/12", "enable_dhcp": false}
	s, err := createResources(ctx, t.admin, map[string]any{"disk_format": "raw"}, make([]byte, imageBytes), subnet)
	if err != nil {
		return nil, err
	}
	if err := t.liftQuota(ctx, t.admin.where); err != nil {
		return nil, err
	}
	t.resources = s
	return s, nil
}

// createResources creates an image, a flavor and a network.
func createResources(ctx context.Context, c *nodeClient, image map[string]any, content []byte, subnet map[string]any) (*resources, error) {
	image["name"], image["container_format"], image["visibility"] = "bench", "bare", "public"
	var madeFlavor struct{ Flavor struct{ ID string } }
	var madeNetwork struct{ Network struct{ ID string } }
	var madeImage struct{ ID string }
	for _, r := range []struct {
		path       string
		body, into any
	}{
		{"/compute/v2.1/flavors", map[string]any{"flavor": map[string]any{"name": "bench", "ram": 128, "vcpus": 1, "disk": 1}}, &madeFlavor},
		{"/network/v2.0/networks", map[string]any{"network": map[string]any{"name": "bench", "shared": true,
			"provider:network_type": "flat", "provider:physical_network": "lan"}}, &madeNetwork},
		{"/image/v2/images", image, &madeImage},
	} {
		if err := c.post(ctx, r.path, r.body, r.into); err != nil {
			return nil, err
		}
	}
	subnet["network_id"] = madeNetwork.Network.ID
	if err := c.post(ctx, "/network/v2.0/subnets", map[string]any{"subnet": subnet}, nil); err != nil {
		return nil, err
	}
	if err := c.put(ctx, "/image/v2/images/"+madeImage.ID+"/file", clusterapi.Bytes(content)); err != nil {
		return nil, err
	}
	return &resources{image: madeImage.ID, flavor: madeFlavor.Flavor.ID, network: madeNetwork.Network.ID}, nil
}

func (t *testCluster) liftQuota(ctx context.Context, project string) error {
	compute := map[string]any{"quota_set": map[string]any{"instances": -1, "cores": -1, "ram": -1}}
	if err := t.admin.put(ctx, "/compute/v2.1/os-quota-sets/"+project, compute); err != nil {
		return err
	}
	return t.admin.put(ctx, "/network/v2.0/quotas/"+project, map[string]any{"quota": map[string]any{"port": -1}})
}

// server is the body of a request for servers.
func (s *resources) server(name string, count int) map[string]any {
	server := map[string]any{"name": name, "imageRef": s.image, "flavorRef": s.flavor,
		"networks": []map[string]any{{"uuid": s.network}}}
	if count > 1 {
		server["min_count"] = count
	}
	return map[string]any{"server": server}
}

// newProject creates a project without quotas, and returns a client that is logged in to it.
func (t *testCluster) newProject(ctx context.Context, name string) (*nodeClient, error) {
	if _, err := t.prepareResources(ctx); err != nil {
		return nil, err
	}
	var made struct{ Project struct{ ID string } }
	if err := t.admin.post(ctx, "/identity/v3/projects", map[string]any{"project": map[string]any{"name": name}}, &made); err != nil {
		return nil, err
	}
	var roles struct{ Roles []struct{ ID string } }
	if err := t.admin.get(ctx, "/identity/v3/roles?name=admin", &roles); err != nil {
		return nil, err
	}
	if len(roles.Roles) != 1 {
		return nil, fmt.Errorf("find the role admin: there are %d", len(roles.Roles))
	}
	project := made.Project.ID
	if err := t.admin.put(ctx, "/identity/v3/projects/"+project+"/users/"+t.admin.user+"/roles/"+roles.Roles[0].ID, nil); err != nil {
		return nil, err
	}
	if err := t.liftQuota(ctx, project); err != nil {
		return nil, err
	}
	c := t.admin.at(t.admin.url)
	c.login.Auth.Scope = &gophercloud.AuthScope{ProjectID: project}
	return c, c.logIn(ctx)
}

// waitActive waits until no server is being built any more.
func (t *testCluster) waitActive(ctx context.Context) error {
	return t.awaitNone(ctx, t.admin, "status=BUILD", activePoll)
}

// awaitNone waits until no server is found by a filter, and looks from time to time.
func (t *testCluster) awaitNone(ctx context.Context, c *nodeClient, filter string, every time.Duration) error {
	return poll(ctx, t.Nodes[0], func() error {
		var found struct{ Servers []struct{ ID string } }
		if err := c.get(ctx, "/compute/v2.1/servers?all_tenants=1&limit=1&"+filter, &found); err != nil {
			return err
		}
		if len(found.Servers) == 0 {
			return nil
		}
		if err := sleep(ctx, every); err != nil {
			return err
		}
		return fmt.Errorf("server %s is still there with %q", found.Servers[0].ID, filter)
	})
}

// activePoll is how long to wait between two looks at what is being built: each look costs the nodes something.
const activePoll = 200 * time.Millisecond

// metric reads one number of a node's /metrics.
func (c *nodeClient) metric(ctx context.Context, name string) (float64, error) {
	resp, err := c.open(ctx, http.MethodGet, "/metrics", nil)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if rest, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			return strconv.ParseFloat(rest, 64)
		}
	}
	return 0, fmt.Errorf("%s has no metric %s", c.url, name)
}
