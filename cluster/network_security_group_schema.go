package cluster

import "github.com/tidwall/btree"

// securityTables holds security groups and their rules.
type securityTables struct {
	securityGroups btree.Map[SecurityGroupID, *SecurityGroup]
	groupsOwned    btree.Map[string, SecurityGroupID] // project, group
	securityRules  btree.Map[SecurityGroupRuleID, *SecurityGroupRule]
	rulesOf        btree.Map[string, SecurityGroupRuleID] // group, rule
	rulesNaming    btree.Map[string, SecurityGroupRuleID] // remote group, rule
	portsWith      index[groupPort]                       // by group and port
	defaultsOf     btree.Map[string, ProjectID]           // ID of a project's default group, or of one of its initial rules
}

func (securityTables) commands() []commandDef {
	return []commandDef{
		op("PutSecurityGroup", networkState.saveSecurityGroup).
			guards(ungated, keepsCopies, noServer),
		op("DeleteSecurityGroup", networkState.deleteSecurityGroup).
			guards(ungated, keepsCopies, noServer),
		op("CreateSecurityGroupRule", networkState.createSecurityRule).
			guards(ungated, keepsCopies, noServer),
		op("DeleteSecurityGroupRule", networkState.deleteSecurityRule).
			guards(ungated, keepsCopies, noServer),
	}
}

func (securityTables) tables() []tableDef {
	return []tableDef{
		stored(70, func(t *tables) *btree.Map[SecurityGroupID, *SecurityGroup] { return &t.securityGroups },
			networkState.putSecurityGroup),
		stored(71, func(t *tables) *btree.Map[SecurityGroupRuleID, *SecurityGroupRule] { return &t.securityRules },
			networkState.putSecurityRule),
		derived("security groups of projects",
			func(t *tables) *btree.Map[string, SecurityGroupID] { return &t.groupsOwned }),
		derived("rules of security groups", func(t *tables) *btree.Map[string, SecurityGroupRuleID] { return &t.rulesOf }),
		derived("rules that name security groups",
			func(t *tables) *btree.Map[string, SecurityGroupRuleID] { return &t.rulesNaming }),
		ordered("ports of security groups", func(t *tables) *index[groupPort] { return &t.portsWith }, groupPortOrder()),
		derived("default security groups and rules", func(t *tables) *btree.Map[string, ProjectID] { return &t.defaultsOf }),
	}
}
