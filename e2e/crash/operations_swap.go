package crash

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
)

// swapOperations move a server to the node of its replica.
func swapOperations() []operation {
	replicated := []step{{askForReplica, ""}}
	live := step{swap("os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"}), "ACTIVE"}
	return []operation{
		{name: "live-migrate-swap", action: "live-migration", before: replicated, do: live, also: hasReplica, done: active, undone: active, memory: true},
		{name: "migrate-swap", action: "migrate", before: replicated, do: step{swap("migrate", nil), "VERIFY_RESIZE"},
			done: []string{"VERIFY_RESIZE"}, undone: active},
	}
}

// swap is act once the replica is current, which another trial's fault may have interrupted.
func swap(name string, value any) func(context.Context, *trial) error {
	return func(ctx context.Context, p *trial) error {
		if err := p.runner.cluster.poll(ctx, func() error { return hasReplica(ctx, p) }); err != nil {
			return err
		}
		return act(name, value)(ctx, p)
	}
}

func askForReplica(ctx context.Context, p *trial) error {
	body := map[string]any{"metadata": map[string]string{cluster.KeyReplicas: "2"}}
	if err := p.api().post(ctx, "/compute/v2.1/servers/"+p.id+"/metadata", body, nil); err != nil {
		return err
	}
	return p.runner.cluster.poll(ctx, func() error { return hasReplica(ctx, p) })
}

func hasReplica(ctx context.Context, p *trial) error {
	var got struct {
		Replica struct{ State, Why string }
	}
	err := p.api().get(ctx, "/cluster/v1/instances/"+p.id+"/replica", &got)
	if err == nil && got.Replica.State != string(cluster.ReplicaCurrent) {
		err = fmt.Errorf("its replica is %+v", got.Replica)
	}
	return err
}
