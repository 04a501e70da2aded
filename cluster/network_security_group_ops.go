package cluster

// PutSecurityGroup creates or updates a security group. As in Neutron, a new group has rules that
// allow all egress. The default group cannot be renamed, and no other group may have its name.
// Stateless cannot change while a port uses the group.
type PutSecurityGroup struct {
	Group SecurityGroup `json:"group"`
}

// DeleteSecurityGroup deletes a security group, its rules, and the rules of other groups that refer
// to it. It is refused with Conflict while a port uses the group. Deleting a project's default
// group resets it to the initial rules, which depend on Settings.NeutronDefaults.
type DeleteSecurityGroup struct {
	ID SecurityGroupID `json:"id"`
}

// CreateSecurityGroupRule adds a rule to a project's security group. It is refused with Conflict if
// the group has a rule for the same traffic.
type CreateSecurityGroupRule struct {
	Project ProjectID         `json:"project"`
	Rule    SecurityGroupRule `json:"rule"`
}

// DeleteSecurityGroupRule removes a rule from a group of a project.
type DeleteSecurityGroupRule struct {
	Project ProjectID           `json:"project"`
	ID      SecurityGroupRuleID `json:"id"`
}

// Kind implements Op.
func (*PutSecurityGroup) Kind() Kind        { return 140 }
func (*DeleteSecurityGroup) Kind() Kind     { return 141 }
func (*CreateSecurityGroupRule) Kind() Kind { return 142 }
func (*DeleteSecurityGroupRule) Kind() Kind { return 143 }
