package network

import (
	"cmp"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type policyBody struct {
	ownerBody
	Type          cluster.NetworkResource `json:"object_type"`
	Object        string                  `json:"object_id"`
	Action        cluster.RBACAction      `json:"action"`
	TargetTenant  cluster.ProjectID       `json:"target_tenant"`
	TargetProject cluster.ProjectID       `json:"target_project"`
}

// sharedKinds are the types of objects that a policy can share, and their names in errors.
var sharedKinds = map[cluster.NetworkResource]string{
	cluster.ResourceNetwork: "Network", cluster.ResourceSecurityGroup: "SecurityGroup", cluster.ResourceAddressGroup: "AddressGroup",
}

func (s *server) rbacRoutes(r chi.Router) {
	type policy = cluster.RBACPolicy
	policies := &collection[policy]{
		server: s, path: "/rbac-policies", name: "rbac_policy", kind: "RbacPolicy",
		attributes: []string{"object_type", "object_id", "action", "target_tenant", "target_project"},
		fixed:      []string{"object_type", "object_id", "action"},
		all:        (*cluster.View).RBACPolicies,
		get:        func(v *cluster.View, id string) (*policy, bool) { return v.RBACPolicy(cluster.RBACPolicyID(id)) },
		head:       func(p *policy) recordHead { return recordHead{string(p.ID), p.Project, p.Revision} },
		item: func(_ *cluster.View, _ *rest.Caller, p *policy) item {
			return plainItem(p.ID, policyBody{ownerOf(p.ID, p.Project), p.Type, p.Object, p.Action, p.Target, p.Target}, nil)
		},
		blank:  func(id string, p cluster.ProjectID) *policy { return &policy{ID: cluster.RBACPolicyID(id), Project: p} },
		apply:  applyPolicy,
		put:    func(p *policy) cluster.Op { return &cluster.PutRBACPolicy{Policy: *p} },
		delete: func(id string, _ uint64) cluster.Op { return &cluster.DeleteRBACPolicy{ID: cluster.RBACPolicyID(id)} },
	}
	policies.routes(r)
}

// applyPolicy reads a policy. The owner of an object may share it with named projects, and only an
// administrator with all.
func applyPolicy(v *cluster.View, c *rest.Caller, a attributes, p *cluster.RBACPolicy) error {
	rule, target := "update_rbac_policy", "target_tenant"
	if a.has("target_project") && !a.has(target) {
		target = "target_project"
	}
	if p.Revision == 0 {
		rule = "create_rbac_policy"
		if err := a.required("object_type", "object_id", "action", target); err != nil {
			return err
		}
	}
	err := cmp.Or(read(a, "object_type", &p.Type), a.text("object_id", &p.Object, maxName), read(a, "action", &p.Action),
		read(a, target, &p.Target))
	kind, supported := sharedKinds[p.Type]
	switch {
	case err != nil:
		return err
	case a.has("target_project") && a.scalar("target_project") != a.scalar(target):
		return cluster.Errorf(cluster.Invalid, "'target_project' and 'target_tenant' do not match")
	case !supported:
		return invalid("object_type '%s' is not supported: the types are network, security_group and address_group", clip(string(p.Type)))
	case p.Target == cluster.AllProjects && !c.Admin():
		return deniedAttribute(rule, "target_tenant")
	}
	switch owner, ok := v.OwnerOf(p.Type, p.Object); {
	case ok && c.Sees(owner):
		return nil
	case ok && seesSharedObject(v, c, p):
		return invalid("Only admins can manipulate policies on objects they do not own")
	}
	return missing(kind, clip(p.Object))
}

// seesSharedObject reports whether the object of a policy is visible to a caller who does not own it.
func seesSharedObject(v *cluster.View, c *rest.Caller, p *cluster.RBACPolicy) bool {
	if n, ok := v.Network(cluster.NetworkID(p.Object)); ok {
		return seesNetwork(v, c, n)
	}
	return v.SharedByPolicy(c.ProjectID(), p.Object)
}
