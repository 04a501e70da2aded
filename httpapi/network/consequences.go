package network

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// maxNamed is how many objects a message names.
const maxNamed = 5

// nameList joins the first names in order, and counts the others.
func nameList(names []string) string {
	slices.Sort(names)
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// usedByServers refuses the deletion of what the ports need, if any of them belongs to a server that
// the caller sees. Apply refuses it for the other ports, and names only IDs.
func usedByServers(v *cluster.View, c *rest.Caller, kind, name string, ports iter.Seq[*cluster.Port]) error {
	servers := map[cluster.InstanceID]string{}
	for port := range ports {
		if in, ok := v.InstanceBehind(port); ok && c.Sees(in.Project) {
			servers[in.ID] = fmt.Sprintf("%q", in.Spec.Name)
		}
	}
	if len(servers) == 0 {
		return nil
	}
	noun := "server"
	if len(servers) > 1 {
		noun = "servers"
	}
	return cluster.Errorf(cluster.Conflict, "%s %q is in use by the %s %s.", kind, name, noun, nameList(slices.Collect(maps.Values(servers))))
}

// lostRules says which other groups lose rules when a group is deleted, or returns "". The group's
// project reads that, so it names only its groups.
func lostRules(v *cluster.View, g *cluster.SecurityGroup) string {
	groups := map[string]bool{}
	for rule := range v.SecurityGroupRulesFrom("") {
		if rule.RemoteGroup != g.ID || rule.Group == g.ID {
			continue
		}
		if other, ok := v.SecurityGroup(rule.Group); ok && other.Project == g.Project {
			groups[fmt.Sprintf("%q", cmp.Or(other.Name, string(other.ID)))] = true
		} else {
			groups["those of other projects"] = true
		}
	}
	if len(groups) == 0 {
		return ""
	}
	return "These security groups lost the rules that named it: " + nameList(slices.Collect(maps.Keys(groups))) + "."
}
