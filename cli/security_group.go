package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
)

type securityGroup struct {
	ID, Name, Description string
	ProjectID             string         `json:"project_id"`
	Rules                 []securityRule `json:"security_group_rules"`
}

// securityRule is a rule of a security group. Unlike gophercloud's, it tells ICMP type 0 from any type.
type securityRule struct {
	ID, Direction, EtherType, Protocol string
	ProjectID                          string `json:"project_id"`
	SecGroupID                         string `json:"security_group_id"`
	PortRangeMin                       *int   `json:"port_range_min"`
	PortRangeMax                       *int   `json:"port_range_max"`
	RemoteIPPrefix                     string `json:"remote_ip_prefix"`
	RemoteGroupID                      string `json:"remote_group_id"`
	RemoteAddressGroupID               string `json:"remote_address_group_id"`
}

var securityGroupResource = resource[securityGroup]{
	kind: "security-group", noun: "security group", arg: "GROUP",
	service: (*cloud).Network, key: "security_group", path: "security-groups",
	named:      func(g securityGroup) named { return named{g.ID, g.Name} },
	project:    func(g securityGroup) string { return g.ProjectID },
	nameFilter: exactName,
	columns: []column[securityGroup]{
		{"ID", "id", func(g securityGroup) any { return g.ID }},
		{"Name", "name", func(g securityGroup) any { return g.Name }},
		{"Project", "project", func(g securityGroup) any { return g.ProjectID }},
		{"Description", "description", func(g securityGroup) any { return g.Description }},
		{"", "rules", func(g securityGroup) any {
			return namesOf(g.Rules, func(r securityRule) string { return r.ID })
		}},
	},
}

var ruleResource = resource[securityRule]{
	kind: "security-group rule", noun: "security group rule", arg: "ID", namedBy: "ID",
	service: (*cloud).Network, key: "security_group_rule", path: "security-group-rules",
	named:   func(r securityRule) named { return named{id: r.ID} },
	project: func(r securityRule) string { return r.ProjectID },
	columns: []column[securityRule]{
		{"ID", "id", func(r securityRule) any { return r.ID }},
		{"Direction", "direction", func(r securityRule) any { return r.Direction }},
		{"IP version", "ethertype", func(r securityRule) any { return r.EtherType }},
		{"Protocol", "protocol", func(r securityRule) any { return cmp.Or(r.Protocol, "any") }},
		{"Ports", "ports", func(r securityRule) any { return portsText(r) }},
		{"Remote", "remote", func(r securityRule) any {
			return cmp.Or(r.RemoteIPPrefix, r.RemoteGroupID, r.RemoteAddressGroupID, "any")
		}},
		{"Group", "group", func(r securityRule) any { return r.SecGroupID }},
	},
}

func portsText(r securityRule) string {
	switch {
	case r.PortRangeMin == nil:
		return ""
	case isICMP(r.Protocol) && r.PortRangeMax == nil:
		return fmt.Sprint("type ", *r.PortRangeMin)
	case isICMP(r.Protocol):
		return fmt.Sprintf("type %d, code %d", *r.PortRangeMin, *r.PortRangeMax)
	case r.PortRangeMax == nil || *r.PortRangeMin == *r.PortRangeMax:
		return strconv.Itoa(*r.PortRangeMin)
	}
	return fmt.Sprintf("%d-%d", *r.PortRangeMin, *r.PortRangeMax)
}

// isICMP reports whether the name or number of a protocol is that of ICMP, in either IP version.
func isICMP(protocol string) bool {
	number, _ := strconv.Atoi(protocol)
	return number == 1 || number == 58 || strings.Contains(strings.ToLower(protocol), "icmp")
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

func showSecurityGroup(_ context.Context, c *cloud, g securityGroup, _ []string) error {
	if err := printOne(c.out, securityGroupResource.columns, g); err != nil || c.out.json {
		return err
	}
	fmt.Fprintln(c.out.to)
	return printList(c.out, slices.DeleteFunc(slices.Clone(ruleResource.columns), func(x column[securityRule]) bool { return x.key == "group" }), g.Rules)
}

// ruleRequest is what the flags of `security-group rule add` say.
type ruleRequest struct {
	protocol, ports, remote, remoteGroup string
	egress, ipv6                         bool
}

func newRuleAddCommand(f *cloudFlags) *cobra.Command {
	var q ruleRequest
	cmd := securityGroupResource.command(f, "add GROUP", "Allow traffic to or from the members of a security group",
		func(ctx context.Context, c *cloud, g securityGroup, _ []string) error {
			if uuid.Validate(q.remote) == nil && q.remoteGroup == "" { // Lists print a group in that column.
				q.remote, q.remoteGroup = "", q.remote
			}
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
	if q.remote != "" && !strings.EqualFold(q.remote, "any") {
		p, err := usertext.Prefix(q.remote)
		if err != nil {
			return nil, usagef("--remote %v, e.g. 192.0.2.0/24", err)
		}
		a["remote_ip_prefix"], q.ipv6 = p.String(), q.ipv6 || p.Addr().Is6()
	}
	if q.ipv6 {
		a["ethertype"] = "IPv6"
	}
	if q.ports != "" && !strings.EqualFold(q.ports, "any") {
		first, last, err := usertext.PortRange(q.ports)
		if err != nil {
			return nil, usagef("--port %v", err)
		}
		if isICMP(q.protocol) {
			return nil, usagef("--port cannot be used with --protocol %s", q.protocol)
		}
		a["port_range_min"], a["port_range_max"], q.protocol = first, last, cmp.Or(q.protocol, "tcp")
	}
	if q.protocol != "" {
		a["protocol"] = q.protocol
	}
	return a, nil
}
