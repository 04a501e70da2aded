package network

import (
	"cmp"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func (s *server) groupRoutes(r chi.Router) {
	type group = cluster.SecurityGroup
	groups := &collection[group]{
		server: s, path: "/security-groups", name: "security_group",
		attributes: []string{"name", "description", "stateful"},
		head:       func(g *group) recordHead { return recordHead{string(g.ID), g.Project, groupRevision(g)} },
		item:       groupItem,
		tags:       func(g *group) *[]string { return &g.Tags },
		blank: func(id string, p cluster.ProjectID) *group {
			return &group{ID: cluster.SecurityGroupID(id), Project: p}
		},
		apply: applyGroup,
		put:   func(g *group) cluster.Op { return &cluster.PutSecurityGroup{Group: *g} },
		delete: func(id string, _ uint64) cluster.Op {
			return &cluster.DeleteSecurityGroup{ID: cluster.SecurityGroupID(id)}
		},
		overrides: overrides[group]{
			list: s.listGroups, lookUp: findGroup, deletion: s.deleteGroup,
			prepare: func(_ *rest.Caller, a attributes) error { return applyGroup(nil, nil, a, &group{}) },
		},
	}
	groups.routes(r)
	s.ruleRoutes(r)
}

type groupBody struct {
	ID             cluster.SecurityGroupID `json:"id"`
	Name           string                  `json:"name"`
	Stateful       bool                    `json:"stateful"`
	TenantID       cluster.ProjectID       `json:"tenant_id"`
	Description    string                  `json:"description"`
	Shared         bool                    `json:"shared"`
	Rules          []ruleBody              `json:"security_group_rules"`
	Tags           []string                `json:"tags"`
	CreatedAt      string                  `json:"created_at"`
	UpdatedAt      string                  `json:"updated_at"`
	RevisionNumber uint64                  `json:"revision_number"`
	ProjectID      cluster.ProjectID       `json:"project_id"`
}

// groupTime is when default groups were made that nobody changed: they have always been there.
const groupTime = "1970-01-01T00:00:00Z"

// groupRevision is the revision number that clients see. A default group that was never changed has no record.
func groupRevision(g *cluster.SecurityGroup) uint64 { return max(g.Revision, 1) }

func groupItem(v *cluster.View, c *rest.Caller, g *cluster.SecurityGroup) item {
	b := groupBody{
		ID: g.ID, Name: g.Name, Stateful: !g.Stateless, TenantID: g.Project, Description: g.Description, Rules: []ruleBody{}, Tags: orEmpty(g.Tags),
		CreatedAt: cmp.Or(rest.Nova(g.Created), groupTime), UpdatedAt: cmp.Or(rest.Nova(g.Updated), groupTime),
		RevisionNumber: groupRevision(g), ProjectID: g.Project, Shared: v.SharedByPolicy(c.ProjectID(), string(g.ID)),
	}
	for _, r := range v.SecurityGroupRules(g) {
		b.Rules = append(b.Rules, ruleOf(g, r))
	}
	return item{id: string(g.ID), body: b, tags: g.Tags, values: map[string][]string{
		"id": one(string(g.ID)), "name": one(g.Name), "description": one(g.Description), "tenant_id": one(string(g.Project)),
		"project_id": one(string(g.Project)), "shared": flag(b.Shared), "stateful": flag(b.Stateful),
	}}
}

// findGroup finds a group that the caller may see.
func findGroup(v *cluster.View, c *rest.Caller, id string) (*cluster.SecurityGroup, error) {
	if g, ok := v.SecurityGroup(cluster.SecurityGroupID(id)); ok && seesGroup(v, c, g) {
		return g, nil
	}
	if g, ok := v.UnchangedDefaultGroup(id); ok && string(g.ID) == id && c.Sees(g.Project) {
		return g, nil
	}
	return nil, noGroup(id)
}

func seesGroup(v *cluster.View, c *rest.Caller, g *cluster.SecurityGroup) bool {
	return c.Sees(g.Project) || v.SharedByPolicy(c.ProjectID(), string(g.ID))
}

func noGroup(id string) error {
	return &rest.HTTPError{Status: http.StatusNotFound, Code: cluster.NotFound, Type: "SecurityGroupNotFound",
		Message: "Security group " + clip(id) + " does not exist"}
}

// applyGroup reads the attributes of a request into a group.
func applyGroup(_ *cluster.View, _ *rest.Caller, a attributes, g *cluster.SecurityGroup) error {
	if g.Name == cluster.DefaultGroup && a.has("name") {
		return cluster.Errorf(cluster.Conflict, "Updating default security group not allowed.").WithReason("SecurityGroupCannotUpdateDefault")
	}
	stateful := !g.Stateless
	for _, err := range []error{
		a.text("name", &g.Name, maxName), a.text("description", &g.Description, maxDescription), a.boolean("stateful", &stateful),
	} {
		if err != nil {
			return err
		}
	}
	g.Stateless = !stateful
	return nil
}

// deleteGroup lets administrators delete a default group, as Neutron does, where it is there again when somebody next looks: scripts that
// delete projects delete their groups first.
func (s *server) deleteGroup(r *http.Request) (any, error) {
	return nil, s.remove(r, func(v *cluster.View, c *rest.Caller) (removal, error) {
		g, err := findGroup(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return removal{}, err
		}
		if !c.Sees(g.Project) {
			return removal{}, notOwner(r, "security_group")
		}
		if g.Name == cluster.DefaultGroup && !c.Admin() {
			return removal{}, &rest.HTTPError{Status: http.StatusConflict, Code: cluster.Conflict, Type: "SecurityGroupCannotRemoveDefault",
				Message: "Insufficient rights for removing default security group."}
		}
		if err := usedByServers(v, c, "Security group", cmp.Or(g.Name, string(g.ID)), v.PortsWithGroup(g.ID)); err != nil {
			return removal{}, typed(err, map[cluster.Code]string{cluster.Conflict: "SecurityGroupInUse"})
		}
		if detail := lostRules(v, g); detail != "" {
			rest.AuditDetail(r, detail)
		}
		target := removal{resource: cluster.ResourceSecurityGroup, id: string(g.ID), revision: groupRevision(g)}
		if _, kept := v.SecurityGroup(g.ID); kept {
			target.op = &cluster.DeleteSecurityGroup{ID: g.ID}
		}
		return target, nil
	})
}
