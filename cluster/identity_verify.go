package cluster

// identities checks that domains, projects, users, groups, roles and assignments name what is there, and that names are unique where no index says so.
func (c *verifier) identities() {
	t := tablesOf(c.v)
	domains, groups := map[string]bool{}, map[string]bool{}
	for d := range c.v.Domains() {
		domains[d.Name] = true
	}
	for g := range c.v.UserGroups() {
		c.domain("group "+string(g.ID), g.Domain)
		groups[within(g.Domain, g.Name)] = true
	}
	if len(domains) != t.domains.Len() || len(groups) != t.userGroups.Len() {
		c.fail("%d domains and %d groups have %d and %d names", t.domains.Len(), t.userGroups.Len(), len(domains), len(groups))
	}
	for p := range c.v.Projects() {
		c.domain("project "+string(p.ID), p.Domain)
		if above, ok := t.projects.Get(p.Parent); p.Parent != "" && (!ok || above.Domain != p.Domain) {
			c.fail("project %s is below %s, which is not there", p.ID, p.Parent)
		}
	}
	for u := range c.v.Users() {
		c.domain("user "+string(u.ID), u.Domain)
	}
	for r := range c.v.Roles() {
		if r.Domain != DefaultDomainID {
			c.domain("role "+string(r.ID), r.Domain)
		}
		for _, id := range r.Implies {
			if _, ok := t.roles.Get(id); !ok {
				c.fail("role %s implies %s, which is not there", r.ID, id)
			}
		}
	}
	t.groupUsers.Scan(func(_ string, m GroupUser) bool {
		_, group := t.userGroups.Get(m.Group)
		if _, user := t.users.Get(m.User); !group || !user {
			c.fail("the group membership %+v refers to a missing user or group", m)
		}
		return true
	})
	for a := range c.v.Assignments() {
		_, user := t.users.Get(a.User)
		_, group := t.userGroups.Get(a.Group)
		_, project := t.projects.Get(a.Project)
		_, role := t.roles.Get(a.Role)
		if a.Domain != DefaultDomainID {
			c.domain("an assignment", a.Domain)
		}
		if user == group || !role || a.Project != "" && !project {
			c.fail("the assignment %+v refers to a missing record", a)
		}
	}
	c.delegations()
	c.federation()
}

// delegations checks that trusts, credentials and access rules refer to records that exist.
func (c *verifier) delegations() {
	t := tablesOf(c.v)
	user := func(id UserID) bool { _, ok := t.users.Get(id); return ok }
	project := func(id ProjectID) bool { _, ok := t.projects.Get(id); return ok || id == "" }
	trust := func(id TrustID) bool { _, ok := t.trusts.Get(id); return ok || id == "" }
	for x := range c.v.Trusts() {
		if !user(x.Trustor) || !user(x.Trustee) || !project(x.Project) || !trust(x.Parent) {
			c.fail("trust %s refers to a missing record", x.ID)
		}
	}
	for x := range c.v.UserCredentials() {
		_, application := t.credentials.Get(x.Application)
		if !user(x.User) || !project(x.Project) || !trust(x.Trust) || x.Application != "" && !application {
			c.fail("credential %s refers to a missing record", x.ID)
		}
	}
	for x := range values(&t.credentials) {
		for _, id := range x.AccessRules {
			if _, ok := c.v.AccessRule(x.User, id); !ok {
				c.fail("application credential %s refers to the missing access rule %s", x.ID, id)
			}
		}
	}
}

func (c *verifier) domain(of string, id DomainID) {
	if _, ok := tablesOf(c.v).domains.Get(id); id != "" && !ok {
		c.fail("%s is of domain %s, which is not there", of, id)
	}
}
