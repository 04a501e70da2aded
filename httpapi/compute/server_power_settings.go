package compute

import "github.com/kilonova/kilonova/cluster"

// checkPowerSettings checks what new metadata changes about a server's start and shutdown. The start
// order and delay hold up the servers of other projects, so only administrators may set them.
func (c *call) checkPowerSettings(old, next map[string]string) error {
	for _, key := range []string{cluster.KeyStartOrder, cluster.KeyStartDelay, cluster.KeyShutdownTimeout, cluster.KeyOnShutdownTimeout} {
		if next[key] == old[key] || next[key] == "" {
			continue
		}
		if err := cluster.CheckPowerSetting(key, next[key]); err != nil {
			return err
		}
		if (key == cluster.KeyStartOrder || key == cluster.KeyStartDelay) && !c.Caller.Admin() {
			return cluster.Errorf(cluster.Forbidden, "Only administrators can set %s, because it holds up other projects' servers.", key)
		}
		if !c.View.AllKnow(cluster.ShutdownCommands) {
			return cluster.Errorf(cluster.Conflict, "%s cannot be set until all nodes are upgraded.", key)
		}
	}
	return nil
}
