package reconcile

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// changeMedia gives a running guest the CD-ROMs that the state has for it. A failure never puts the
// instance in error.
func (j *job) changeMedia(ctx context.Context, g virt.Guest) error {
	driver, able := j.loop.Driver.(virt.MediaChanger)
	if !able || g.Layout == nil || len(g.Layout.Media) == 0 {
		return nil
	}
	err := driver.ChangeMedia(ctx, g)
	switch {
	case err == nil, errors.Is(err, virt.ErrUnavailable), errors.Is(err, virt.ErrNotRunning), errors.Is(err, virt.ErrNotFound):
		return err
	case j.in.Mode.FormerMedia != nil:
		return j.declineMedium(ctx, err)
	}
	j.loop.Log.Warn("failed to update CD-ROM drives, the guest gets its media at its next start", "instance", j.id, "err", err)
	return nil
}

// declineMedium undoes the change of medium that is in progress, because of an error.
func (j *job) declineMedium(ctx context.Context, cause error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return cause
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	op := &cluster.DeclineMedium{Node: j.loop.Node, ID: j.id, Generation: j.in.Generation, Reason: clip(cause.Error())}
	if err := loop.Propose(ctx, j.loop.Cluster, op); err != nil {
		return fmt.Errorf("%w: report the failed change of medium: %w", virt.ErrUnavailable, err)
	}
	return errNotOurs
}
