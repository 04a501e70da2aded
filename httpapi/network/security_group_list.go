package network

import (
	"cmp"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// groupScope selects the security groups that a list is about: the caller's own, those that are
// shared with it and, for administrators, those of other projects. Clients look for "default" by
// name and fail on several results, so the default group of another project is listed only if the
// query names it or its project.
type groupScope struct {
	view    *cluster.View
	caller  *rest.Caller
	query   url.Values
	project cluster.ProjectID // that the query names
	named   string            // the group that the query names
}

func (s *server) groupScope(r *http.Request, groupFilter string) (*groupScope, error) {
	v, c, err := s.reader(r)
	q := r.URL.Query()
	return &groupScope{v, c, q, cluster.ProjectID(cmp.Or(q.Get("project_id"), q.Get("tenant_id"))), q.Get(groupFilter)}, err
}

// allProjects reports whether the list is about every project. If it is, includes selects its
// groups. Otherwise ofProject returns them.
func (s *groupScope) allProjects() bool { return s.caller.Admin() && s.project == "" }

func (s *groupScope) includes(g *cluster.SecurityGroup) bool {
	_, ok := s.view.Project(g.Project)
	return ok && (g.Project == s.caller.ProjectID() || g.Name != cluster.DefaultGroup || string(g.ID) == s.named)
}

func (s *groupScope) ofProject() []*cluster.SecurityGroup {
	var groups []*cluster.SecurityGroup
	if p, ok := s.view.Project(cmp.Or(s.project, s.caller.ProjectID())); ok && s.caller.Sees(p.ID) {
		groups = slices.Collect(s.view.SecurityGroupsOf(p.ID))
	}
	for g := range s.view.SecurityGroupsSharedWith(s.caller.ProjectID()) {
		if !s.caller.Sees(g.Project) && (s.project == "" || s.project == g.Project) {
			groups = append(groups, g)
		}
	}
	return groups
}

// lookUp returns the included groups that have one of the IDs, or a rule with one of them.
func (s *groupScope) lookUp(ids ...string) []*cluster.SecurityGroup {
	var groups []*cluster.SecurityGroup
	for _, id := range ids {
		if rule, ok := s.view.SecurityGroupRule(cluster.SecurityGroupRuleID(id)); ok {
			id = string(rule.Group)
		}
		g, ok := s.view.SecurityGroup(cluster.SecurityGroupID(id))
		if !ok {
			g, ok = s.view.UnchangedDefaultGroup(id)
		}
		if ok && s.includes(g) {
			groups = append(groups, g)
		}
	}
	return uniqueByID(groups, groupID)
}

// unstored returns the caller's default group if it was never changed, and so is in no table.
func (s *groupScope) unstored() []*cluster.SecurityGroup {
	if g, ok := s.view.UnchangedDefaultGroup(string(s.view.DefaultGroupID(s.caller.ProjectID()))); ok {
		return []*cluster.SecurityGroup{g}
	}
	return nil
}

func groupID(g *cluster.SecurityGroup) string { return string(g.ID) }

// groups yields, by ID, groups of the scope that include the marker and all that the query asks for.
func (s *groupScope) groups() iter.Seq[*cluster.SecurityGroup] {
	switch {
	case !s.allProjects():
		return slices.Values(uniqueByID(s.ofProject(), groupID))
	case s.query.Has("id"):
		return slices.Values(s.lookUp(slices.Concat(s.query["id"], s.query["marker"])...))
	}
	return mergeByID(func(yield func(*cluster.SecurityGroup) bool) {
		for g := range s.view.SecurityGroupsFrom(cluster.SecurityGroupID(firstID(s.query))) {
			if s.includes(g) && !yield(g) {
				return
			}
		}
	}, s.unstored(), groupID)
}

// groupRule is a rule with its group.
type groupRule struct {
	group *cluster.SecurityGroup
	rule  *cluster.SecurityGroupRule
}

func (x groupRule) id() string { return string(x.rule.ID) }

// rulesOf returns the rules of groups, by ID.
func (s *groupScope) rulesOf(groups []*cluster.SecurityGroup) []groupRule {
	var rules []groupRule
	for _, g := range groups {
		for _, rule := range s.view.SecurityGroupRules(g) {
			rules = append(rules, groupRule{g, rule})
		}
	}
	return uniqueByID(rules, groupRule.id)
}

// rules is groups for their rules.
func (s *groupScope) rules() iter.Seq[groupRule] {
	switch q := s.query; {
	case !s.allProjects():
		return slices.Values(s.rulesOf(s.ofProject()))
	case q.Has("id") || q.Has("security_group_id"):
		return slices.Values(s.rulesOf(s.lookUp(slices.Concat(q["id"], q["security_group_id"], q["marker"])...)))
	}
	return mergeByID(func(yield func(groupRule) bool) {
		for rule := range s.view.SecurityGroupRulesFrom(cluster.SecurityGroupRuleID(firstID(s.query))) {
			if g, ok := s.view.SecurityGroup(rule.Group); ok && s.includes(g) && !yield(groupRule{g, rule}) {
				return
			}
		}
	}, s.rulesOf(s.unstored()), groupRule.id)
}

func (s *server) listGroups(r *http.Request) (any, error) {
	scope, err := s.groupScope(r, "id")
	if err != nil {
		return nil, err
	}
	return listRecords(r, "security_groups", records[*cluster.SecurityGroup]{
		view: scope.view,
		all:  scope.groups(),
		id:   groupID,
		sees: func(*cluster.SecurityGroup) bool { return true },
		item: func(g *cluster.SecurityGroup) item { return groupItem(scope.view, scope.caller, g) },
		quick: map[string]func(*cluster.SecurityGroup) string{
			"name": func(g *cluster.SecurityGroup) string { return g.Name },
		},
	})
}

func (s *server) listRules(r *http.Request) (any, error) {
	scope, err := s.groupScope(r, "security_group_id")
	if err != nil {
		return nil, err
	}
	return listRecords(r, "security_group_rules", records[groupRule]{
		all:  scope.rules(),
		id:   groupRule.id,
		sees: func(groupRule) bool { return true },
		item: func(x groupRule) item { return ruleItem(x.group, x.rule) },
		quick: map[string]func(groupRule) string{
			"security_group_id": func(x groupRule) string { return string(x.group.ID) },
		},
	})
}
