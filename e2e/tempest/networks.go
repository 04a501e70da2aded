package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/subnets"
)

// makeNetworks creates the shared network of servers, and the external network of routers and
// floating IPs. Both are flat.
func (s *resources) makeNetworks(ctx context.Context, p *gophercloud.ProviderClient, e gophercloud.EndpointOpts) error {
	c, err := openstack.NewNetworkV2(p, e)
	if err != nil {
		return err
	}
	if _, err := makeNetwork(ctx, c, map[string]any{"name": s.Network, "shared": true}, "10.1.0.0/20"); err != nil {
		return err
	}
	s.PublicNetwork, err = makeNetwork(ctx, c, map[string]any{"name": "public", "router:external": true}, "203.0.113.0/24")
	return err
}

// makeNetwork creates a flat network with one subnet, and returns its ID.
func makeNetwork(ctx context.Context, c *gophercloud.ServiceClient, attributes map[string]any, cidr string) (string, error) {
	attributes["provider:physical_network"] = physicalNetwork
	var created struct{ Network struct{ ID string } }
	if _, err := c.Post(ctx, c.ServiceURL("networks"), map[string]any{"network": attributes}, &created, nil); err != nil {
		return "", fmt.Errorf("create a network: %w", err)
	}
	subnet := subnets.CreateOpts{NetworkID: created.Network.ID, IPVersion: gophercloud.IPv4, CIDR: cidr}
	if _, err := subnets.Create(ctx, c, subnet).Extract(); err != nil {
		return "", fmt.Errorf("create subnet %s: %w", cidr, err)
	}
	return created.Network.ID, nil
}

// useNeutronDefaults makes the networks that Tempest creates private, so that its projects can all
// use the same ranges.
func useNeutronDefaults(ctx context.Context, p *gophercloud.ProviderClient, nodeURL string) error {
	_, err := p.Request(ctx, http.MethodPut, nodeURL+"/cluster/v1/settings", &gophercloud.RequestOpts{
		JSONBody: map[string]any{"settings": map[string]any{"network_defaults": "neutron"}}, OkCodes: []int{http.StatusOK},
	})
	if err != nil {
		return fmt.Errorf("set the network defaults: %w", err)
	}
	return nil
}
