package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// This file has the primary's part in the move of a disk to another pool; see cluster.ReplicaMove.

// RestartMirror calls restart, which ends the mirror of a disk and starts it again on the socket while the guest is paused.
// The replica is building meanwhile, and stale if that fails. It reports false if it has not called restart.
func (k *Sender) RestartMirror(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, restart func(socket string) error) (bool, error) {
	view, _ := k.Cluster.Latest()
	in, ok := view.Instance(id)
	if !ok || !k.counts(in) {
		return false, nil
	}
	c := k.takeLink(ctx, in)
	if c == nil {
		return false, nil
	}
	end := k.BeginSwitch(id)
	defer end()
	c.follow()
	i, err := slices.Index(c.disks(), disk), c.say(ctx, cluster.ReplicaBuilding, mirrorRestarts)
	streams := slices.Clone(c.streams)
	if c.leave(); i < 0 || err != nil { // If the replica's node fails now, the worker has to release the guest.
		return false, nil
	}
	streams[i].standBy(nil)
	streams[i].rests()
	if err = restart(streams[i].path); err != nil {
		// The guest has resumed, and an abandoned call may yet start a mirror that lacks its writes.
		why := because("the mirror could not be started again for the move of a disk: %v", err)
		for said := false; !said && ctx.Err() == nil; backoff.Sleep(ctx, partEvery) {
			refusal := k.say(ctx, in, cluster.ReplicaStale, why)
			said = refusal == nil || cluster.CodeOf(refusal) == cluster.Stale
		}
		return true, err
	}
	end()
	for began := time.Now(); time.Since(began) < holdBack && backoff.Sleep(ctx, partEvery); { // The caller's copy would delay this.
		if _, now := c.latest(); now.CurrentReplica() != nil {
			break
		}
	}
	return true, nil
}

// BeginSwitch is called before the mirrors of a guest are ended for the switch of a disk. Until end is called,
// a missing mirror does not make the replica stale.
func (k *Sender) BeginSwitch(id cluster.InstanceID) (end func()) {
	k.switching.Store(id, nil)
	return func() { k.switching.Delete(id) }
}

// AfterSwitch starts the mirrors of a guest that has been paused since they ended, on the replica's new disks. If that
// fails, it makes the replica stale. The guest must not resume after an error.
func (k *Sender) AfterSwitch(ctx context.Context, id cluster.InstanceID) error {
	view, err := k.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	in, ok := view.Instance(id)
	if !ok || !k.counts(in) || !view.Mirrors(in) || in.Replica.Build.Full { // It was not kept.
		return nil
	}
	if err = k.continueMirrors(ctx, in); err != nil {
		err = k.say(ctx, in, cluster.ReplicaStale, because("the mirrors could not be started after a disk had moved: %v", err))
	}
	if cluster.CodeOf(err) == cluster.Stale { // The caller learns that from the state.
		return nil
	}
	return err
}

func (k *Sender) continueMirrors(ctx context.Context, in *cluster.Instance) error {
	ctx, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	c := k.takeLink(ctx, in)
	if c == nil {
		return errors.New("the replica is not in sync")
	}
	defer c.leave()
	if err := c.answers(ctx); err != nil {
		return err
	}
	return k.can.TrackWrites(ctx, in.ID, c.startSockets(nil))
}

// switches reports whether the link's mirrors may be missing only because a disk is being switched.
func (c *replicaLink) switches() bool {
	_, is := c.sender.switching.Load(c.in.ID)
	return is
}

// removeMovedDisks deletes, until ctx ends, the own disks of replicas that have become volumes.
func (r *Receiver) removeMovedDisks(ctx context.Context, driver virt.DiskMover) {
	for removed := map[string]bool{}; backoff.Sleep(ctx, sweepEvery); {
		view, _ := r.Cluster.Latest()
		before := removed
		removed = map[string]bool{}
		for m := range view.DiskMoves() {
			if !m.Own() || !m.Switched() || m.Run.Replica.Node != r.Node {
				continue
			}
			if in, ok := view.Instance(m.Instance); !before[m.ID] && ok && len(in.Copies.Kept) > 0 && in.CurrentReplica() == nil {
				continue // A kept copy may need it.
			}
			disk := virt.DiskID(m.Disk)
			removed[m.ID] = before[m.ID] || r.release(ctx, m.Instance, disk, func() error {
				return driver.RemoveMovedDisk(ctx, m.Instance, m.Run.Replica.Epoch, disk)
			}) == nil
		}
	}
}
