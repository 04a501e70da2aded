package compute

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Nova's proxy of security groups, which knows incoming rules only.

// writeSecurityGroup writes a group as Nova does.
func (c *call) writeSecurityGroup(j *writer, g *cluster.SecurityGroup) {
	j.open('{').field("id", string(g.ID)).field("description", g.Description).field("name", g.Name)
	j.field("tenant_id", string(g.Project)).key("rules").open('[')
	for _, r := range c.View.SecurityGroupRules(g) {
		if r.Direction == cluster.Ingress {
			c.writeGroupRule(j, g, r)
		}
	}
	j.close(']').close('}')
}

func (c *call) writeGroupRule(j *writer, g *cluster.SecurityGroup, r *cluster.SecurityGroupRule) {
	from, to := r.PortMin, r.PortMax
	if r.Protocol != "" && from == nil && to == nil {
		from, to = new(int), new(int)
		*from, *to = -1, -1
		if r.Protocol == "tcp" || r.Protocol == "udp" {
			*from, *to = 1, 65535
		}
	}
	number := func(name string, n *int) {
		if n == nil {
			j.key(name).null()
			return
		}
		j.fieldNum(name, int64(*n))
	}
	j.open('{').field("id", string(r.ID)).field("parent_group_id", string(g.ID)).fieldOrNull("ip_protocol", r.Protocol)
	number("from_port", from)
	number("to_port", to)
	j.key("group").open('{')
	if remote, ok := c.View.UsableSecurityGroup(g.Project, r.RemoteGroup); ok {
		j.field("name", remote.Name).field("tenant_id", string(remote.Project)).close('}').key("ip_range").open('{')
	} else if r.RemoteAddressGroup != "" { // this API cannot show one
		j.close('}').key("ip_range").open('{')
	} else {
		anywhere := "0.0.0.0/0"
		if r.EtherType == cluster.IPv6 {
			anywhere = "::/0"
		}
		if r.RemotePrefix != "" {
			anywhere = r.RemotePrefix
		}
		j.close('}').key("ip_range").open('{').field("cidr", anywhere)
	}
	j.close('}').close('}')
}

// listSecurityGroups shows the caller's groups; administrators may ask for everybody's.
func (c *call) listSecurityGroups() error {
	projects := c.View.Projects()
	if !c.Caller.Admin() || !c.R.URL.Query().Has("all_tenants") {
		projects = func(yield func(*cluster.Project) bool) {
			if p, ok := c.View.Project(c.Caller.ProjectID()); ok {
				yield(p)
			}
		}
	}
	return sendPage(c, "security_groups", func(yield func(*cluster.SecurityGroup) bool) {
		for p := range projects {
			for g := range c.View.SecurityGroupsOf(p.ID) {
				if !yield(g) {
					return
				}
			}
		}
	}, c.writeSecurityGroup)
}

// ownGroup is the group of that ID, if it is the caller's. Old clients know numbers, too.
func (c *call) ownGroup(id string) (*cluster.SecurityGroup, error) {
	_, notUUID := uuid.Parse(id)
	if _, notNumber := strconv.ParseUint(id, 10, 64); notUUID != nil && notNumber != nil {
		return nil, bad("Security group id should be uuid")
	}
	if g, ok := c.View.SecurityGroupOf(c.Caller.ProjectID(), cluster.SecurityGroupID(id)); ok {
		return g, nil
	}
	return nil, notFound("Security group %s does not exist", id)
}

func (c *call) sendSecurityGroup(g *cluster.SecurityGroup) error {
	var j writer
	j.open('{').key("security_group")
	c.writeSecurityGroup(&j, g)
	j.close('}')
	return c.send(http.StatusOK, &j)
}

func (c *call) showSecurityGroup() error {
	g, err := c.ownGroup(c.Param("group"))
	if err != nil {
		return err
	}
	return c.sendSecurityGroup(g)
}

var schemaSecurityGroup = schema.Wrap("security_group", schema.Record(map[string]*schema.Schema{
	"name": schema.Text(0, 255), "description": schema.Text(0, 255).OrNull()}, "name"))

// putSecurityGroup makes a group, or changes the one of the path.
func (c *call) putSecurityGroup() error {
	body, err := osapi.Decode[struct {
		Group struct {
			Name        string `json:"name"`
			Description string `json:"description"`
		} `json:"security_group"`
	}](c.R, schemaSecurityGroup)
	if err != nil {
		return err
	}
	id := c.Param("group")
	next := cluster.SecurityGroup{ID: cluster.SecurityGroupID(rest.NewUUID()), Project: c.Caller.ProjectID()}
	if id != "" {
		g, err := c.ownGroup(id)
		if err != nil {
			return err
		}
		next = *g
	}
	next.Name, next.Description = body.Group.Name, body.Group.Description
	res, err := c.Change(&cluster.PutSecurityGroup{Group: next})
	if err != nil {
		return asBad(err)
	}
	g, err := c.ownGroup(res.IDs[0])
	if err != nil {
		return err
	}
	return c.sendSecurityGroup(g)
}

// asBad is how this proxy shows what Neutron calls a conflict.
func asBad(err error) error {
	if cluster.CodeOf(err) == cluster.Conflict {
		return bad("%s", err.Error())
	}
	return err
}

func (c *call) deleteSecurityGroup() error {
	g, err := c.ownGroup(c.Param("group"))
	if err != nil {
		return err
	}
	if g.Name == cluster.DefaultGroup {
		return bad("Insufficient rights for removing default security group.")
	}
	if _, err := c.Change(&cluster.DeleteSecurityGroup{ID: g.ID}); err != nil {
		return asBad(err)
	}
	return c.done(http.StatusAccepted)
}

type groupRuleBody struct {
	Rule struct {
		Group    flexText           `json:"parent_group_id"`
		Protocol flexText           `json:"ip_protocol"`
		From     *osapi.OptionalInt `json:"from_port"`
		To       *osapi.OptionalInt `json:"to_port"`
		CIDR     string             `json:"cidr"`
		Remote   string             `json:"group_id"`
	} `json:"security_group_rule"`
}

var schemaGroupRule = schema.Wrap("security_group_rule", schema.Loose(map[string]*schema.Schema{
	"parent_group_id": {Types: []string{"string", "integer"}}, "ip_protocol": {Types: []string{"string", "integer", "null"}},
	"cidr": schema.Text(0, 0).OrNull(), "group_id": schema.Text(1, 0).OrNull(),
}, "parent_group_id"))

// rule makes what the network service keeps of an old rule: there, any port is none, and not -1.
func (b *groupRuleBody) rule(id cluster.SecurityGroupID) (cluster.SecurityGroupRule, error) {
	r := cluster.SecurityGroupRule{ID: cluster.SecurityGroupRuleID(rest.NewUUID()), Group: id, Direction: cluster.Ingress, EtherType: cluster.IPv4,
		Protocol: strings.ToLower(string(b.Rule.Protocol)), RemoteGroup: cluster.SecurityGroupID(b.Rule.Remote)}
	if r.RemoteGroup == "" {
		cidr := b.Rule.CIDR
		if cidr == "" {
			cidr = "0.0.0.0/0"
		}
		p, err := usertext.Prefix(cidr)
		if err != nil {
			return r, bad("Invalid CIDR %.80s given as IP prefix.", cidr)
		}
		if r.RemotePrefix = p.String(); p.Addr().Is6() {
			r.EtherType = cluster.IPv6
		}
		if r.Protocol == "" && b.Rule.From == nil && b.Rule.To == nil {
			return r, bad("Not enough parameters to build a valid rule.")
		}
	}
	for from, to := range map[*osapi.OptionalInt]**int{b.Rule.From: &r.PortMin, b.Rule.To: &r.PortMax} {
		if from != nil && *from != -1 {
			n := int(*from)
			*to = &n
		}
	}
	return r, nil
}

func (c *call) createGroupRule() error {
	body, err := osapi.Decode[groupRuleBody](c.R, schemaGroupRule)
	if err != nil {
		return err
	}
	g, err := c.ownGroup(string(body.Rule.Group))
	if err != nil {
		return err
	}
	rule, err := body.rule(g.ID)
	if err != nil {
		return err
	}
	res, err := c.Change(&cluster.CreateSecurityGroupRule{Project: g.Project, Rule: rule})
	if err != nil {
		return asBad(err)
	}
	made, ok := c.View.SecurityGroupRule(cluster.SecurityGroupRuleID(res.IDs[0]))
	if !ok {
		return notFound("Security group rule %s does not exist", res.IDs[0])
	}
	var j writer
	j.open('{').key("security_group_rule")
	c.writeGroupRule(&j, g, made)
	j.close('}')
	return c.send(http.StatusOK, &j)
}

func (c *call) deleteGroupRule() error {
	id := cluster.SecurityGroupRuleID(c.Param("rule"))
	for g := range c.View.SecurityGroupsOf(c.Caller.ProjectID()) {
		if !slices.ContainsFunc(c.View.SecurityGroupRules(g), func(r *cluster.SecurityGroupRule) bool { return r.ID == id }) {
			continue
		}
		if _, err := c.Change(&cluster.DeleteSecurityGroupRule{Project: g.Project, ID: id}); err != nil {
			return err
		}
		return c.done(http.StatusAccepted)
	}
	return notFound("Security group rule %s does not exist", string(id))
}
