package reconcile

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// resizeWarning is what the report of a generation says about its live resize.
type resizeWarning struct {
	generation uint64
	text       string
}

// grow carries out the live resize of a running guest, if it has one. The disk comes last, because it
// cannot shrink again. A failure ends the resize, and leaves the instance active.
func (j *job) grow(ctx context.Context, o *outcome) error {
	was, now := j.in.Mode.GrowsFrom, &j.in.Spec.Flavor
	if was == nil {
		return nil
	}
	has := cluster.GuestSize{VCPUs: was.VCPUs, MemoryMiB: was.MemoryMiB}
	var err error
	if to := (cluster.GuestSize{VCPUs: now.VCPUs, MemoryMiB: now.MemoryMiB}); to != has {
		err = virt.ErrUnsupported
		if driver, ok := j.loop.Driver.(virt.Grower); ok {
			from := has
			if has, err = driver.Grow(ctx, j.id, from, to); err == nil {
				o.warning = driver.BringOnline(ctx, j.id, from, to)
			}
		}
	}
	if err == nil {
		err = j.growOwnDisks(ctx)
	}
	switch {
	case err == nil, errors.Is(err, virt.ErrUnavailable), errors.Is(err, virt.ErrNotRunning), errors.Is(err, virt.ErrNotFound):
		return err
	case ctx.Err() != nil: // The outcome is unknown.
		return fmt.Errorf("%w: %w", virt.ErrUnavailable, err)
	}
	j.loop.Log.Warn("failed to resize running instance, ending the resize", "instance", j.id, "err", err)
	op := &cluster.DeclineLiveResize{Node: j.loop.Node, ID: j.id, Generation: j.in.Generation, Has: has, Reason: clip(err.Error())}
	if err := loop.Propose(ctx, j.loop.Cluster, op); err != nil {
		return fmt.Errorf("%w: report the failed resize: %w", virt.ErrUnavailable, err)
	}
	return errNotOurs
}
