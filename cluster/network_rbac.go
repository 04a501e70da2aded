package cluster

import (
	"cmp"
	"iter"
	"slices"

	"github.com/google/uuid"
	"github.com/tidwall/btree"
)

// RBACPolicyID identifies an RBAC policy.
type RBACPolicyID string

// RBACAction is what an RBAC policy allows.
type RBACAction string

// The actions. Only networks can be external.
const (
	AccessAsShared   RBACAction = "access_as_shared"
	AccessAsExternal RBACAction = "access_as_external"
)

// AllProjects is the target of an RBAC policy that applies to every project.
const AllProjects ProjectID = "*"

// RBACPolicy lets a project use a network, security group or address group of another project.
//
// A network's Shared and External attributes are policies for AllProjects, too. Apply keeps the
// attributes and the stored policies in agreement, and the queries on View make up a policy for an
// attribute that has no stored one.
type RBACPolicy struct {
	ID       RBACPolicyID    `json:"id"`
	Revision uint64          `json:"revision"`
	Project  ProjectID       `json:"project"` // that created the policy
	Type     NetworkResource `json:"type"`
	Object   string          `json:"object"`
	Action   RBACAction      `json:"action"`
	Target   ProjectID       `json:"target"`
}

func (p *RBACPolicy) covers(project ProjectID) bool {
	return p.Target == project || p.Target == AllProjects
}

func (p *RBACPolicy) grantKey() string { return key(p.Object, string(p.Action), string(p.Target)) }

// PutRBACPolicy creates a policy, or changes its target. Conflict if that takes away access that a
// project uses.
type PutRBACPolicy struct {
	Policy RBACPolicy `json:"policy"`
}

// DeleteRBACPolicy deletes a policy. Conflict if that takes away access that a project uses.
type DeleteRBACPolicy struct {
	ID RBACPolicyID `json:"id"`
}

// Kind implements Op.
func (*PutRBACPolicy) Kind() Kind    { return 146 }
func (*DeleteRBACPolicy) Kind() Kind { return 147 }

// rbacTables holds RBAC policies.
type rbacTables struct {
	rbacPolicies btree.Map[RBACPolicyID, *RBACPolicy]
	grants       btree.Map[string, RBACPolicyID] // object, action, target
}

func (rbacTables) commands() []commandDef {
	return []commandDef{
		op("PutRBACPolicy", networkState.saveRBACPolicy).
			guards(ungated, keepsCopies, noServer),
		op("DeleteRBACPolicy", networkState.deleteRBACPolicy).
			guards(ungated, keepsCopies, noServer),
	}
}

func (rbacTables) tables() []tableDef {
	return []tableDef{
		stored(121, func(t *tables) *btree.Map[RBACPolicyID, *RBACPolicy] { return &t.rbacPolicies }, networkState.putRBACPolicy),
		derived("RBAC policies of objects", func(t *tables) *btree.Map[string, RBACPolicyID] { return &t.grants }),
	}
}

func (s networkState) putRBACPolicy(p *RBACPolicy) {
	s.t.rbacPolicies.Set(p.ID, p)
	s.t.grants.Set(p.grantKey(), p.ID)
}

// dropRBACPolicies deletes the policies of an object whose key starts with the given parts: the
// object, and optionally the action and the target.
func (s networkState) dropRBACPolicies(parts ...string) {
	for _, p := range collect(resolved(&s.t.grants, &s.t.rbacPolicies, parts[0]+sep)) {
		if slices.Equal(parts, []string{p.Object, string(p.Action), string(p.Target)}[:len(parts)]) {
			s.t.rbacPolicies.Delete(p.ID)
			s.t.grants.Delete(p.grantKey())
		}
	}
}

// granted reports whether a stored policy allows a project an action on an object.
func (t *tables) granted(object string, action RBACAction, project ProjectID) bool {
	if t.grants.Len() == 0 {
		return false
	}
	_, own := t.grants.Get(key(object, string(action), string(project)))
	_, all := t.grants.Get(key(object, string(action), string(AllProjects)))
	return own || all
}

// impliedPolicies returns the policies that a network's attributes stand for and that are not stored.
func (t *tables) impliedPolicies(n *Network) []*RBACPolicy {
	var implied []*RBACPolicy
	add := func(action RBACAction, set bool) {
		if !set || t.granted(string(n.ID), action, AllProjects) {
			return
		}
		id := RBACPolicyID(key(string(n.ID), string(action)))
		for taken := true; taken; { // an implied policy is stored under its ID when its target changes
			id = RBACPolicyID(uuid.NewSHA1(groupSpace, []byte(id)).String())
			_, taken = t.rbacPolicies.Get(id)
		}
		implied = append(implied, &RBACPolicy{ID: id, Revision: n.Revision, Project: n.Project,
			Type: ResourceNetwork, Object: string(n.ID), Action: action, Target: AllProjects})
	}
	add(AccessAsShared, n.Shared)
	add(AccessAsExternal, n.External && !n.ExternalByPolicy)
	return implied
}

// policiesOf returns the stored and the implied policies of an object.
func (t *tables) policiesOf(object string) []*RBACPolicy {
	n, _ := lookup(&t.networks, NetworkID(object))
	return append(collect(resolved(&t.grants, &t.rbacPolicies, object+sep)), t.impliedPolicies(n)...)
}

func (t *tables) rbacPolicy(id RBACPolicyID) (*RBACPolicy, bool) {
	if p, ok := t.rbacPolicies.Get(id); ok {
		return p, true
	}
	for n := range values(&t.networks) {
		for _, p := range t.impliedPolicies(n) {
			if p.ID == id {
				return p, true
			}
		}
	}
	return new(RBACPolicy), false
}

func (t *tables) rbacPolicyCount(project ProjectID) int64 {
	return int64(len(chosen(&t.rbacPolicies, func(p *RBACPolicy) bool { return p.Project == project })))
}

// RBACPolicy finds a stored or implied policy by ID.
func (v *View) RBACPolicy(id RBACPolicyID) (*RBACPolicy, bool) { return tablesOf(v).rbacPolicy(id) }

// RBACPolicies yields every stored and implied policy, by ID.
func (v *View) RBACPolicies() iter.Seq[*RBACPolicy] {
	all := collect(values(&tablesOf(v).rbacPolicies))
	for n := range v.Networks() {
		all = append(all, tablesOf(v).impliedPolicies(n)...)
	}
	slices.SortFunc(all, func(a, b *RBACPolicy) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Values(all)
}

// RBACPolicyCount returns the number of policies that count against a project's quota.
func (v *View) RBACPolicyCount(project ProjectID) int64 { return tablesOf(v).rbacPolicyCount(project) }
