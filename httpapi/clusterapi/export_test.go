package clusterapi

import (
	"slices"
	"strings"
)

// RemedyActions returns each action once.
func RemedyActions() (all []string) {
	for _, rule := range remedyRules {
		all = append(all, rule.action)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// RemedyCases returns "code action type" for each finding that each remedy cures.
func RemedyCases() (all []string) {
	for _, rule := range remedyRules {
		for code := range strings.FieldsSeq(rule.codes) {
			all = append(all, strings.TrimSpace(code+" "+rule.action+" "+rule.of))
		}
	}
	return all
}
