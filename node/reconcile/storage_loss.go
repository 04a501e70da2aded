package reconcile

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// killer is a Lease that can kill a guest without the hypervisor, as its watchdog does.
type killer interface {
	Kill(id cluster.InstanceID) error
}

// killWithoutStorage lets the failover of a guest whose storage is lost go on before its domain is
// removed, because libvirt cannot remove it while QEMU waits in the kernel.
func (j *job) killWithoutStorage(ctx context.Context) error {
	k, able := j.loop.Lease.(killer)
	if !able || j.in == nil || !j.in.AwaitsKill(j.loop.Node) {
		return nil
	}
	if err := k.Kill(j.id); err != nil {
		return fmt.Errorf("kill the guest of %s: %w", j.id, err)
	}
	return otherwise(loop.Propose(ctx, j.loop.Cluster, &cluster.ReportGuestKilled{Node: j.loop.Node, ID: j.id, Operation: j.in.Op.ID}))
}
