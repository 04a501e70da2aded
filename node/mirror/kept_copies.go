package mirror

import (
	"context"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// Copies protects the last consistent state of replicas; see cluster.KeptCopy.
type Copies interface {
	// BeforeWrite is called on a replica's node before one of its disks is opened, or with rebuild before
	// it is built from an old copy. The error is Conflict while the disk's state is being saved, and
	// NoRoom if it cannot be saved.
	BeforeWrite(ctx context.Context, view *cluster.View, in *cluster.Instance, disk virt.DiskID, rebuild bool) error

	// Verify returns an error unless the disks of a running guest are free of I/O errors, and with readAll
	// can be mapped and read in full. It reports damage to the cluster.
	Verify(ctx context.Context, id cluster.InstanceID, readAll bool) error
}

func (r *Receiver) beforeWrite(ctx context.Context, view *cluster.View, in *cluster.Instance, disk virt.DiskID, rebuild bool) error {
	if r.Copies == nil {
		return nil
	}
	return r.Copies.BeforeWrite(ctx, view, in, disk, rebuild)
}

// keptThere returns the kept copies that a resynchronization of the replica could overwrite.
func (c *replicaLink) keptThere() []cluster.KeptCopy {
	view, _ := c.sender.Cluster.Latest()
	in, ok := view.Instance(c.in.ID)
	if !ok || c.sender.Copies == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(in.Copies.Kept), func(k cluster.KeptCopy) bool { return k.Node != c.in.Replica.Node || k.Pinned })
}

// awaitsSaving handles an error from the replica's node, and reports whether the next attempt is only
// waiting for the replica's last consistent state to be saved. If that state cannot be saved, it is
// discarded once this node's disks have passed their check.
func (c *replicaLink) awaitsSaving(ctx context.Context, err error, readAll bool) bool {
	var refusal *cluster.Error
	kept := c.keptThere()
	switch {
	case errors.Is(err, virt.ErrDamaged):
		c.verify(ctx, true)
	case len(kept) == 0 || !errors.As(err, &refusal):
	case refusal.Code == cluster.Conflict:
		return true
	case refusal.Code == cluster.NoRoom && c.verify(ctx, readAll):
		discard := &cluster.DiscardCopy{ID: c.in.ID, Copy: kept[0].Number, Node: c.sender.Node, Note: cluster.OneLine(refusal.Message)}
		return loop.Propose(ctx, c.sender.Cluster, discard) == nil
	}
	return false
}

func (c *replicaLink) verify(ctx context.Context, readAll bool) bool {
	if c.sender.Copies == nil {
		return false
	}
	err := c.sender.Copies.Verify(ctx, c.in.ID, readAll)
	if err != nil && ctx.Err() == nil {
		c.log.Warn("failed to verify the guest's disks, their other copies are kept", "err", err)
	}
	return err == nil
}
