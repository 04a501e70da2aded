package cli

import (
	"context"
	"net/http"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	"github.com/spf13/cobra"
)

var routerResource = resource[routers.Router]{
	kind: "router", service: (*cloud).Network, key: "router",
	named:      func(r routers.Router) named { return named{r.ID, r.Name} },
	project:    func(r routers.Router) string { return r.ProjectID },
	nameFilter: exactName,
	columns: []column[routers.Router]{
		{"ID", "id", func(r routers.Router) any { return r.ID }},
		{"Name", "name", func(r routers.Router) any { return r.Name }},
		{"Status", "status", func(r routers.Router) any { return r.Status }},
		{"External network", "external_network", func(r routers.Router) any { return r.GatewayInfo.NetworkID }},
		{"External addresses", "external_addresses", func(r routers.Router) any {
			return namesOf(r.GatewayInfo.ExternalFixedIPs, func(ip routers.ExternalFixedIP) string { return ip.IPAddress })
		}},
		{"SNAT", "snat", func(r routers.Router) any { return r.GatewayInfo.EnableSNAT != nil && *r.GatewayInfo.EnableSNAT }},
		{"Routes", "routes", func(r routers.Router) any {
			return namesOf(r.Routes, func(route routers.Route) string { return route.DestinationCIDR + " via " + route.NextHop })
		}},
	},
}

func newRouterCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "router", Short: "Manage routers"}
	f.add(cmd)
	r := routerResource
	cmd.AddCommand(newRouterCreateCommand(f), r.listCommand(f), r.deleteCommand(f), newSetGatewayCommand(f),
		r.command(f, "show ROUTER", "Show a router and its interfaces", showRouter),
		r.command(f, "unset-gateway ROUTER", "Disconnect a router from its external network",
			func(ctx context.Context, c *cloud, router routers.Router, _ []string) error {
				return r.update(ctx, c, http.MethodPut, router, "", attributes{"external_gateway_info": attributes{}})
			}),
		r.command(f, "add-subnet ROUTER SUBNET", "Attach a router to the gateway address of a subnet", changeInterface("add")),
		r.command(f, "remove-subnet ROUTER SUBNET", "Detach a router from a subnet", changeInterface("remove")),
		r.command(f, "add-route ROUTER DESTINATION NEXTHOP", "Add a static route, e.g. 10.9.0.0/16 10.0.0.5", changeRoute("add")),
		r.command(f, "remove-route ROUTER DESTINATION NEXTHOP", "Remove a static route", changeRoute("remove")))
	return cmd
}

func showRouter(ctx context.Context, c *cloud, router routers.Router, _ []string) error {
	ports, err := c.portsOfDevice(ctx, router.ID)
	if err != nil {
		return err
	}
	addresses := []string{}
	for _, p := range ports {
		for _, ip := range p.FixedIPs {
			if p.DeviceOwner == "network:router_interface" {
				addresses = append(addresses, ip.IPAddress)
			}
		}
	}
	columns := append([]column[routers.Router]{}, routerResource.columns...)
	return printOne(c.out, append(columns, column[routers.Router]{"Interfaces", "interfaces", func(routers.Router) any { return addresses }}), router)
}

func changeInterface(verb string) func(context.Context, *cloud, routers.Router, []string) error {
	return func(ctx context.Context, c *cloud, router routers.Router, args []string) error {
		subnet, err := subnetResource.find(ctx, c, args[0])
		if err != nil {
			return err
		}
		path := routerResource.pathOf(router.ID) + "/" + verb + "_router_interface"
		err = routerResource.service(c).Call(ctx, http.MethodPut, path, attributes{"subnet_id": subnet.ID}, "", nil)
		did := map[string]string{"add": "Attached router %s to subnet %s.", "remove": "Detached router %s from subnet %s."}[verb]
		return c.out.done(doing(verb+" subnet "+args[0], err), did, routerResource.label(router), subnetResource.label(subnet))
	}
}

func changeRoute(verb string) func(context.Context, *cloud, routers.Router, []string) error {
	return func(ctx context.Context, c *cloud, router routers.Router, args []string) error {
		routes := []routers.Route{{DestinationCIDR: args[0], NextHop: args[1]}}
		return routerResource.update(ctx, c, http.MethodPut, router, "/"+verb+"_extraroutes", attributes{"routes": routes})
	}
}

// gatewayFlags describe a router's external gateway.
type gatewayFlags struct {
	address string
	noSNAT  bool
}

func (g *gatewayFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&g.address, "external-address", "", "the router's address on the external network (administrators only)")
	cmd.Flags().BoolVar(&g.noSNAT, "no-snat", false, "route to the external network without source NAT (administrators only)")
}

// info returns Neutron's external_gateway_info.
func (g *gatewayFlags) info(ctx context.Context, c *cloud, network string) (attributes, error) {
	n, err := networkResource.find(ctx, c, network)
	info := attributes{"network_id": n.ID, "enable_snat": !g.noSNAT}
	if g.address != "" {
		info["external_fixed_ips"] = []attributes{{"ip_address": g.address}}
	}
	return info, err
}

func newRouterCreateCommand(f *cloudFlags) *cobra.Command {
	var g gatewayFlags
	var network, description string
	cmd := f.command("create NAME", "Create a router", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) (err error) {
		a := attributes{"name": args[0], "description": description}
		if network != "" {
			a["external_gateway_info"], err = g.info(cmd.Context(), c, network)
		} else if g != (gatewayFlags{}) {
			err = usagef("--external-address and --no-snat need --external-gateway")
		}
		if err != nil {
			return err
		}
		return routerResource.create(cmd.Context(), c, a)
	})
	cmd.Long = `Creates a router. It connects the subnets that are added to it with each other. With an external
gateway, their servers can also reach the external network and be given floating IPs.`
	cmd.Example = `  kilonova router create edge --external-gateway public
  kilonova router add-subnet edge private`
	cmd.Flags().StringVar(&network, "external-gateway", "", "external network, by name or ID")
	cmd.Flags().StringVar(&description, "description", "", "description of the router")
	g.add(cmd)
	f.completeFlags(cmd, map[string]string{"external-gateway": "NETWORK"})
	return cmd
}

func newSetGatewayCommand(f *cloudFlags) *cobra.Command {
	var g gatewayFlags
	cmd := routerResource.command(f, "set-gateway ROUTER NETWORK", "Connect a router to an external network",
		func(ctx context.Context, c *cloud, router routers.Router, args []string) error {
			info, err := g.info(ctx, c, args[0])
			if err != nil {
				return err
			}
			return routerResource.update(ctx, c, http.MethodPut, router, "", attributes{"external_gateway_info": info})
		})
	g.add(cmd)
	return cmd
}
