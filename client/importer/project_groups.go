package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// This file reads what restricts the access to a project's servers and load balancers.

type neutronAddressGroup struct {
	neutronRecord
	Addresses []string
}

func (r *projectReader) readGroups(ctx context.Context) error {
	all, err := listOwn[neutronGroup](ctx, r, r.source.Network(), "security-groups", "security_groups")
	if err != nil {
		return err
	}
	lists, err := listOwn[neutronAddressGroup](ctx, r, r.source.Network(), "address-groups", "address_groups")
	if client.UnlessMissing(err) != nil {
		return err
	}
	for _, g := range lists {
		r.addAddressGroup(g, g.ID)
	}
	for _, g := range all {
		r.groups[g.ID] = g.ID
		if derived := string(cluster.DefaultSecurityGroupID(r.Project.ID)); g.Name == cluster.DefaultGroup && g.ID != derived {
			r.groups[g.ID], r.Project.DefaultGroup = derived, cluster.SecurityGroupID(g.ID)
		}
	}
	for _, g := range all {
		if err := r.addGroup(ctx, g); err != nil {
			return err
		}
	}
	return nil
}

// groupID returns the ID of a security group in a cluster.SavedProject; see its DefaultGroup. The
// project gets a copy of another project's group.
func (r *projectReader) groupID(ctx context.Context, id string) (cluster.SecurityGroupID, error) {
	if id == "" || r.groups[id] != "" {
		return cluster.SecurityGroupID(r.groups[id]), nil
	}
	g, err := r.source.readGroup(ctx, id)
	if err != nil {
		return "", err
	}
	r.lose("The security group %s belongs to another project. This one gets a copy with a new ID, whose members are only its own ports.", g.label())
	r.groups[id] = derivedID(r.id, id)
	if g.Name == cluster.DefaultGroup {
		g.Name = "default of project " + g.Project
	}
	for i, rule := range g.Rules {
		g.Rules[i].ID = derivedID(r.id, rule.ID)
	}
	return cluster.SecurityGroupID(r.groups[id]), r.addGroup(ctx, *g)
}

func (r *projectReader) addGroup(ctx context.Context, g neutronGroup) error {
	saved, id := &r.Project, cluster.SecurityGroupID(r.groups[g.ID])
	saved.Groups = append(saved.Groups, &cluster.SecurityGroup{
		ID: id, Name: g.Name, Description: g.Description, Tags: g.sortedTags(), Stateless: g.Stateful != nil && !*g.Stateful,
	})
	slices.SortFunc(g.Rules, func(a, b neutronRule) int { return cmp.Compare(a.ID, b.ID) })
	for _, rule := range g.Rules {
		remote, err := r.groupID(ctx, rule.RemoteGroupID)
		if err != nil {
			return err
		}
		addresses, err := r.addressGroupID(ctx, rule.RemoteAddressGroupID)
		if err != nil {
			return err
		}
		saved.Rules = append(saved.Rules, &cluster.SecurityGroupRule{
			ID: cluster.SecurityGroupRuleID(rule.ID), Group: id, Description: rule.Description, Direction: cluster.Direction(rule.Direction),
			EtherType: cluster.EtherType(rule.EtherType), Protocol: rule.Protocol, PortMin: rule.PortRangeMin, PortMax: rule.PortRangeMax,
			RemotePrefix: rule.RemoteIPPrefix, RemoteGroup: remote, RemoteAddressGroup: addresses,
		})
	}
	return nil
}

// addressGroupID is groupID for an address group.
func (r *projectReader) addressGroupID(ctx context.Context, id string) (cluster.AddressGroupID, error) {
	if id != "" && r.groups[id] == "" {
		var g neutronAddressGroup
		if err := r.source.Network().Get(ctx, "address-groups/"+id, "address_group", &g); err != nil {
			return "", client.Doing("read the address group "+id, err)
		}
		r.lose("The address group %s belongs to another project. This one gets a copy with a new ID.", g.label())
		r.addAddressGroup(g, derivedID(r.id, id))
	}
	return cluster.AddressGroupID(r.groups[id]), nil
}

func (r *projectReader) addAddressGroup(g neutronAddressGroup, id string) {
	r.groups[g.ID] = id
	r.Project.AddressGroups = append(r.Project.AddressGroups, &cluster.AddressGroup{
		ID: cluster.AddressGroupID(id), Name: g.Name, Description: g.Description, Addresses: slices.Sorted(slices.Values(g.Addresses)),
	})
}

// restrict turns the security groups of a load balancer's virtual IP into its listeners' allowed
// prefixes. Octavia opens no port of such a load balancer by itself.
func (r *balancerReader) restrict(ctx context.Context, of *octaviaRecord) error {
	var rules []neutronRule
	for _, id := range of.VIPGroups {
		g, err := r.source.readGroup(ctx, id)
		if err != nil {
			return err
		}
		rules = append(rules, g.Rules...)
	}
	for i := 0; i < len(r.b.Listeners) && len(of.VIPGroups) > 0; i++ {
		l := &r.b.Listeners[i]
		prefixes, open, namesGroups := admitted(rules, l, strings.Contains(of.VIP, ":"))
		switch {
		case open:
		case namesGroups && !r.move.options.AcceptOpenBalancers:
			r.refuse("load balancer", of.Name, of.ID, fmt.Sprintf("admits the members of a group to port %d, and here only prefixes can be admitted. "+
				"To open that port to all who reach it, give --accept-open-balancers", l.Port))
		case namesGroups:
			r.lose("The port %d of load balancer %s becomes open to all who reach it.", l.Port, of.label())
		case len(prefixes) == 0:
			l.Down = true
			r.lose("The listener on port %d of load balancer %s is disabled, because its security groups admit nobody.", l.Port, of.label())
		default:
			l.Allowed = prefixes
			r.lose("The security groups of load balancer %s become the allowed prefixes of its listeners.", of.label())
		}
	}
	return nil
}

// admitted returns whom rules admit to a listener: some prefixes, everybody, or the members of groups.
func admitted(rules []neutronRule, l *cluster.BalancerListener, ipv6 bool) (prefixes []string, open, namesGroups bool) {
	protocols, ok := map[string][]string{"UDP": {"udp", "17"}, "SCTP": {"sctp", "132"}}[l.Protocol]
	if !ok {
		protocols = []string{"tcp", "6"}
	}
	for _, rule := range rules {
		switch {
		case rule.Direction != "ingress" || (rule.EtherType == "IPv6") != ipv6:
		case !slices.Contains(append(protocols, "", "any", "0"), strings.ToLower(rule.Protocol)):
		case rule.PortRangeMin != nil && *rule.PortRangeMin > l.Port || rule.PortRangeMax != nil && *rule.PortRangeMax < l.Port:
		case rule.RemoteGroupID+rule.RemoteAddressGroupID != "":
			namesGroups = true
		case rule.RemoteIPPrefix == "" || strings.HasSuffix(rule.RemoteIPPrefix, "/0"):
			open = true
		default:
			prefix, err := usertext.Prefix(rule.RemoteIPPrefix)
			if err == nil {
				prefixes = append(prefixes, prefix.Masked().String())
			}
			namesGroups = namesGroups || err != nil
		}
	}
	slices.Sort(prefixes)
	return slices.Compact(prefixes), open, namesGroups
}
