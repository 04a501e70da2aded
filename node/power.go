package node

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"time"

	"github.com/kilonova/kilonova/node/power"
	"github.com/kilonova/kilonova/node/roll"
)

// powerFile records the guests that are to start again after a shutdown, in the data directory.
const powerFile = "power.json"

func (n *node) newPowerAgent(driver power.Hypervisor, boot, lastBoot string) *power.Agent {
	cfg := power.Config{
		Node: n.id.Node, ClusterID: n.id.ClusterID, Cluster: n.state, Driver: driver, Ask: n.transport.client.PowerStatus,
		File: n.dir.file(powerFile), Boot: boot, LastBoot: cmp.Or(lastBoot, boot), Timeout: n.cfg.Hypervisor.Shutdown, Log: n.cfg.Log,
	}
	if !n.cfg.Witness { // A witness may be at another site, where nobody would switch it on again.
		cfg.PowerOff = n.powerOffHost
	}
	return power.New(cfg)
}

// powerOffHost runs the host's poweroff hook.
func (n *node) powerOffHost(ctx context.Context) error {
	hooks := roll.Agent{Hooks: absolute(cmp.Or(n.cfg.Hypervisor.HooksDir, defaultHooksDir)), Simulated: n.cfg.Hypervisor.Simulated()}
	command, err := hooks.Command("poweroff")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", []string{roll.HookPath}, time.Second
	if out, err := cmd.CombinedOutput(); err != nil && (cmd.ProcessState == nil || !cmd.ProcessState.Success()) {
		return fmt.Errorf("run the poweroff hook: %w: %s", err, out)
	}
	return nil
}
