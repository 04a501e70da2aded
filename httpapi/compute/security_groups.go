package compute

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// The security groups of servers are those of their ports. The network service makes them.

var schemaGroupName = schema.Record(map[string]*schema.Schema{"name": schema.Text(1, 255)}, "name")

var groupActions = map[string]serverAction{
	"addSecurityGroup":    {rule: "os-security-groups:add", who: member, guards: unlessLocked, do: addSecurityGroup},
	"removeSecurityGroup": {rule: "os-security-groups:remove", who: member, guards: unlessLocked, do: removeSecurityGroup},
}

// securityGroupNamed finds a security group of a project by its ID or its name. missing is the error when there is none.
func (c *call) securityGroupNamed(p cluster.ProjectID, ref string, missing error) (*cluster.SecurityGroup, error) {
	if g, ok := c.View.UsableSecurityGroup(p, cluster.SecurityGroupID(ref)); ok {
		return g, nil
	}
	var found *cluster.SecurityGroup
	for g := range c.View.SecurityGroupsOf(p) {
		if g.Name != ref {
			continue
		}
		if found != nil {
			return nil, conflict("Multiple security groups found matching '%s'. Use an ID to be more specific.", ref)
		}
		found = g
	}
	if found != nil {
		return found, nil
	}
	shared := slices.DeleteFunc(slices.Collect(c.View.SecurityGroupsSharedWith(p)), func(g *cluster.SecurityGroup) bool { return g.Name != ref })
	switch len(shared) {
	case 0:
		return nil, missing
	case 1:
		return shared[0], nil
	}
	return nil, conflict("Multiple security groups found matching '%s'. Use an ID to be more specific.", ref)
}

// securityGroups are the groups of a server's ports, each once.
func (c *call) securityGroups(in *cluster.Instance) []*cluster.SecurityGroup {
	var groups []*cluster.SecurityGroup
	for _, port := range in.Ports {
		p, ok := c.View.Port(port)
		if !ok {
			continue
		}
		for _, id := range p.SecurityGroups() {
			known := slices.ContainsFunc(groups, func(g *cluster.SecurityGroup) bool { return g.ID == id })
			if g, ok := c.View.UsableSecurityGroup(p.Project, id); ok && !known {
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// groupNamesOf are the names of the groups of a server's ports. Most servers have nothing but the default group, of which nothing needs to be looked up.
func (c *call) groupNamesOf(in *cluster.Instance) []string {
	byDefault := false
	for _, port := range in.Ports {
		p, ok := c.View.Port(port)
		if ok && (len(p.Groups) > 0 || p.NoGroups) {
			var names []string
			for _, g := range c.securityGroups(in) {
				names = append(names, g.Name)
			}
			return names
		}
		byDefault = byDefault || ok && p.PortSecurity
	}
	if !byDefault {
		return nil
	}
	return []string{cluster.DefaultGroup}
}

// listGroups shows the security groups of a server.
func (c *call) listGroups() error {
	in, err := c.server()
	if err != nil {
		return err
	}
	var j writer
	j.open('{').key("security_groups").open('[')
	for _, g := range c.securityGroups(in) {
		c.writeSecurityGroup(&j, g)
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}

// groupOf reads the group that an action is about.
func (c *call) groupOf(in *cluster.Instance, action string, raw json.RawMessage) (*cluster.SecurityGroup, error) {
	body, err := decodeAction[struct {
		Name string `json:"name"`
	}](action, raw, schemaGroupName)
	if err != nil {
		return nil, err
	}
	return c.securityGroupNamed(in.Project, body.Name, notFound("Unable to find security_group with name or id '%s'", body.Name))
}

// regroup changes the groups of each filtered port of a server that change has others for. It tells how many are filtered, and how many changed.
func (c *call) regroup(in *cluster.Instance, change func([]cluster.SecurityGroupID) []cluster.SecurityGroupID) (filtered, changed int, err error) {
	for _, id := range in.Ports {
		err := c.Update(func(v *cluster.View) (cluster.Op, error) {
			p, ok := v.Port(id)
			if !ok || !p.PortSecurity {
				return nil, nil
			}
			filtered++
			have := p.SecurityGroups()
			next := change(slices.Clone(have))
			if slices.Equal(have, next) {
				return nil, nil
			}
			changed++
			p = p.Clone()
			p.SetSecurityGroups(next)
			return &cluster.PutPort{Port: *p, Bare: true}, nil
		})
		if err != nil {
			return filtered, changed, err
		}
	}
	return filtered, changed, nil
}

// notFiltered refuses security groups for ports that would not keep them.
func notFiltered() error {
	return cluster.Errorf(cluster.Invalid, "Network requires port_security_enabled and subnet associated in order to apply security groups.").
		Plainly("Security groups need a network with a subnet and with port security.")
}

func addSecurityGroup(c *call, in *cluster.Instance, raw json.RawMessage) error {
	g, err := c.groupOf(in, "addSecurityGroup", raw)
	if err != nil {
		return err
	}
	filtered, _, err := c.regroup(in, func(ids []cluster.SecurityGroupID) []cluster.SecurityGroupID {
		if slices.Contains(ids, g.ID) {
			return ids
		}
		return append(ids, g.ID)
	})
	switch {
	case err != nil:
		return err
	case filtered == 0:
		return notFiltered()
	}
	return c.regrouped()
}

func removeSecurityGroup(c *call, in *cluster.Instance, raw json.RawMessage) error {
	g, err := c.groupOf(in, "removeSecurityGroup", raw)
	if err != nil {
		return err
	}
	_, changed, err := c.regroup(in, func(ids []cluster.SecurityGroupID) []cluster.SecurityGroupID {
		return slices.DeleteFunc(ids, func(id cluster.SecurityGroupID) bool { return id == g.ID })
	})
	switch {
	case err != nil:
		return err
	case changed == 0 && c.first():
		return bad("Security group %s is not associated with the instance %s", g.ID, in.ID)
	}
	return c.regrouped()
}

// regrouped answers as Nova does: with a content type, although there is no body.
func (c *call) regrouped() error {
	c.W.Header().Set("Content-Type", "application/json")
	return c.done(http.StatusAccepted)
}
