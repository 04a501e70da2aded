package crash

import (
	"context"
	"fmt"
)

// hardwareOperations make, move and delete servers with dedicated hardware.
func hardwareOperations() []operation {
	resized, failed := []string{"VERIFY_RESIZE"}, []string{"ERROR"}
	resize := step{act("resize", map[string]any{"flavorRef": "gpu-large"}), "VERIFY_RESIZE"}
	live := step{act("os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"}), "ACTIVE"}
	all := []operation{
		{name: "create-gpu", action: "create", flavor: "gpu", do: step{createServer, "ACTIVE"}, done: active, undone: failed, makes: true},
		{name: "resize-gpu", action: "resize", flavor: "gpu", do: resize, done: resized, undone: active},
		{name: "resize-gpu-revert", action: "revertResize", flavor: "gpu", before: []step{resize}, do: step{act("revertResize", nil), "ACTIVE"},
			done: active, undone: resized, anew: true},
		{name: "migrate-gpu", action: "migrate", flavor: "gpu", do: step{act("migrate", nil), "VERIFY_RESIZE"}, done: resized, undone: active},
		{name: "live-migrate-pinned", action: "live-migration", flavor: "pinned", do: live, done: active, undone: active, memory: true},
		{name: "evacuate-gpu", action: "evacuate", flavor: "gpu", do: step{evacuateLost, "ACTIVE"},
			done: active, undone: failed, away: true, anew: true},
		{name: "delete-gpu", action: "delete", flavor: "gpu", do: step{destroyServer, ""}, done: gone, undone: gone},
	}
	for i := range all {
		all[i].also = hasHardware
	}
	return all
}

// hasHardware returns an error if the trial's guest runs without dedicated hardware.
func hasHardware(_ context.Context, p *trial) error {
	p.runner.cluster.catchUp(p.runner.cluster.peers...)
	for host, h := range p.runner.cluster.runHistory.On(p.id) {
		if h.Runs() && len(h.Machine.Dedicated) == 0 {
			return fmt.Errorf("it runs on %s without dedicated hardware", host)
		}
	}
	return nil
}
