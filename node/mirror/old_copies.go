package mirror

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// sweepEvery is the time between two searches for old copies that are no longer needed.
const sweepEvery = 2 * time.Second

var _ peer.ReplicaPreparer = (*Receiver)(nil)

// KeepOldDisks is called before a tombstone removes an instance's disks. It sets them aside if the
// next replica may be built from them. A failure only costs a full copy.
func (r *Receiver) KeepOldDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) {
	r.keepOld(id, func(d virt.Resyncer) error { return d.KeepOldDisks(ctx, id, through, keep) })
}

// KeepOldVolume is KeepOldDisks for an outdated file of a volume.
func (r *Receiver) KeepOldVolume(v *cluster.Volume, path string) {
	if len(v.Attachments) == 1 {
		id := v.Attachments[0].Instance
		r.keepOld(id, func(d virt.Resyncer) error { return d.KeepOldVolume(id, virt.DiskID(v.ID), path) })
	}
}

func (r *Receiver) keepOld(id cluster.InstanceID, keep func(virt.Resyncer) error) {
	if view, _ := r.Cluster.Latest(); r.can.resyncer == nil || !view.KeepsOldCopy(id, r.Node) {
		return
	}
	if err := keep(r.can.resyncer); err != nil {
		r.Log.Warn("failed to keep old copy of disk, a new replica will be copied in full", "instance", id, "err", err)
	}
}

// sweepOldCopies deletes the old copies that no replica will be built from, until ctx ends.
func (r *Receiver) sweepOldCopies(ctx context.Context, driver virt.Resyncer) {
	for backoff.Sleep(ctx, sweepEvery) {
		all, err := driver.OldCopies()
		for id, disks := range all {
			if view, _ := r.Cluster.Latest(); len(r.unneeded(view, id, disks)) == 0 {
				continue
			}
			bounded, cancel := context.WithTimeout(ctx, readTimeout)
			view, readErr := r.Cluster.Read(bounded) // This node's view may be from before its restart.
			cancel()
			if readErr != nil {
				continue
			}
			for _, disk := range r.unneeded(view, id, disks) {
				err = errors.Join(err, r.release(ctx, id, disk, func() error { return driver.DropOldCopy(id, disk) }))
			}
		}
		if err != nil && cluster.CodeOf(err) != cluster.Unavailable { // A missing proof has its alert.
			r.Log.Warn("failed to delete old copies of disks, will retry", "err", err)
		}
	}
}

func (r *Receiver) release(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, remove func() error) error {
	if r.Releaser == nil || disk == "" {
		return remove()
	}
	return r.Releaser.ReleaseInPlace(ctx, id, disk, remove)
}

// unneeded returns the old copies of an instance that are to be deleted; "" stands for their empty directory. A former
// primary reserves no space for volumes, so it keeps those only if a new replica is about to be built.
func (r *Receiver) unneeded(view *cluster.View, id cluster.InstanceID, disks []virt.DiskID) []virt.DiskID {
	if !view.KeepsOldCopy(id, r.Node) {
		if len(disks) > 0 {
			return disks
		}
		return []virt.DiskID{""}
	}
	in, _ := view.Instance(id)
	needed := []virt.DiskID{virt.DiskRoot}
	for _, own := range reconcile.OwnDisks(in) {
		needed = append(needed, own.ID)
	}
	for v := range view.VolumesOf(id) {
		if !in.ReplicaOn(r.Node).FormerPrimary() || in.Wanted == cluster.WantOn || view.MayPlaceReplica(in) {
			needed = append(needed, virt.DiskID(v.ID))
		}
	}
	return slices.DeleteFunc(slices.Clone(disks), func(disk virt.DiskID) bool { return slices.Contains(needed, disk) })
}

// prepare creates one disk of a new replica, from its old copy if there is one.
func (r *Receiver) prepare(ctx context.Context, c peer.Copy, unmirrored []peer.Extent) (bool, error) {
	if r.can.resyncer == nil {
		return false, cluster.Errorf(cluster.Unsupported, "The hypervisor of this node does not support replicas.")
	}
	c.Anew = true
	s, err := r.session(ctx, c)
	if err != nil {
		return false, err
	}
	defer r.leave(part{c.Instance, diskOf(c)}, s, true)
	r.setBusy(s, true)
	defer r.setBusy(s, false)
	view, in, err := r.allowed(ctx, c)
	if err != nil {
		return false, err
	}
	for file := range view.OrphanedFiles(r.Node) {
		if virt.DiskID(file.Volume) == diskOf(c) {
			return false, cluster.Errorf(cluster.Unavailable, "The node is still removing an earlier copy of volume %s.", file.Volume)
		}
	}
	disk, err := r.disk(ctx, view, in, c)
	if err == nil {
		err = r.beforeWrite(ctx, view, in, disk.ID, true)
	}
	if err != nil {
		return false, r.refusal(c, err)
	}
	reused, err := r.can.resyncer.ReuseOldCopy(ctx, in.ID, disk, convertExtents[virt.Extent](unmirrored))
	if err != nil {
		return false, r.refusal(c, err) // The next attempt finds no old copy.
	}
	return reused, nil
}

// compare opens the stream for the differences of a disk, beside the one that the asker has open.
func (r *Receiver) compare(ctx context.Context, c peer.Copy) (net.Conn, error) {
	var open net.Conn
	r.mu.Lock()
	if s := r.taken[part{c.Instance, diskOf(c)}]; s != nil && s.epoch == c.Epoch && s.asker == c.Asker {
		open = s.conn
	}
	r.mu.Unlock()
	if r.can.resyncer == nil || open == nil {
		return nil, cluster.Errorf(cluster.Unavailable, "Disk %.40s of the replica is not open.", diskOf(c))
	}
	conn, err := r.can.resyncer.ServeDifferences(ctx, open)
	if err != nil {
		return nil, r.refusal(c, err)
	}
	return conn, nil
}
