package reconcile

import (
	"context"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Disks keeps a damaged disk from being used while it has another copy, and keeps such copies.
type Disks interface {
	// BeforeUse checks the disks of a guest that is off before it is built or started. built says that
	// it has a domain of its epoch, and starts that it is about to be started.
	BeforeUse(ctx context.Context, in *cluster.Instance, built, starts bool) error

	// MarkStopped records the disks of a guest that stays off, so that BeforeUse notices a change.
	MarkStopped(in *cluster.Instance)

	// BeforeRemove saves what is still needed of the disks up to an epoch. They must stay after an error.
	BeforeRemove(id cluster.InstanceID, through uint64) error
}

// doChecked is do for the job's action at an index, with the calls of Disks that belong to it. The time
// of a check grows with the disks, so it is outside the action's time limit.
func (j *job) doChecked(ctx context.Context, i int, o *outcome) (err error) {
	a, disks := j.actions[i], j.loop.Disks
	if disks == nil {
		return j.do(ctx, a, o)
	}
	starts := slices.ContainsFunc(j.actions, func(a virt.Action) bool { return a.Kind == virt.ActionStart })
	switch {
	case a.Kind == virt.ActionRemoveDisks:
		err = disks.BeforeRemove(a.ID, a.Stamp.Epoch)
	case i == slices.IndexFunc(j.actions, func(a virt.Action) bool { return a.Kind == virt.ActionBuild || a.Kind == virt.ActionStart }):
		err = otherwise(disks.BeforeUse(ctx, j.in, j.seen.Stamp.Epoch == j.in.Epoch, starts))
	}
	if err == nil {
		err = j.do(ctx, a, o)
	}
	if err == nil && !starts && o.domain != nil && o.domain.Power == virt.PowerOff && (a.Kind == virt.ActionBuild || a.Kind == virt.ActionSave) {
		disks.MarkStopped(j.in)
	}
	return err
}

// removeDisks carries out an ActionRemoveDisks.
func (j *job) removeDisks(ctx context.Context, a virt.Action) error {
	release := j.loop.ReleaseDisks
	if release == nil {
		release = func(_ context.Context, _ virt.Tombstone, remove func() error) error { return remove() }
	}
	return release(ctx, virt.Tombstone{Instance: a.ID, Node: j.loop.Node, Epoch: a.Stamp.Epoch, Keep: a.Keep}, func() error {
		if before := j.loop.BeforeRemoveDisks; before != nil {
			before(ctx, a.ID, a.Stamp.Epoch, a.Keep)
		}
		return j.loop.Driver.RemoveDisks(ctx, a.ID, a.Stamp.Epoch, a.Keep)
	})
}
