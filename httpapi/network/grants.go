package network

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// The attributes of ports and subnets that stand for their grants.
const (
	reachHosts  = "kilonova:reach_hosts"
	openIngress = "kilonova:open_ingress"
	routable    = "kilonova:routable"
)

// readGrants returns the grants that a request gives to an object or revokes. Only administrators
// give one. Anybody may send back a value that they have read.
func readGrants(v *cluster.View, c *rest.Caller, a attributes, object string, owner cluster.ProjectID) (cluster.GrantChanges, error) {
	changes := cluster.GrantChanges{}
	for _, each := range []struct {
		attribute string
		kind      cluster.GrantKind
	}{{reachHosts, cluster.GrantReachHosts}, {openIngress, cluster.GrantOpenIngress}, {routable, cluster.GrantRoutable}} {
		if !a.has(each.attribute) {
			continue
		}
		has := v.HasGrant(each.kind, object)
		wanted := has
		if err := a.boolean(each.attribute, &wanted); err != nil {
			return nil, err
		}
		// An administrator who gives a grant that the upgrade has kept makes it permanent.
		confirms := wanted && c.Admin() && each.kind != cluster.GrantOpenIngress
		switch {
		case wanted == has && !confirms:
		case wanted && !c.Admin(), !c.Sees(owner):
			return nil, deniedAttribute("update_"+each.kind.ObjectType(), each.attribute)
		default:
			changes[each.kind] = wanted
		}
	}
	return changes, nil
}
