package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
)

// Replicas is this node's replication, as a move to the node of a replica uses it.
type Replicas interface {
	// HandOver closes the instance's replica on this node for the rest of its operation.
	HandOver(in *cluster.Instance)

	// TrackWrites records what a guest that has arrived writes from now on. It must not have run yet.
	TrackWrites(ctx context.Context, in *cluster.Instance, headers virt.LUKSHeaders) error

	// SyncStopped reports whether the disks of a guest that is off equal their current replica.
	SyncStopped(ctx context.Context, in *cluster.Instance) bool
}

// copyLinker is an optional interface of Files.
type copyLinker interface {
	// LinkCopy makes a replica's copy of a volume the file that the volume is moving to.
	LinkCopy(ctx context.Context, v *cluster.Volume, c cluster.ReplicaVolume) error
}

var errReplicaBehind = errors.New("the replica on the destination fell behind, so the guest stays on its node")

// linkReplica makes the files of an instance's replica the disks that it has after its move. It
// reports false if the move is no swap, or if the disks have to be copied all the same.
func linkReplica(ctx context.Context, driver any, files Files, view *cluster.View, in *cluster.Instance) (bool, error) {
	disks, linksDisks := driver.(virt.ReplicaLinker)
	volumes, linksVolumes := files.(copyLinker)
	if !in.Swaps() || !linksDisks || !linksVolumes {
		return false, nil
	}
	m := in.Op.Move
	for _, id := range copied(view, in) {
		var err error
		if v, ok := view.Volume(cluster.VolumeID(id)); ok {
			c, replicated := in.Replica.Copy(v.ID)
			if !replicated {
				return false, permanentError{fmt.Errorf("the replica does not include volume %s", v.ID)}
			}
			err = volumes.LinkCopy(ctx, v, c)
		} else if id != virt.DiskSwap || in.Spec.LocalDisks(&m.Was).SwapMiB == in.Spec.LocalDisks(&m.Flavor).SwapMiB {
			least := int64(0)
			if in.Op.Kind == cluster.OpResize && !m.Equal { // Otherwise both copies grow before the start.
				least = leastBytes(id, in)
			}
			err = disks.LinkReplica(ctx, in.ID, virt.ReplicaDisk{ID: id, Epoch: in.Replica.Epoch}, m.Epoch, least)
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}

// swapGuards ends the live migrations whose replica falls behind. The zero value is ready for use.
//
// The hypervisor hands a guest over only after all its writes were answered. If the streams are cut
// before anything but the replica answers one, a guest that arrives has all its data.
type swapGuards struct {
	mu   sync.Mutex
	cuts map[cluster.InstanceID]func()
}

// CutSwap cuts the streams of the instance's live migration to its replica, if one is in progress.
// Call it after the state has recorded that the replica is not current.
func (l *Loop) CutSwap(id cluster.InstanceID) {
	l.swaps.mu.Lock()
	defer l.swaps.mu.Unlock()
	if cut := l.swaps.cuts[id]; cut != nil {
		cut()
	}
}

// guardSwap makes CutSwap close the proxy, and then checks that the replica is still current. The
// caller must call done, which reports whether the streams were cut.
func (w *work) guardSwap(ctx context.Context, p *proxy) (done func() (cut bool), err error) {
	g, id, cut := &w.swaps, w.key.instance, false
	g.mu.Lock()
	if g.cuts == nil {
		g.cuts = map[cluster.InstanceID]func(){}
	}
	g.cuts[id] = func() { cut = true; p.close() }
	g.mu.Unlock()
	done = func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.cuts, id)
		return cut
	}
	_, now, err := w.confirm(ctx)
	if err == nil && now.CurrentReplica() == nil {
		err = errReplicaBehind
	}
	return done, err
}

// flySwapping is fly for a guest whose mirrors write its disks at the destination.
func (w *work) flySwapping(ctx context.Context, in *cluster.Instance, l virt.Landing, o virt.MigrateOptions, p *proxy) error {
	o.Mirrored, o.PostCopy = slices.Clone(o.CopyDisks), false
	if l.OnReplica {
		o.CopyDisks = nil
	}
	done, err := w.guardSwap(ctx, p)
	if err == nil {
		err = w.send(ctx, in, l, o)
	}
	if done() && err != nil {
		return errReplicaBehind
	}
	return err
}

// takeOverReplica frees the replica's files for a guest that has arrived in a swap.
func (d *Destination) takeOverReplica(ctx context.Context, in *cluster.Instance) error {
	if !in.Swaps() || d.replicas == nil {
		return nil
	}
	d.replicas.HandOver(in)
	if err := failpoint.Hit(ctx, PointSwapClosed); err != nil {
		return err
	}
	// Only this daemon's first attempt to resume the guest knows that it has not written yet.
	d.mu.Lock()
	set := d.streams[in.Op.ID]
	first := set != nil && !set.resumed
	if first {
		set.resumed = true
	}
	d.mu.Unlock()
	if !first {
		return nil
	}
	if err := d.replicas.TrackWrites(ctx, in, set.headers); err != nil {
		d.log.Warn("failed to track writes of migrated guest, its replica will be compared again", "instance", in.ID, "err", err)
	}
	return failpoint.Hit(ctx, PointSwapTracked)
}
