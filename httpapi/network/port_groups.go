package network

import (
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// applyGroups reads the security groups that a port is to have. An empty list is none at all, and nothing passes then.
func applyGroups(v *cluster.View, a attributes, p *cluster.Port) error {
	var asked []cluster.SecurityGroupID
	if err := read(a, "security_groups", &asked); err != nil {
		return err
	}
	for _, id := range asked {
		if !rest.IsUUID(string(id)) {
			return notUUID("security_groups", string(id))
		}
	}
	if !p.PortSecurity {
		p.Groups, p.NoGroups = nil, false
		if len(asked) > 0 {
			return &rest.HTTPError{Status: http.StatusBadRequest, Code: cluster.Invalid, Type: "PortSecurityAndIPRequiredForSecurityGroups",
				Message: "Port security must be enabled and port must have an IP address in order to use security groups."}
		}
		if old, ok := v.Port(p.ID); ok && len(old.SecurityGroups()) > 0 && !a.has("security_groups") {
			return &rest.HTTPError{Status: http.StatusConflict, Code: cluster.Conflict, Type: "PortSecurityPortHasSecurityGroup",
				Message: "Port has security group associated. Cannot disable port security or IP address until security group is removed."}
		}
		return nil
	}
	// Only a new port gets the default group. One whose port security is turned on had no group, and gets none.
	if old, exists := v.Port(p.ID); !exists && asked == nil || exists && old.PortSecurity && !a.has("security_groups") {
		return nil
	}
	var groups []cluster.SecurityGroupID
	for _, id := range asked {
		if _, ok := v.UsableSecurityGroup(p.Project, id); !ok {
			return noGroup(string(id))
		}
		if !slices.Contains(groups, id) {
			groups = append(groups, id)
		}
	}
	p.SetSecurityGroups(groups)
	return nil
}
