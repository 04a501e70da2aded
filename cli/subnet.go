package cli

import (
	"net/netip"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/subnets"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
)

var subnetResource = resource[subnets.Subnet]{
	kind: "subnet", service: (*cloud).Network, key: "subnet", columns: subnetColumns,
	named:      func(s subnets.Subnet) named { return named{s.ID, s.Name} },
	project:    func(s subnets.Subnet) string { return s.ProjectID },
	nameFilter: exactName,
	unpiped: []column[subnets.Subnet]{
		{"DHCP", "dhcp", func(s subnets.Subnet) any { return s.EnableDHCP }},
		{"Description", "description", func(s subnets.Subnet) any { return s.Description }},
	},
}

func newSubnetCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "subnet",
		Short: "Manage subnets (IP address ranges of networks)",
	}
	f.add(cmd)
	r := subnetResource
	cmd.AddCommand(newSubnetCreateCommand(f), newSubnetSetCommand(f), r.listCommand(f), r.showCommand(f), r.deleteCommand(f))
	return cmd
}

var subnetColumns = []column[subnets.Subnet]{
	{"ID", "id", func(n subnets.Subnet) any { return n.ID }},
	{"Name", "name", func(n subnets.Subnet) any { return n.Name }},
	{"Network", "network", func(n subnets.Subnet) any { return n.NetworkID }},
	{"Range", "range", func(n subnets.Subnet) any { return n.CIDR }},
	{"Gateway", "gateway", func(n subnets.Subnet) any { return n.GatewayIP }},
	{"Pools", "pools", func(n subnets.Subnet) any { return poolTexts(n.AllocationPools) }},
	{"DNS", "dns", func(n subnets.Subnet) any { return n.DNSNameservers }},
	{"", "ipv6_address_mode", func(n subnets.Subnet) any { return n.IPv6AddressMode }},
	{"", "ipv6_ra_mode", func(n subnets.Subnet) any { return n.IPv6RAMode }},
}

func poolTexts(pools []subnets.AllocationPool) []string {
	out := []string{}
	for _, p := range pools {
		out = append(out, p.Start+"-"+p.End)
	}
	return out
}

// subnetRequest is what the flags of `subnet create` say.
type subnetRequest struct {
	network, cidr, gateway string
	pools, dns             []string
	noDHCP, noRA           bool
	ipv6Mode               string
}

func newSubnetCreateCommand(f *cloudFlags) *cobra.Command {
	var q subnetRequest
	cmd := f.command("create NAME", "Create a subnet", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		opts, err := q.options(args[0])
		if err != nil {
			return err
		}
		n, err := networkResource.find(cmd.Context(), c, q.network)
		if err != nil {
			return err
		}
		opts.NetworkID = n.ID
		s, err := c.Network().Client()
		if err != nil {
			return err
		}
		made, err := subnets.Create(cmd.Context(), s, opts).Extract()
		if err != nil {
			return doing("create subnet "+args[0], err)
		}
		return subnetResource.printCreated(c, *made)
	})
	cmd.Example = `  kilonova subnet create lan --network lan --range 192.0.2.0/24 --gateway 192.0.2.1 --pool 192.0.2.100-192.0.2.200 --dns 192.0.2.1`
	fl := cmd.Flags()
	fl.StringVar(&q.network, "network", "", "network, by name or ID")
	fl.StringVar(&q.cidr, "range", "", "address range in CIDR notation, e.g. 192.0.2.0/24")
	fl.StringVar(&q.gateway, "gateway", "", "gateway address, or none (default: the first address of the range)")
	fl.StringArrayVar(&q.pools, "pool", nil, "allocation pool as FIRST-LAST; may be given more than once (default: all addresses except the gateway)")
	fl.StringArrayVar(&q.dns, "dns", nil, "address of a DNS server; may be given more than once")
	fl.BoolVar(&q.noDHCP, "no-dhcp", false, "tell guests not to use DHCP")
	fl.StringVar(&q.ipv6Mode, "ipv6-mode", "", "how guests get their IPv6 addresses: slaac, dhcpv6-stateless or dhcpv6-stateful")
	fl.BoolVar(&q.noRA, "no-ra", false, "with --ipv6-mode, leave router advertisements to a router outside the cluster")
	choices(cmd, "ipv6-mode", "slaac", "dhcpv6-stateless", "dhcpv6-stateful")
	required(cmd, "network", "range")
	f.completeFlags(cmd, map[string]string{"network": "NETWORK"})
	return cmd
}

func (q *subnetRequest) options(name string) (subnets.CreateOpts, error) {
	opts := subnets.CreateOpts{Name: name, CIDR: q.cidr, DNSNameservers: splitLists(unlessNone(q.dns), usertext.Addr), IPVersion: gophercloud.IPv4}
	p, err := usertext.CIDR(q.cidr)
	if err != nil {
		return opts, usagef("--range %q is not a CIDR range, e.g. 192.0.2.0/24", q.cidr)
	}
	if opts.CIDR = p.String(); p.Addr().Is6() {
		opts.IPVersion = gophercloud.IPv6
	}
	if q.noRA && q.ipv6Mode == "" {
		return opts, usagef("--no-ra needs --ipv6-mode")
	}
	if opts.IPv6AddressMode = q.ipv6Mode; !q.noRA {
		opts.IPv6RAMode = q.ipv6Mode
	}
	switch q.gateway {
	case "":
	case "none":
		none := ""
		opts.GatewayIP = &none
	default:
		opts.GatewayIP = &q.gateway
	}
	firstOf := func(pool string) (netip.Addr, error) { first, _, err := usertext.AddrRange(pool); return first, err }
	for _, pool := range splitLists(q.pools, firstOf) {
		first, last, err := usertext.AddrRange(pool)
		if err != nil {
			return opts, usagef("--pool %v", err)
		}
		opts.AllocationPools = append(opts.AllocationPools, subnets.AllocationPool{Start: first.String(), End: last.String()})
	}
	if q.noDHCP {
		dhcp := false
		opts.EnableDHCP = &dhcp
	}
	return opts, nil
}

func newSubnetSetCommand(f *cloudFlags) *cobra.Command {
	var q subnetRequest
	cmd := subnetResource.setCommand(f, func(cmd *cobra.Command, _ *cloud, s subnets.Subnet) (attributes, error) {
		q.cidr = s.CIDR
		opts, err := q.options(s.Name)
		a := attributes{}
		if q.gateway == "none" {
			a["gateway_ip"] = nil
		} else if q.gateway != "" {
			a["gateway_ip"] = q.gateway
		}
		if q.pools != nil {
			a["allocation_pools"] = opts.AllocationPools
		}
		if q.dns != nil {
			a["dns_nameservers"] = append([]string{}, opts.DNSNameservers...)
		}
		setSwitch(cmd, a, "enable_dhcp", "dhcp", "no-dhcp")
		setSwitch(cmd, a, "kilonova:routable", "routable", "no-routable")
		return a, err
	})
	cmd.Long = `Changes a subnet. Each of --pool and --dns replaces the subnet's whole list.`
	fl := cmd.Flags()
	fl.StringVar(&q.gateway, "gateway", "", "gateway address, or none")
	fl.StringArrayVar(&q.pools, "pool", nil, "allocation pool as FIRST-LAST; may be given more than once")
	fl.StringArrayVar(&q.dns, "dns", nil, "address of a DNS server, or none; may be given more than once")
	addSwitch(cmd, "dhcp", "let guests use DHCP", "no-dhcp", "tell guests not to use DHCP")
	addSwitch(cmd, "routable", "let routers send the addresses of this IPv6 subnet to external networks (administrators only)",
		"no-routable", "keep its addresses inside")
	return cmd
}
