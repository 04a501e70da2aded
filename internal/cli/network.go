package cli

import (
	"context"
	"fmt"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/external"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/mtu"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/provider"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
	"github.com/spf13/cobra"
)

func newNetworkCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "network",
		Short: "Manage networks",
	}
	f.add(cmd)
	cmd.AddCommand(newNetworkCreateCommand(f), newNetworkTraceCommand(f),
		f.command("list", "List networks", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
			all, err := c.networks(cmd.Context(), networks.ListOpts{})
			if err != nil {
				return err
			}
			return printList(c.out, networkColumns, all)
		}),
		f.command("show NETWORK", "Show a network, by name or ID", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
			found, err := c.findNetwork(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return printOne(c.out, networkColumns, found)
		}),
		f.command("delete NETWORK...", "Delete networks and their subnets, by name or ID", cobra.MinimumNArgs(1),
			func(cmd *cobra.Command, c *cloud, args []string) error {
				return c.each(cmd.Context(), args, c.deleteNetwork)
			}))
	return cmd
}

// cloudNetwork is a network with what administrators see of it.
type cloudNetwork struct {
	networks.Network
	provider.NetworkProviderExt
	mtu.NetworkMTUExt
	external.NetworkExternalExt
}

var networkColumns = []column[cloudNetwork]{
	{"ID", "id", func(n cloudNetwork) any { return n.ID }},
	{"Name", "name", func(n cloudNetwork) any { return n.Name }},
	{"Status", "status", func(n cloudNetwork) any { return n.Status }},
	{"Shared", "shared", func(n cloudNetwork) any { return n.Shared }},
	{"External", "external", func(n cloudNetwork) any { return n.External }},
	{"Type", "type", func(n cloudNetwork) any { return n.NetworkType }},
	{"", "segment", func(n cloudNetwork) any { return n.SegmentationID }},
	{"Physical network", "physical_network", func(n cloudNetwork) any { return n.PhysicalNetwork }},
	{"", "physical", func(n cloudNetwork) any { return n.PhysicalNetwork }},
	{"MTU", "mtu", func(n cloudNetwork) any { return n.MTU }},
	{"Subnets", "subnets", func(n cloudNetwork) any { return n.Subnets }},
}

func (c *cloud) networks(ctx context.Context, opts networks.ListOpts) ([]cloudNetwork, error) {
	s, err := c.network()
	if err != nil {
		return nil, err
	}
	pages, err := networks.List(s, opts).AllPages(ctx)
	if err != nil {
		return nil, doing("list networks", err)
	}
	var all []cloudNetwork
	err = networks.ExtractNetworksInto(pages, &all)
	return all, err
}

// findNetwork finds a network by its ID or its name.
func (c *cloud) findNetwork(ctx context.Context, arg string) (cloudNetwork, error) {
	for _, opts := range []networks.ListOpts{{ID: arg}, {Name: arg}} {
		if opts.ID != "" && !isUUID(arg) {
			continue
		}
		all, err := c.networks(ctx, opts)
		if err != nil {
			return cloudNetwork{}, err
		}
		if opts.ID == "" || len(all) > 0 {
			return resolve("network", arg, all, func(n cloudNetwork) named { return named{n.ID, n.Name} })
		}
	}
	panic("cli: the lookup of a network by name must return")
}

func (c *cloud) deleteNetwork(ctx context.Context, arg string) error {
	found, err := c.findNetwork(ctx, arg)
	if err != nil {
		return err
	}
	s, err := c.network()
	if err != nil {
		return err
	}
	return doing("delete network "+arg, networks.Delete(ctx, s, found.ID).ExtractErr())
}

// networkRequest is a create that may name the physical network.
type networkRequest struct {
	networks.CreateOpts
	physical  string
	private   bool
	vlan      *int
	external  bool
	isDefault bool
	mtu       int
}

// ToNetworkCreateMap implements networks.CreateOptsBuilder.
func (r networkRequest) ToNetworkCreateMap() (map[string]any, error) {
	body, err := r.CreateOpts.ToNetworkCreateMap()
	if err != nil {
		return nil, err
	}
	n, ok := body["network"].(map[string]any)
	if !ok {
		return nil, fmt.Errorf("the request for network %s has no network object", r.Name)
	}
	switch {
	case r.private:
		n["provider:network_type"] = "vxlan"
	case r.vlan != nil:
		n["provider:network_type"], n["provider:segmentation_id"] = "vlan", *r.vlan
	case r.physical != "" || r.external:
		n["provider:network_type"] = "flat"
	}
	if r.physical != "" {
		n["provider:physical_network"] = r.physical
	}
	if r.isDefault {
		n["is_default"] = true
	}
	if r.external {
		n["router:external"] = true
	}
	if r.mtu != 0 {
		n["mtu"] = r.mtu
	}
	return body, nil
}

func newNetworkCreateCommand(f *cloudFlags) *cobra.Command {
	var q networkRequest
	var shared bool
	var vlan int
	cmd := f.command("create NAME", "Create a network", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		q.Name = args[0]
		if cmd.Flags().Changed("vlan") {
			q.vlan = &vlan
		}
		if q.private && (q.vlan != nil || q.physical != "") {
			return usagef("--private cannot be used with --vlan or --physical")
		}
		if shared {
			q.Shared = &shared
		}
		s, err := c.network()
		if err != nil {
			return err
		}
		var made cloudNetwork
		if err := networks.Create(cmd.Context(), s, q).ExtractInto(&made); err != nil {
			return doing("create network "+q.Name, err)
		}
		return printOne(c.out, networkColumns, made)
	})
	cmd.Long = `Creates a network. Add a subnet so that servers get IP addresses on it.

A private network is a tunnel between the nodes, and reaches other networks through a router. A flat
or VLAN network uses the Linux bridge that each node's --bridge setting maps to the physical network.
Without --private, --physical, --vlan or --external, the cluster's network defaults decide.`
	cmd.Example = `  kilonova network create lan --physical lan --shared
  kilonova subnet create lan --network lan --range 192.0.2.0/24 --gateway 192.0.2.1
  kilonova network create public --physical lan --vlan 100 --external`
	fl := cmd.Flags()
	fl.StringVar(&q.physical, "physical", "", "physical network, as named in the nodes' --bridge setting (default: the only one)")
	fl.BoolVar(&q.private, "private", false, "create a private network whatever the cluster's defaults are (administrators only)")
	fl.IntVar(&vlan, "vlan", 0, "VLAN ID on the physical network (administrators only)")
	fl.StringVar(&q.Description, "description", "", "description of the network")
	fl.BoolVar(&shared, "shared", false, "share the network with all projects (administrators only)")
	fl.BoolVar(&q.external, "external", false, "let routers and floating IPs use the network (administrators only)")
	fl.BoolVar(&q.isDefault, "default", false, "with --external, connect automatically created networks to this one")
	fl.IntVar(&q.mtu, "mtu", 0, "MTU in bytes (default: what fits into the tunnel, or for a provider network what its bridges carry, up to 1500)")
	return cmd
}
