package compute

import "github.com/kilonova/kilonova/cluster"

// checkPowerSettings checks what new metadata changes about a server's start and shutdown. The start
// order and delay hold up the servers of other projects, so only administrators may set them.
func (c *call) checkPowerSettings(old, next map[string]string) error {
	for _, key := range []string{cluster.KeyStartOrder, cluster.KeyStartDelay, cluster.KeyShutdownTimeout, cluster.KeyOnShutdownTimeout} {
		if next[key] == old[key] {
			continue
		}
		if err := cluster.CheckPowerSetting(key, next[key]); err != nil {
			return err
		}
		if c.reservedKey(key) {
			return cluster.Errorf(cluster.Forbidden, "Only administrators can change %s, because it holds up other projects' servers.", key)
		}
	}
	return nil
}

// reservedKey reports whether the caller may not change a metadata key.
func (c *call) reservedKey(key string) bool {
	return (key == cluster.KeyStartOrder || key == cluster.KeyStartDelay) && !c.Caller.Admin()
}
