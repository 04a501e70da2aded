package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

const ownPrefix = "kilonova:"

// explicit is the query of a request that may remove a protection or a template; see rest.Explicit.
const explicit = "?kilonova:explicit=true"

// ownProperties are the keys that Kilonova acts on, by the kind of object.
var ownProperties = map[string][]string{
	"server": cluster.ServerKeys,
	"flavor": {cluster.KeyHA, cluster.KeyDisposable, cluster.KeyHAPriority, cluster.KeyReplicas, cluster.KeyHotAdd, cluster.KeyPool, ownPrefix + "root_volume_type",
		cluster.KeyCPUFlags, cluster.KeyNested, cluster.KeyRebalance,
		cluster.KeyStartOrder, cluster.KeyStartDelay, cluster.KeyShutdownTimeout, cluster.KeyOnShutdownTimeout},
	"volume": cluster.VolumeKeys,
}

// properties reads the values of --property, and warns of those that look like Kilonova's own but
// would have no effect. They are sent all the same, because a newer cluster may know them.
func (c *cloud) properties(kind string, args []string) (map[string]string, error) {
	all, err := pairs("property", args)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if warning := propertyWarning(kind, key, all[key]); warning != "" {
			c.Note("Warning: %s", warning)
		}
	}
	return all, err
}

// propertyChange is what the flags of a "set" command say about properties.
type propertyChange struct{ set, remove []string }

func (q *propertyChange) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&q.set, "property", nil, "property KEY=VALUE to add or change; may be given more than once")
	cmd.Flags().StringArrayVar(&q.remove, "remove-property", nil, "key of a property to remove; may be given more than once")
}

// read returns the properties to set.
func (q *propertyChange) read(c *cloud, kind string) (map[string]string, error) {
	set, err := c.properties(kind, q.set)
	for _, key := range q.remove {
		if _, both := set[key]; both {
			return nil, usagef("%s is given to both --property and --remove-property", key)
		}
	}
	return set, err
}

func propertyWarning(kind, key, value string) string {
	known := ownProperties[kind]
	if slices.Contains(known, key) {
		if kind == "flavor" && cluster.CheckPowerSetting(key, value) != nil {
			return "the property " + key + " does not take the value \"" + value + "\"."
		}
		if _, ok := cluster.ParseBool(value); !ok && (key == cluster.KeyHA || key == cluster.KeyDisposable || key == cluster.KeyHotAdd) {
			return "the property " + key + " takes true or false, so the value \"" + value + "\" has no effect."
		}
		return ""
	}
	const maxTypos = 2
	lower := strings.ToLower(strings.TrimSpace(key))
	warning := "the property " + key + " has no effect on this " + kind + "."
	if len(known) > 0 {
		if nearest, edits := usertext.Nearest(key, known); edits <= maxTypos {
			return warning + " Did you mean " + nearest + "?"
		}
		warning += " Kilonova's properties are " + strings.Join(known, ", ") + "."
	}
	if strings.HasPrefix(lower, ownPrefix) {
		return warning
	}
	return ""
}
