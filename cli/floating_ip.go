package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
)

type floatingIP = floatingips.FloatingIP

var floatingIPResource = resource[floatingIP]{
	kind: "floating-ip", noun: "floating IP", arg: "ADDRESS", namedBy: "address or ID",
	service: (*cloud).Network, key: "floatingip", parts: "port_forwardings",
	named:   func(f floatingIP) named { return named{f.ID, f.FloatingIP} },
	project: func(f floatingIP) string { return f.ProjectID },
	columns: []column[floatingIP]{
		{"ID", "id", func(f floatingIP) any { return f.ID }},
		{"Address", "address", func(f floatingIP) any { return f.FloatingIP }},
		{"Status", "status", func(f floatingIP) any { return f.Status }},
		{"Fixed address", "fixed_address", func(f floatingIP) any { return f.FixedIP }},
		{"Port", "port", func(f floatingIP) any { return f.PortID }},
		{"", "network", func(f floatingIP) any { return f.FloatingNetworkID }},
		{"", "router", func(f floatingIP) any { return f.RouterID }},
		{"Description", "description", func(f floatingIP) any { return f.Description }},
	},
}

const fixedAddressUsage = "the server's address to translate to (default: its only IPv4 address)"

func newFloatingIPCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "floating-ip", Short: "Manage floating IPs (external addresses of servers)"}
	f.add(cmd)
	r := floatingIPResource
	var fixed string
	associate := r.command(f, "associate ADDRESS SERVER", "Point a floating IP at a server",
		func(ctx context.Context, c *cloud, ip floatingIP, args []string) error {
			target, err := c.floatingTarget(ctx, args[0], fixed)
			if err != nil {
				return err
			}
			return r.update(ctx, c, http.MethodPut, ip, "", target)
		})
	associate.Flags().StringVar(&fixed, "fixed-address", "", fixedAddressUsage)
	cmd.AddCommand(newFloatingIPCreateCommand(f), r.listCommand(f), r.showCommand(f), r.deleteCommand(f), associate,
		r.command(f, "disassociate ADDRESS", "Take a floating IP from its server, and keep it for the project",
			func(ctx context.Context, c *cloud, ip floatingIP, _ []string) error {
				return r.update(ctx, c, http.MethodPut, ip, "", attributes{"port_id": nil})
			}))
	return cmd
}

func newFloatingIPCreateCommand(f *cloudFlags) *cobra.Command {
	var server, balancer, fixed, address, description, dnsName string
	cmd := f.command("create NETWORK", "Allocate a floating IP on an external network", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			if fixed != "" && server == "" {
				return usagef("--fixed-address needs --server")
			}
			n, err := networkResource.find(cmd.Context(), c, args[0])
			a := attributes{}
			if err == nil && server != "" {
				a, err = c.floatingTarget(cmd.Context(), server, fixed)
			}
			if err == nil && balancer != "" {
				var b loadBalancer
				b, err = balancerResource.find(cmd.Context(), c, balancer)
				a["port_id"], a["fixed_ip_address"] = b.Port, b.Address
			}
			if err != nil {
				return err
			}
			a["floating_network_id"], a["description"] = n.ID, description
			if address != "" {
				a["floating_ip_address"] = address
			}
			if dnsName != "" {
				a["dns_name"] = dnsName
			}
			return floatingIPResource.create(cmd.Context(), c, a)
		})
	cmd.Long = `Allocates a floating IP. It can point at a server whose subnet is attached to a router with a gateway
on the same external network. The server's security groups still apply.`
	cmd.Example = `  kilonova floating-ip create public --server web-1`
	fl := cmd.Flags()
	fl.StringVar(&server, "server", "", "server to point at, by name or ID")
	fl.StringVar(&fixed, "fixed-address", "", fixedAddressUsage)
	fl.StringVar(&address, "address", "", "the external address (administrators only; default: the lowest free one)")
	fl.StringVar(&description, "description", "", "description of the floating IP")
	fl.StringVar(&dnsName, "dns-name", "", "label under which the cluster's DNS zone publishes the address, as LABEL.PROJECT.ZONE")
	fl.StringVar(&balancer, "load-balancer", "", "load balancer to point at, by name or ID")
	cmd.MarkFlagsMutuallyExclusive("server", "load-balancer")
	f.completeFlags(cmd, map[string]string{"server": "SERVER", "load-balancer": "BALANCER"})
	return cmd
}

func (c *cloud) portsOfDevice(ctx context.Context, id string) ([]cloudPort, error) {
	return portResource.list(ctx, c, url.Values{"device_id": {id}})
}

// floatingTarget returns the attributes that point a floating IP at the given address of a server,
// or at its only IPv4 address.
func (c *cloud) floatingTarget(ctx context.Context, arg, fixed string) (attributes, error) {
	server, err := serverResource.find(ctx, c, arg)
	if err != nil {
		return nil, err
	}
	all, err := c.portsOfDevice(ctx, server.ID)
	if err != nil {
		return nil, err
	}
	fixed = usertext.Canonical(usertext.Addr)(fixed)
	var target attributes
	var addresses []string
	for _, p := range all {
		for _, ip := range p.FixedIPs {
			if ip.IPAddress == fixed || fixed == "" && !strings.Contains(ip.IPAddress, ":") {
				target, addresses = attributes{"port_id": p.ID, "fixed_ip_address": ip.IPAddress}, append(addresses, ip.IPAddress)
			}
		}
	}
	switch {
	case len(addresses) > 1:
		return nil, fmt.Errorf("server %s has the addresses %s: choose one with --fixed-address", arg, strings.Join(addresses, ", "))
	case target == nil && fixed != "":
		return nil, fmt.Errorf("server %s does not have the address %s", arg, fixed)
	case target == nil:
		return nil, fmt.Errorf("server %s has no IPv4 address", arg)
	}
	return target, nil
}
