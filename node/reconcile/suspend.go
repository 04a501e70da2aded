package reconcile

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// declineSuspend handles the error of a save. If the driver has refused it, as for lack of space, the
// guest is unharmed, so its instance stays active and only the action fails.
func (j *job) declineSuspend(ctx context.Context, err error) error {
	refused := errors.Is(err, virt.ErrNoSpace) || errors.Is(err, virt.ErrUnsupported)
	if !refused || j.in.Status.Task != cluster.TaskSuspending {
		return err
	}
	j.loop.Log.Warn("failed to suspend instance, leaving it running", "instance", j.id, "err", err)
	op := &cluster.DeclineSuspend{Node: j.loop.Node, ID: j.id, Generation: j.in.Generation, Reason: err.Error()}
	if err := loop.Propose(ctx, j.loop.Cluster, op); err != nil {
		return err
	}
	return errNotOurs
}
