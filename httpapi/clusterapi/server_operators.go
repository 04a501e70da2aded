package clusterapi

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Operator is a user or a user group that may switch the power and use the consoles of one server.
type Operator struct {
	Ref
	Type   string `json:"type"` // user or group
	Domain string `json:"domain"`
}

// NewOperator names either a user or a group, by ID or by name, below the key "operator".
type NewOperator struct {
	User   string `json:"user,omitempty"`
	Group  string `json:"group,omitempty"`
	Domain string `json:"domain,omitempty"` // needed if several domains have the name
}

func (c *call) pathServer() (*cluster.Instance, error) {
	return c.findServer(rest.Param(c.r, "instance"), c.project)
}

func (c *call) domainName(id cluster.DomainID) string {
	if d, ok := c.view.Domain(id); ok {
		return d.Name
	}
	return c.view.DefaultDomain().Name
}

var ListOperators = route("GET /instances/{instance}/operators", forAdmins, classRead, (*call).listOperators,
	spec{reply: "operators", summary: "List a server's operators"})

func (c *call) listOperators() ([]Operator, error) {
	in, err := c.pathServer()
	if err != nil {
		return nil, err
	}
	all := []Operator{}
	for g := range c.view.ServerGrants(in.ID) {
		if u, ok := c.view.User(g.User); ok {
			all = append(all, Operator{Ref{ID: g.Holder(), Name: u.Name}, "user", c.domainName(u.Domain)})
		} else if group, ok := c.view.UserGroup(g.Group); ok {
			all = append(all, Operator{Ref{ID: g.Holder(), Name: group.Name}, "group", c.domainName(group.Domain)})
		}
	}
	slices.SortStableFunc(all, func(a, b Operator) int { return compareNatural(a.Name, b.Name) })
	return all, nil
}

var AddOperator = lateBodyRoute("POST /instances/{instance}/operators", forAdmins, classWrite, (*call).addOperator,
	spec{body: "operator", reply: "operators", summary: "Add an operator"})

func (c *call) addOperator(read lateBody[NewOperator]) ([]Operator, error) {
	in, err := c.pathServer()
	o, bodyErr := read()
	if err = cmp.Or(err, bodyErr); err != nil {
		return nil, err
	}
	if (o.User == "") == (o.Group == "") {
		return nil, cluster.Errorf(cluster.Invalid, "An operator is either a user or a group.")
	}
	var found []*cluster.ServerGrant
	add := func(g cluster.ServerGrant, text, name string, d cluster.DomainID) {
		if text == g.Holder() || text == name && (o.Domain == "" || o.Domain == d.String() || o.Domain == c.domainName(d)) {
			found = append(found, &g)
		}
	}
	for u := range c.view.Users() {
		add(cluster.ServerGrant{Server: in.ID, User: u.ID}, o.User, u.Name, u.Domain)
	}
	for g := range c.view.UserGroups() {
		add(cluster.ServerGrant{Server: in.ID, Group: g.ID}, o.Group, g.Name, g.Domain)
	}
	what := "User"
	if o.Group != "" {
		what = "Group"
	}
	grant, err := only(what, o.User+o.Group, found, (*cluster.ServerGrant).Holder)
	if err == nil {
		_, err = c.change(&cluster.PutServerGrant{Grant: *grant})
	}
	if err != nil {
		return nil, err
	}
	return c.listOperators()
}

var RemoveOperator = action("DELETE /instances/{instance}/operators/{operator}", forAdmins, classWrite, (*call).removeOperator,
	spec{summary: "Remove an operator"})

func (c *call) removeOperator() error {
	in, err := c.pathServer()
	if err != nil {
		return err
	}
	grant := cluster.ServerGrant{Server: in.ID, User: cluster.UserID(rest.Param(c.r, "operator"))}
	if _, isGroup := c.view.UserGroup(cluster.UserGroupID(grant.User)); isGroup {
		grant.User, grant.Group = "", cluster.UserGroupID(grant.User)
	}
	_, err = c.change(&cluster.DeleteServerGrant{Grant: grant})
	return err
}
