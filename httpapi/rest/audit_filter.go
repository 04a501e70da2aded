package rest

import (
	"cmp"
	_ "embed"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
)

// actionList has a line for each type of object, with its verbs. Tests compare it with the routes and
// with the events that the cluster makes itself.
//
//go:embed audit_actions.txt
var actionList string

// knownActions are the actions that an event can have.
var knownActions = sync.OnceValue(func() (all []string) {
	for line := range strings.Lines(actionList) {
		objectType, verbs, _ := strings.Cut(line, ":")
		for verb := range strings.FieldsSeq(verbs) {
			all = append(all, objectType+"."+verb)
			if verb == "action" { // the body names the verb
				for name, renamed := range bodyActions {
					all = append(all, objectType+"."+cmp.Or(renamed, snakeCase(name)))
				}
			}
		}
	}
	return all
})

func beginsAction(prefix string) bool {
	return slices.ContainsFunc(knownActions(), func(action string) bool { return strings.HasPrefix(action, prefix) })
}

// ActionPrefixes reads filters for the actions of events. Each text has prefixes in any case, separated
// by commas or spaces. A star at the end is dropped, and "instance" stands for "server". No prefixes in
// the result means all actions.
//
// The error, which is Invalid, names the first prefix that begins no action. That prefix is in the result.
func ActionPrefixes(texts ...string) (prefixes []string, err error) {
	all := false
	for text := range strings.FieldsFuncSeq(strings.Join(texts, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		prefix := strings.TrimRight(strings.ReplaceAll(strings.ToLower(text), "-", "_"), "*")
		if objectType, _, _ := strings.Cut(prefix, "."); objectType == "instance" {
			prefix = "server" + strings.TrimPrefix(prefix, objectType)
		}
		if all = all || prefix == ""; !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
		if err == nil && !beginsAction(prefix) {
			err = unknownAction(text, prefix)
		}
	}
	if all {
		return nil, err
	}
	return prefixes, err
}

func unknownAction(text, prefix string) error {
	hint := `Actions begin with the type of an object, such as "server.", "volume.", "node." or "backup".`
	if objectType, _, _ := strings.Cut(prefix, "."); strings.Contains(prefix, "*") {
		hint = "A star can only be at the end. Failures have a filter of their own."
	} else if _, verbs, ok := strings.Cut("\n"+actionList, "\n"+objectType+": "); ok {
		verbs, _, _ = strings.Cut(verbs, "\n")
		hint = "The verbs after " + objectType + ". include " + strings.ReplaceAll(verbs, " ", ", ") + "."
	}
	return cluster.Errorf(cluster.Invalid, "No action begins with %.64q. %s", text, hint)
}
