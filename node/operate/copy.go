package operate

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// maxDisks is how many disks of its own an instance can have.
const maxDisks = 64

// copy makes the disks of an instance here, from those where it comes from. They are made anew however far an earlier attempt came.
func (w *work) copy(ctx context.Context, view *cluster.View, in *cluster.Instance) error {
	if err := w.copyDisks(ctx, view, in); err != nil {
		return err
	}
	if err := w.copyChanges(ctx, view, in); err != nil {
		w.log.Info("failed to copy the record of changed blocks, the next backup reads whole disks", "err", err)
	}
	return nil
}

func (w *work) copyDisks(ctx context.Context, view *cluster.View, in *cluster.Instance) error {
	if err := failpoint.Hit(ctx, pointCopyConfirmed); err != nil {
		return err
	}
	base, err := w.base(ctx, in)
	if err != nil {
		return err
	}
	if in.Swaps() && w.Replicas != nil {
		w.Replicas.HandOver(in)
	}
	if linked, err := linkReplica(ctx, w.Driver, w.Files, view, in); err != nil {
		return err
	} else if linked {
		return failpoint.Hit(ctx, pointCopyDone)
	}
	if err := w.takeVolumes(ctx, view, in); err != nil {
		return err
	}
	if !ownDisks(in) {
		return failpoint.Hit(ctx, pointCopyDone)
	}
	disks, closeAll, err := w.disksOf(ctx, in)
	if err != nil {
		return err
	}
	defer closeAll()
	if err := failpoint.Hit(ctx, pointCopyListed); err != nil {
		return err
	}
	for _, d := range disks {
		if err := w.Driver.Import(ctx, in.ID, in.Op.Move.Epoch, d, base, leastBytes(d.ID, in)); err != nil {
			return overLimit(ctx, err)
		}
		w.progressed()
		w.log.Info("copied a disk", "disk", d.ID, "bytes", disk.Length(d.Extents))
		if err := failpoint.Hit(ctx, pointCopyImported); err != nil {
			return err
		}
	}
	return failpoint.Hit(ctx, pointCopyDone)
}

// takeVolumes copies the files of the volumes here that the instance takes with it. They become the volumes' in the entry that ends the step.
func (w *work) takeVolumes(ctx context.Context, view *cluster.View, in *cluster.Instance) error {
	for v := range view.VolumesOf(in.ID) {
		if !view.VolumeLeaves(v, in) || w.Files == nil {
			continue
		}
		w.note(ctx, "copying volume "+string(v.ID), nil)
		if err := w.Files.Take(ctx, v, w.progressed); err != nil {
			return fmt.Errorf("copy volume %s to this node: %w", v.ID, err)
		}
		w.progressed()
		if err := failpoint.Hit(ctx, pointCopyVolume); err != nil {
			return err
		}
	}
	return nil
}

// ownDisks tells whether an instance has disks besides its volumes.
func ownDisks(in *cluster.Instance) bool {
	return !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral() || in.Spec.Flavor.SwapMiB > 0 && !in.Spec.Boot.IsMoved(cluster.SwapDiskID)
}

// base brings the images here that the instance needs, and gives the one that its root disk lies on.
func (w *work) base(ctx context.Context, in *cluster.Instance) (virt.RootDisk, error) {
	var base virt.RootDisk
	for i, img := range in.Needs() {
		path, format, ok := w.Images.Base(img)
		if !ok {
			err := w.Images.Prepare(ctx, img, func(note string) {
				w.progressed()
				w.note(ctx, note, nil)
			})
			if err != nil {
				return base, fmt.Errorf("fetch image %s: %w", img.Image, err)
			}
			w.progressed()
			path, format, ok = w.Images.Base(img)
		}
		if !ok {
			return base, cluster.Errorf(cluster.Unavailable, "image %s is not on this node yet", img.Image)
		}
		if img.Part == cluster.BootDisk && i < len(in.Images) { // the others are what it is rescued from
			base.Base, base.BaseFormat = path, format
		}
	}
	return base, nil
}

// disksOf opens the disks that are to be copied, here or at the node that the instance comes from.
func (w *work) disksOf(ctx context.Context, in *cluster.Instance) (disks []virt.ExportedDisk, closeAll func(), err error) {
	m := in.Op.Move
	var all []virt.ExportedDisk
	if m.From == w.Node {
		bounded, cancel := context.WithTimeout(ctx, mapTimeout(in.Resources().DiskGiB))
		defer cancel()
		all, err = w.Driver.Export(bounded, in.ID, m.WasDisk)
	} else {
		all, err = w.remoteDisks(ctx, in)
	}
	closeAll = func() {
		for _, d := range all {
			if err := d.Close(); err != nil {
				w.log.Warn("failed to close copied disk, ignoring the error", "disk", d.ID, "err", err)
			}
		}
	}
	if err != nil {
		closeAll()
		return nil, nil, err
	}
	for _, d := range all {
		if d.ID == virt.DiskSwap && in.Spec.LocalDisks(&m.Was).SwapMiB != in.Spec.LocalDisks(&m.Flavor).SwapMiB {
			continue // what it holds is of no use to a guest that was off, and its size is another
		}
		disks = append(disks, d)
	}
	return disks, closeAll, nil
}

// remoteDisks lists the disks of the other node. Their data comes when it is read.
func (w *work) remoteDisks(ctx context.Context, in *cluster.Instance) ([]virt.ExportedDisk, error) {
	from := in.Op.Move.From
	bounded, cancel := context.WithTimeout(ctx, mapTimeout(in.Resources().DiskGiB))
	defer cancel()
	move := peer.Move{Instance: in.ID, Operation: in.Op.ID}
	list, err := w.Sources.Disks(bounded, from, move)
	if err != nil {
		return nil, unreached(err)
	}
	if len(list) > maxDisks {
		return nil, permanentError{fmt.Errorf("node %s reports %d disks for the instance, and the limit is %d", from, len(list), maxDisks)}
	}
	w.progressed()
	progress := &copyProgress{w: w}
	l := &diskFetcher{sources: w.Sources, from: from, move: move, stuck: w.stuck, log: w.log}
	var out []virt.ExportedDisk
	for _, d := range list {
		e, err := l.open(ctx, d, progress.add)
		if err != nil {
			return out, err
		}
		progress.total += disk.Length(e.Extents)
		out = append(out, e)
	}
	return out, nil
}

// errUnreached is what went wrong between two nodes, and says nothing about what was asked.
var errUnreached = errors.New("the other node cannot be reached")

// unreached marks an error of a call of a peer that is no answer of the peer's. nil stays nil.
func unreached(err error) error {
	var refusal *cluster.Error
	if err == nil || errors.As(err, &refusal) {
		return err
	}
	return fmt.Errorf("%w: %w", errUnreached, err)
}

// leastBytes is how large a disk has to be for the flavor that the instance gets; 0: as it is.
func leastBytes(id virt.DiskID, in *cluster.Instance) int64 {
	f := &in.Op.Move.Flavor
	if id == virt.DiskRoot {
		return f.DiskGiB << 30
	}
	for i, size := range in.Spec.LocalDisks(f).EphemeralGiB {
		if id == virt.EphemeralDisk(i) {
			return size << 30
		}
	}
	return 0
}
