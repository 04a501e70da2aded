package identity

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// The resource options that have an effect.
const (
	immutable    = "immutable"     // a project, domain or role cannot be changed or deleted
	lockPassword = "lock_password" // a user cannot change their own password
)

// The options for multi-factor authentication.
const (
	mfaEnabled = cluster.OptionMFAEnabled
	mfaRules   = cluster.OptionMFARules
)

// userOptions are the options of a user. The ignore_* ones exempt a user from policies that the
// cluster applies to nobody, so they hold for every user.
var userOptions = []string{
	lockPassword, "ignore_change_password_upon_first_use", "ignore_password_expiry",
	"ignore_lockout_failure_attempts", "ignore_user_inactivity", mfaEnabled, mfaRules,
}

// options are resource options as a client sends them. Options that it does not send keep their
// values, and null removes one.
type options map[string]any

// check refuses options that the kind of resource does not have, and values that cannot take effect.
func (o options) check(kind string, known ...string) error {
	for _, name := range slices.Sorted(maps.Keys(o)) {
		_, isBool := o[name].(bool)
		rules, isList := o[name].([]any)
		switch {
		case !slices.Contains(known, name):
			return invalid("options", "'%.80s' is not an option of a %s", name, kind)
		case o[name] == nil:
		case name == mfaRules && !isList:
			return invalid("options", "'%s' must be a list or null", name)
		case name == mfaRules:
			if err := checkAuthRules(rules); err != nil {
				return err
			}
		case !isBool:
			return invalid("options", "'%s' must be true, false or null", name)
		}
	}
	return nil
}

// over returns the options that result from sending o to a resource that has old.
func (o options) over(old map[string]any) map[string]any {
	all := maps.Clone(orEmpty(old))
	for name, value := range o {
		if all[name] = value; value == nil {
			delete(all, name)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// apply changes stored options.
func (o options) apply(to *cluster.Attributes) { *to = attributesOf(o.over(optionsIn(*to))) }

// optionsIn reads stored options.
func optionsIn(a cluster.Attributes) map[string]any {
	all := map[string]any{}
	_ = json.Unmarshal([]byte(a), &all) // fails only for the empty text: Apply checked all others
	return all
}

// checkMutable refuses a change to an immutable resource. The only request allowed is the one that
// turns the option off and does nothing else.
func checkMutable(kind, id string, stored map[string]any, in *sent, o options) error {
	value, named := o[immutable]
	if stored[immutable] != true || named && value != true && len(in.all) == 1 {
		return nil
	}
	return cluster.Errorf(cluster.Forbidden,
		"Cannot modify immutable resource %s %s. First set its option `immutable` to false, in a request of its own.", kind, id)
}

// checkDeletable refuses to delete an immutable resource.
func checkDeletable(kind, id string, stored map[string]any) error {
	if stored[immutable] != true {
		return nil
	}
	return cluster.Errorf(cluster.Forbidden, "Cannot delete immutable resource %s %s. First set its option `immutable` to false.", kind, id)
}
