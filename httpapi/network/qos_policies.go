package network

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type qosPolicyBody struct {
	ownerBody
	standardBody
	Name    string        `json:"name"`
	Shared  bool          `json:"shared"`
	Default bool          `json:"is_default"`
	Rules   []qosRuleBody `json:"rules"`
}

func (s *server) qosRoutes(r chi.Router) {
	type policy = cluster.QoSPolicy
	policies := &collection[policy]{
		server: s, path: "/qos/policies", name: "policy", kind: "QosPolicy",
		attributes: []string{"name", "description", "shared", "is_default"},
		all:        (*cluster.View).QoSPolicies,
		get:        func(v *cluster.View, id string) (*policy, bool) { return v.QoSPolicy(cluster.QoSPolicyID(id)) },
		head:       func(p *policy) recordHead { return recordHead{string(p.ID), p.Project, p.Revision} },
		shared:     func(_ *cluster.View, _ cluster.ProjectID, p *policy) bool { return p.Shared },
		item:       qosPolicyItem,
		tags:       func(p *policy) *[]string { return &p.Tags },
		blank:      func(id string, p cluster.ProjectID) *policy { return &policy{ID: cluster.QoSPolicyID(id), Project: p} },
		apply: func(_ *cluster.View, _ *rest.Caller, a attributes, p *policy) error {
			return cmp.Or(a.text("name", &p.Name, maxName), a.text("description", &p.Description, maxDescription),
				a.boolean("shared", &p.Shared), a.boolean("is_default", &p.Default))
		},
		put: func(p *policy) cluster.Op { return &cluster.PutQoSPolicy{Policy: *p} },
		delete: func(id string, revision uint64) cluster.Op {
			return &cluster.DeleteQoSPolicy{ID: cluster.QoSPolicyID(id), Revision: revision}
		},
		overrides: overrides[policy]{
			clone: func(p *policy) *policy {
				c := *p
				c.Rules = slices.Clone(p.Rules)
				return &c
			},
			adminWrites: true,
		},
	}
	policies.routes(r)
	policies.tagRoutesAt(r, "/policies") // Neutron has both paths, and the Python SDK uses this one.
	for _, kind := range qosRuleTypes {
		qosRules{policies, kind}.routes(r)
	}
	r.Get("/qos/rule-types", handle(http.StatusOK, s.listQoSRuleTypes))
	r.Get("/qos/rule-types/{type}", handle(http.StatusOK, s.showQoSRuleType))
}

func qosPolicyItem(_ *cluster.View, _ *rest.Caller, p *cluster.QoSPolicy) item {
	b := qosPolicyBody{
		ownerBody:    ownerOf(p.ID, p.Project),
		standardBody: standardBody{p.Description, orEmpty(p.Tags), rest.Nova(p.Created), rest.Nova(p.Updated), p.Revision},
		Name:         p.Name, Shared: p.Shared, Default: p.Default, Rules: []qosRuleBody{},
	}
	for _, rule := range p.Rules {
		body := qosRuleOf(rule)
		body.Type, body.Policy = rule.Type, p.ID
		b.Rules = append(b.Rules, body)
	}
	return plainItem(p.ID, b, p.Tags)
}

// readQoSPolicy reads qos_policy_id. As in Neutron, a caller must see the new policy and the old one,
// so members cannot remove a policy that an administrator keeps in another project.
func readQoSPolicy(v *cluster.View, c *rest.Caller, a attributes, into *cluster.QoSPolicyID) error {
	id := *into
	if err := read(a, "qos_policy_id", &id); err != nil || id == *into {
		return err
	}
	switch {
	case QoSPolicyHidden(v, c, id):
		return missing("QosPolicy", string(id))
	case QoSPolicyHidden(v, c, *into):
		return &rest.HTTPError{Status: http.StatusForbidden, Code: cluster.Forbidden, Type: "PolicyRemoveAuthorizationError",
			Message: "Only an administrator can remove QoS policy " + string(*into) + "."}
	}
	*into = id
	return nil
}

// QoSPolicyHidden reports whether id is set, and names no policy that the caller sees.
func QoSPolicyHidden(v *cluster.View, c *rest.Caller, id cluster.QoSPolicyID) bool {
	p, ok := v.QoSPolicy(id)
	return id != "" && !(ok && (p.Shared || c.Sees(p.Project)))
}

func qosOfNetwork(v *cluster.View, id cluster.NetworkID) *cluster.QoSPolicyID {
	if n, ok := v.Network(id); ok && n.QoSPolicy != "" {
		return &n.QoSPolicy
	}
	return nil
}
