package compute

import "github.com/kilonova/kilonova/cluster"

// checkOwnKeys checks what new metadata changes about the keys that Kilonova acts on. A mistyped
// value would read as false, and so turn a protection off.
func (c *call) checkOwnKeys(old, next map[string]string) error {
	for _, key := range []string{cluster.KeyHA, cluster.KeyDisposable, cluster.KeyHotAdd} {
		if _, ok := cluster.ParseBool(next[key]); !ok && next[key] != "" && next[key] != old[key] {
			return bad("Invalid metadata: %s must be true or false.", key)
		}
	}
	return c.checkPowerSettings(old, next)
}
