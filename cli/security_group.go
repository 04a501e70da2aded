package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/groups"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/rules"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
)

var securityGroupResource = resource[groups.SecGroup]{
	kind: "security-group", noun: "security group", arg: "GROUP",
	service: (*cloud).network, key: "security_group", path: "security-groups",
	named:      func(g groups.SecGroup) named { return named{g.ID, g.Name} },
	project:    func(g groups.SecGroup) string { return g.ProjectID },
	nameFilter: exactName,
	columns: []column[groups.SecGroup]{
		{"ID", "id", func(g groups.SecGroup) any { return g.ID }},
		{"Name", "name", func(g groups.SecGroup) any { return g.Name }},
		{"Project", "project", func(g groups.SecGroup) any { return g.ProjectID }},
		{"Description", "description", func(g groups.SecGroup) any { return g.Description }},
		{"", "rules", func(g groups.SecGroup) any {
			return namesOf(g.Rules, func(r rules.SecGroupRule) string { return r.ID })
		}},
	},
}

var ruleResource = resource[rules.SecGroupRule]{
	kind: "security-group rule", noun: "security group rule", arg: "ID", namedBy: "ID",
	service: (*cloud).network, key: "security_group_rule", path: "security-group-rules",
	named:   func(r rules.SecGroupRule) named { return named{id: r.ID} },
	project: func(r rules.SecGroupRule) string { return r.ProjectID },
	columns: []column[rules.SecGroupRule]{
		{"ID", "id", func(r rules.SecGroupRule) any { return r.ID }},
		{"Direction", "direction", func(r rules.SecGroupRule) any { return r.Direction }},
		{"IP version", "ethertype", func(r rules.SecGroupRule) any { return r.EtherType }},
		{"Protocol", "protocol", func(r rules.SecGroupRule) any { return cmp.Or(r.Protocol, "any") }},
		{"Ports", "ports", func(r rules.SecGroupRule) any { return portsText(r) }},
		{"Remote", "remote", func(r rules.SecGroupRule) any {
			return cmp.Or(r.RemoteIPPrefix, r.RemoteGroupID, r.RemoteAddressGroupID, "any")
		}},
		{"Group", "group", func(r rules.SecGroupRule) any { return r.SecGroupID }},
	},
}

func portsText(r rules.SecGroupRule) string {
	switch {
	case r.PortRangeMin == 0 && r.PortRangeMax == 0:
		return ""
	case strings.Contains(r.Protocol, "icmp"):
		return fmt.Sprint("type ", r.PortRangeMin)
	case r.PortRangeMin == r.PortRangeMax:
		return strconv.Itoa(r.PortRangeMin)
	}
	return fmt.Sprintf("%d-%d", r.PortRangeMin, r.PortRangeMax)
}

func newSecurityGroupCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "security-group", Short: "Manage security groups (firewall rules of servers)"}
	f.add(cmd)
	r := securityGroupResource
	var description string
	create := f.command("create NAME", "Create a security group that allows only outgoing traffic", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			return r.create(cmd.Context(), c, attributes{"name": args[0], "description": description})
		})
	create.Flags().StringVar(&description, "description", "", "description of the security group")
	rule := &cobra.Command{Use: "rule", Short: "Manage the rules of security groups"}
	rule.AddCommand(newRuleAddCommand(f), ruleResource.listCommand(f), ruleResource.showCommand(f), ruleResource.deleteCommand(f))
	cmd.AddCommand(create, r.listCommand(f), r.deleteCommand(f), rule,
		r.command(f, "show GROUP", "Show a security group and its rules", showSecurityGroup))
	return cmd
}

func showSecurityGroup(_ context.Context, c *cloud, g groups.SecGroup, _ []string) error {
	if err := printOne(c.out, securityGroupResource.columns, g); err != nil || c.out.json {
		return err
	}
	fmt.Fprintln(c.out.to)
	return printList(c.out, slices.DeleteFunc(slices.Clone(ruleResource.columns), func(x column[rules.SecGroupRule]) bool { return x.key == "group" }), g.Rules)
}

// ruleRequest is what the flags of `security-group rule add` say.
type ruleRequest struct {
	protocol, ports, remote, remoteGroup string
	egress, ipv6                         bool
}

func newRuleAddCommand(f *cloudFlags) *cobra.Command {
	var q ruleRequest
	cmd := securityGroupResource.command(f, "add GROUP", "Allow traffic to or from the members of a security group",
		func(ctx context.Context, c *cloud, g groups.SecGroup, _ []string) error {
			a, err := q.attributes()
			if err != nil {
				return err
			}
			if q.remoteGroup != "" {
				remote, err := securityGroupResource.find(ctx, c, q.remoteGroup)
				if err != nil {
					return err
				}
				a["remote_group_id"] = remote.ID
			}
			a["security_group_id"] = g.ID
			return ruleResource.create(ctx, c, a)
		})
	cmd.Example = `  kilonova security-group rule add default --port 22
  kilonova security-group rule add default --protocol icmp --remote 192.0.2.0/24
  kilonova security-group rule add db --port 5432 --remote-group web`
	fl := cmd.Flags()
	fl.StringVar(&q.protocol, "protocol", "", "IP protocol, by name or number (default: tcp with --port, otherwise any)")
	fl.StringVar(&q.ports, "port", "", "destination port, or a range as FIRST-LAST or FIRST:LAST (default: any)")
	fl.StringVar(&q.remote, "remote", "", "address or CIDR range of the other side (default: any)")
	fl.StringVar(&q.remoteGroup, "remote-group", "", "security group of the other side, by name or ID")
	fl.BoolVar(&q.egress, "egress", false, "allow outgoing traffic instead of incoming traffic")
	fl.BoolVar(&q.ipv6, "ipv6", false, "allow IPv6 instead of IPv4 (default: the version of --remote)")
	f.completeFlags(cmd, map[string]string{"remote-group": "GROUP"})
	return cmd
}

func (q ruleRequest) attributes() (attributes, error) {
	a := attributes{"direction": "ingress", "ethertype": "IPv4"}
	if q.egress {
		a["direction"] = "egress"
	}
	if q.remote != "" {
		p, err := usertext.Prefix(q.remote)
		if err != nil {
			return nil, usagef("--remote %v, e.g. 192.0.2.0/24", err)
		}
		a["remote_ip_prefix"], q.ipv6 = p.String(), q.ipv6 || p.Addr().Is6()
	}
	if q.ipv6 {
		a["ethertype"] = "IPv6"
	}
	if q.ports != "" {
		first, last, err := usertext.PortRange(q.ports)
		if err != nil {
			return nil, usagef("--port %v", err)
		}
		if strings.Contains(strings.ToLower(q.protocol), "icmp") {
			return nil, usagef("--port cannot be used with --protocol %s", q.protocol)
		}
		a["port_range_min"], a["port_range_max"], q.protocol = first, last, cmp.Or(q.protocol, "tcp")
	}
	if q.protocol != "" {
		a["protocol"] = q.protocol
	}
	return a, nil
}
