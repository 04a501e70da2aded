package main

import (
	"context"
	"fmt"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/subnets"
)

// makeNetworks creates the shared network of servers, and the external network of routers and
// floating IPs. Both are flat. A router connects them, so that servers can have floating IPs.
func (s *resources) makeNetworks(ctx context.Context, p *gophercloud.ProviderClient, e gophercloud.EndpointOpts) error {
	c, err := openstack.NewNetworkV2(p, e)
	if err != nil {
		return err
	}
	shared, err := makeNetwork(ctx, c, map[string]any{"name": s.Network, "shared": true}, "10.1.0.0/20")
	if err != nil {
		return err
	}
	public, err := makeNetwork(ctx, c, map[string]any{"name": "public", "router:external": true}, "203.0.113.0/24")
	if err != nil {
		return err
	}
	s.PublicNetwork = public.NetworkID
	router, err := routers.Create(ctx, c, routers.CreateOpts{GatewayInfo: &routers.GatewayInfo{NetworkID: public.NetworkID}}).Extract()
	if err != nil {
		return fmt.Errorf("create a router: %w", err)
	}
	if err := routers.AddInterface(ctx, c, router.ID, routers.AddInterfaceOpts{SubnetID: shared.ID}).Err; err != nil {
		return fmt.Errorf("connect the shared network to the router: %w", err)
	}
	return nil
}

// makeNetwork creates a flat network with one subnet, and returns the subnet.
func makeNetwork(ctx context.Context, c *gophercloud.ServiceClient, attributes map[string]any, cidr string) (*subnets.Subnet, error) {
	attributes["provider:physical_network"] = physicalNetwork
	var created struct{ Network struct{ ID string } }
	if _, err := c.Post(ctx, c.ServiceURL("networks"), map[string]any{"network": attributes}, &created, nil); err != nil {
		return nil, fmt.Errorf("create a network: %w", err)
	}
	subnet, err := subnets.Create(ctx, c, subnets.CreateOpts{NetworkID: created.Network.ID, IPVersion: gophercloud.IPv4, CIDR: cidr}).Extract()
	if err != nil {
		return nil, fmt.Errorf("create subnet %s: %w", cidr, err)
	}
	return subnet, nil
}
