package restore

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file gives a project's security groups their saved rules.

func (r *projectRestore) ensureRules(saved *cluster.SecurityGroup) error {
	id, _ := r.groupID(saved.ID)
	g, ok := r.view.SecurityGroupOf(r.project, id)
	if !ok {
		return nil
	}
	it, extra := named("security group", g.Name, id), slices.Clone(r.view.SecurityGroupRules(g))
	for port := range r.view.PortsWithGroup(id) {
		r.used[it.id] = r.used[it.id] || port.Project != r.project && !r.keepsIDs
	}
	var missing []cluster.SecurityGroupRule
	for _, rule := range r.saved.Rules {
		if rule.Group != saved.ID {
			continue
		}
		wanted, ok := r.rule(*rule)
		i := slices.IndexFunc(extra, func(present *cluster.SecurityGroupRule) bool {
			return r.inPlace && present.ID == rule.ID && !present.IsInitial() ||
				ok && sameRule(*present, wanted) && (present.ID == wanted.ID || !r.keepsIDs || r.used[it.id])
		})
		if i >= 0 {
			extra = slices.Delete(extra, i, i+1)
		} else if ok {
			missing = append(missing, wanted)
		} else {
			r.note("Security group %s lacks a rule that named a group of another project.", saved.Name)
		}
	}
	for _, rule := range extra {
		op := &cluster.DeleteSecurityGroupRule{Project: r.project, ID: rule.ID}
		if !rule.IsInitial() || r.used[it.id] { // Nobody has added an initial rule.
			r.remove(it, describeRule(rule), op)
		} else if err := r.do(op); err != nil {
			return err
		}
	}
	for _, rule := range missing {
		// The upgrade to 0.7.0 can make an initial rule equal to one that a user had added.
		op := &cluster.CreateSecurityGroupRule{Project: r.project, Rule: rule}
		if e, ok := errors.AsType[*cluster.Error](r.view.Fork().Try(op)); ok && e.Reason == "SecurityGroupRuleExists" {
			continue
		} else if r.used[it.id] {
			r.leave(it, "lacks "+describeRule(&rule))
		} else if err := r.do(op); err != nil {
			return err
		}
	}
	return nil
}

// rule returns a saved rule with its new references, or false if one of them does not exist.
func (r *projectRestore) rule(rule cluster.SecurityGroupRule) (_ cluster.SecurityGroupRule, ok bool) {
	rule.ID = cluster.SecurityGroupRuleID(r.partID(string(rule.ID)))
	rule.Group, ok = r.groupID(rule.Group)
	if rule.RemoteGroup != "" {
		rule.RemoteGroup, ok = r.groupID(rule.RemoteGroup)
	} else if rule.RemoteAddressGroup != "" {
		rule.RemoteAddressGroup, ok = r.addressGroupID(rule.RemoteAddressGroup)
	}
	return rule, ok
}

func sameRule(a, b cluster.SecurityGroupRule) bool {
	a.ID, a.Created = b.ID, b.Created
	return reflect.DeepEqual(a, b)
}

func describeRule(rule *cluster.SecurityGroupRule) string {
	text := fmt.Sprintf("the %s rule for %s", rule.Direction, cmp.Or(rule.Protocol, string(rule.EtherType)))
	if rule.PortMin != nil {
		text += fmt.Sprint(" ", *rule.PortMin)
	}
	return text + " with " + cmp.Or(rule.RemotePrefix, string(rule.RemoteGroup), string(rule.RemoteAddressGroup), "any address")
}
