package cluster

import (
	"cmp"
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// QoSPolicyID identifies a QoS policy of the network service.
type QoSPolicyID string

// QoSPolicy limits and marks the traffic of the ports, networks and floating IPs that name it.
type QoSPolicy struct {
	ID          QoSPolicyID `json:"id"`
	Revision    uint64      `json:"revision"`
	Project     ProjectID   `json:"project"`
	Name        string      `json:"name,omitempty"`
	Description string      `json:"description,omitempty"`
	Shared      bool        `json:"shared,omitempty"`  // every project may use it
	Default     bool        `json:"default,omitempty"` // the project's new networks get it
	Rules       []QoSRule   `json:"rules,omitempty"`   // at most one of each type and direction
	Tags        []string    `json:"tags,omitempty"`
	Created     Time        `json:"created"`
	Updated     Time        `json:"updated"`
}

// QoSRuleType is Neutron's name for a type of rule.
type QoSRuleType string

// The types of rules.
const (
	BandwidthLimit QoSRuleType = "bandwidth_limit"
	DSCPMarking    QoSRuleType = "dscp_marking"
)

// QoSRule is a bandwidth limit or a DSCP mark. A kilobit is 1,000 bits.
type QoSRule struct {
	ID         string      `json:"id"`
	Type       QoSRuleType `json:"type"`
	Direction  Direction   `json:"direction"`             // as the guest sees it; Egress for a mark
	MaxKbps    int64       `json:"max_kbps,omitempty"`    // 0: no limit
	BurstKbits int64       `json:"burst_kbits,omitempty"` // 0: a default
	DSCP       int         `json:"dscp,omitempty"`
}

// MaxQoSKbps is the largest limit and burst, as in Neutron.
const MaxQoSKbps = 1<<31 - 1

// DSCPMarks returns the code points that a rule can set, which are those of Neutron.
func DSCPMarks() []int {
	return []int{0, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30, 32, 34, 36, 38, 40, 44, 46, 48, 56}
}

// PutQoSPolicy creates or replaces a QoS policy with its rules.
type PutQoSPolicy struct {
	Policy QoSPolicy `json:"policy"`
}

// DeleteQoSPolicy deletes a QoS policy. Conflict while something names it.
type DeleteQoSPolicy struct {
	ID       QoSPolicyID `json:"id"`
	Revision uint64      `json:"revision,omitempty"` // Stale unless it is the policy's; 0: any
}

// Kind implements Op.
func (*PutQoSPolicy) Kind() Kind    { return 580 }
func (*DeleteQoSPolicy) Kind() Kind { return 581 }

// qosPolicyTables holds QoS policies.
type qosPolicyTables struct {
	qosPolicies btree.Map[QoSPolicyID, *QoSPolicy]
}

func (qosPolicyTables) commands() []commandDef {
	return []commandDef{
		op("PutQoSPolicy", networkState.saveQoSPolicy).
			guards(commandSet15, keepsCopies, noServer),
		op("DeleteQoSPolicy", networkState.deleteQoSPolicy).
			guards(commandSet15, keepsCopies, noServer),
	}
}

func (qosPolicyTables) tables() []tableDef {
	return []tableDef{
		stored(124, func(t *tables) *btree.Map[QoSPolicyID, *QoSPolicy] { return &t.qosPolicies }, networkState.putQoSPolicy),
	}
}

func (s networkState) putQoSPolicy(p *QoSPolicy) { s.t.qosPolicies.Set(p.ID, p) }

// QoSPolicy finds a QoS policy by ID.
func (v *View) QoSPolicy(id QoSPolicyID) (*QoSPolicy, bool) { return tablesOf(v).qosPolicies.Get(id) }

// QoSPolicies yields every QoS policy, by ID.
func (v *View) QoSPolicies() iter.Seq[*QoSPolicy] { return values(&tablesOf(v).qosPolicies) }

// QoSRules returns the rules of a port's own policy, or else those of its network's. The port of a
// floating IP has the floating IP's policy as its own. A router's ports have none.
func (v *View) QoSRules(p *Port) []QoSRule {
	t := tablesOf(v)
	if t.qosPolicies.Len() == 0 {
		return nil
	}
	own := p.QoSPolicy
	if f, ok := t.floatingIPOfPort(p); ok {
		own = f.QoSPolicy
	} else if t.isServicePort(p) {
		return nil
	}
	n, _ := lookup(&t.networks, p.Network)
	policy, _ := lookup(&t.qosPolicies, cmp.Or(own, n.QoSPolicy))
	return policy.Rules
}

func (s networkState) saveQoSPolicy(o *PutQoSPolicy) ([]string, *Error) {
	p := o.Policy
	old, exists := lookup(&s.t.qosPolicies, p.ID)
	if err := firstOf(
		checkID("QoS policy", p.ID),
		checkText("The QoS policy's name", p.Name),
		checkLines("The QoS policy's description", p.Description, maxText),
		checkNetworkTags("The QoS policy's tags", p.Tags, true),
		revised("QoS policy", string(p.ID), p.Revision, old.Revision, exists),
		s.identity().checkProjectIs(p.Project),
		checkQoSRules(p.Rules),
	); err != nil {
		return nil, err
	}
	if exists && p.Project != old.Project {
		return nil, Errorf(Invalid, "The project of a QoS policy cannot be changed.")
	}
	if other := s.t.defaultQoSPolicy(p.Project); p.Default && other != "" && other != p.ID {
		return nil, Errorf(Conflict, "Project %s already has the default QoS policy %s.", p.Project, other).
			WithReason("QoSPolicyDefaultAlreadyExists")
	}
	users := s.t.qosUsers(p.ID)
	if i := slices.IndexFunc(users, func(u qosUser) bool { return u.project != p.Project }); i >= 0 && old.Shared && !p.Shared {
		return nil, users[i].conflict(p.ID)
	}
	p.Revision, p.Created, p.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.putQoSPolicy(&p)
	if !slices.Equal(old.Rules, p.Rules) {
		for _, u := range users {
			s.segmentChanged(u.network) // which includes the routers that hold its floating IPs
		}
	}
	return []string{string(p.ID)}, nil
}

func checkQoSRules(rules []QoSRule) *Error {
	for i, r := range rules {
		if err := firstOf(
			checkID("QoS rule", r.ID),
			oneOf("The rule's type", r.Type, BandwidthLimit, DSCPMarking),
			oneOf("The rule's direction", r.Direction, Ingress, Egress),
			checkAmount("max_kbps", r.MaxKbps, 0, MaxQoSKbps),
			checkAmount("max_burst_kbps", r.BurstKbits, 0, MaxQoSKbps),
		); err != nil {
			return err
		}
		if !slices.Contains(DSCPMarks(), r.DSCP) {
			return InvalidInput("dscp_mark", "%d is not one of %v.", r.DSCP, DSCPMarks())
		}
		if slices.ContainsFunc(rules[:i], func(other QoSRule) bool { return other.Type == r.Type && other.Direction == r.Direction }) {
			return Errorf(Conflict, "The policy already has a %s rule for %s traffic.", r.Type, r.Direction).WithReason("QoSRulesConflict")
		}
	}
	return nil
}

func (s networkState) deleteQoSPolicy(o *DeleteQoSPolicy) ([]string, *Error) {
	p, ok := lookup(&s.t.qosPolicies, o.ID)
	if err := checkDeletable("QoS policy", string(o.ID), o.Revision, p.Revision, ok); err != nil {
		return nil, err
	}
	if users := s.t.qosUsers(o.ID); len(users) > 0 {
		return nil, users[0].conflict(o.ID)
	}
	s.t.qosPolicies.Delete(o.ID)
	return []string{string(o.ID)}, nil
}

// qosUser is a network, a port or a floating IP that names a policy.
type qosUser struct {
	kind, id string
	project  ProjectID
	network  NetworkID
}

func (u qosUser) conflict(policy QoSPolicyID) *Error {
	return Errorf(Conflict, "QoS policy %s is used by %s %s.", policy, u.kind, u.id).WithReason("QosPolicyInUse")
}

// qosUsers reads all ports. Only administrators change policies, which is too rare for an index.
func (t *tables) qosUsers(id QoSPolicyID) (users []qosUser) {
	for n := range values(&t.networks) {
		if n.QoSPolicy == id {
			users = append(users, qosUser{"network", string(n.ID), n.Project, n.ID})
		}
	}
	for p := range values(&t.ports) {
		if p.QoSPolicy == id {
			users = append(users, qosUser{"port", string(p.ID), p.Project, p.Network})
		}
	}
	for f := range values(&t.floatingIPs) {
		if f.QoSPolicy == id {
			users = append(users, qosUser{"floating IP", string(f.ID), f.Project, f.Network})
		}
	}
	return users
}

func (t *tables) defaultQoSPolicy(project ProjectID) QoSPolicyID {
	for p := range values(&t.qosPolicies) {
		if p.Default && p.Project == project {
			return p.ID
		}
	}
	return ""
}

// checkQoSPolicyExists checks the policy that a record names, if any.
func (t *tables) checkQoSPolicyExists(id QoSPolicyID) *Error {
	if _, ok := t.qosPolicies.Get(id); !ok && id != "" {
		return missing("QoS policy", clip(string(id), maxID)).WithReason("QosPolicyNotFound")
	}
	return nil
}

// checkPortQoS refuses a policy on a port whose traffic no host would shape.
func (t *tables) checkPortQoS(old, p *Port) *Error {
	switch {
	case p.QoSPolicy == "":
		return nil
	case t.isServicePort(old):
		return Errorf(Invalid, "The ports of routers and floating IPs cannot have a QoS policy. Set it on the floating IP instead.")
	}
	return firstOf(t.checkQoSPolicyExists(p.QoSPolicy), t.checkSwitched(p, "have a QoS policy"))
}

// checkSwitched refuses an action on a port whose frames do not pass its network's switch.
func (t *tables) checkSwitched(p *Port, action string) *Error {
	n, _ := lookup(&t.networks, p.Network)
	if _, attached := t.instances.Get(InstanceID(p.Device)); attached && !p.Switched && n.Type == NetworkFlat {
		return Errorf(Conflict, "Port %s cannot %s, because an earlier release attached it. Detach it and attach it again.", p.ID, action)
	}
	if p.Binding.Direct {
		return Errorf(Invalid, "Port %s cannot %s, because its vnic_type is direct.", p.ID, action)
	}
	return nil
}

// checkQoSPoliciesUnused refuses to delete a project whose policies other projects use.
func (t *tables) checkQoSPoliciesUnused(project ProjectID) *Error {
	for _, p := range t.qosPoliciesOf(project) {
		if users := t.qosUsers(p.ID); len(users) > 0 {
			return users[0].conflict(p.ID)
		}
	}
	return nil
}

func (t *tables) qosPoliciesOf(project ProjectID) []*QoSPolicy {
	return chosen(&t.qosPolicies, func(p *QoSPolicy) bool { return p.Project == project })
}

// qosPolicies checks that policies have a project, and that the policies of other records exist.
func (c *verifier) qosPolicies() {
	t := tablesOf(c.v)
	for p := range values(&t.qosPolicies) {
		c.projectExists("QoS policy "+string(p.ID), p.Project)
	}
	named := func(user string, id QoSPolicyID) {
		if t.checkQoSPolicyExists(id) != nil {
			c.fail("%s names QoS policy %s, which does not exist", user, id)
		}
	}
	for n := range values(&t.networks) {
		named(string(n.ID), n.QoSPolicy)
	}
	for p := range values(&t.ports) {
		named(string(p.ID), p.QoSPolicy)
	}
	for f := range values(&t.floatingIPs) {
		named(string(f.ID), f.QoSPolicy)
	}
}
