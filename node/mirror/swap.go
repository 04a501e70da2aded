package mirror

import (
	"context"
	"net"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Swaps controls the live migrations of this node's guests to their replicas.
type Swaps interface {
	// CutSwap is called before a guest's writes are answered without its replica. It must not return
	// while a live migration to that replica can still complete.
	CutSwap(id cluster.InstanceID)
}

// HandOver closes an instance's replica on this node, because its files are about to become the
// guest's disks. The replica cannot be opened again while the swap is in progress.
func (r *Receiver) HandOver(in *cluster.Instance) {
	r.mu.Lock()
	r.handedOver[in.ID] = in.Op.ID
	r.mu.Unlock()
	r.end(func(p part, _ *session) bool { return p.instance == in.ID })
}

// isHandedOver reports whether HandOver was called in the instance's current operation. The caller
// holds the lock.
func (r *Receiver) isHandedOver(in *cluster.Instance) bool {
	return in.Op != nil && r.handedOver[in.ID] == in.Op.ID
}

// forgetHandOvers forgets the swaps that have ended.
func (r *Receiver) forgetHandOvers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	view, _ := r.Cluster.Latest()
	for id := range r.handedOver {
		if in, ok := view.Instance(id); !ok || !r.isHandedOver(in) {
			delete(r.handedOver, id)
		}
	}
}

// SyncStopped reports whether the disks of a guest that is off equal their current replica. After anything but a
// clean stop, it first repairs them from the replica.
func (k *Sender) SyncStopped(ctx context.Context, in *cluster.Instance) bool {
	if !k.GoOn || in.CurrentReplica() == nil {
		return false
	}
	c := k.takeLink(ctx, in)
	if c == nil {
		return false
	}
	defer c.leave()
	view, _ := k.Cluster.Latest()
	c.follow()
	c.markRestored(ctx, view)
	switch {
	case c.failed || !c.equals(in) || !slices.Equal(c.sockets(), k.sockets(in)):
		return false
	case c.parts(ctx):
		return c.untouched(ctx)
	case k.recorder() == nil:
		return false
	}
	_, err := k.recentWrites(ctx, in)
	return err == nil && c.fetchRecent(ctx) == nil
}

// TrackWrites starts the mirrors of a guest that has arrived in a swap and has not run yet. Its
// writes are refused, and so recorded by the hypervisor, until the state makes the source's disks
// its replica. That replica then catches up. If this fails, it becomes stale instead. The headers
// are those of the source's files.
func (k *Sender) TrackWrites(ctx context.Context, in *cluster.Instance, headers virt.LUKSHeaders) error {
	k.untracked.Store(in.ID, true) // A mirror whose start timed out may yet begin, after the guest's first writes.
	if err := k.trackWrites(ctx, in, headers); err != nil {
		return err
	}
	k.untracked.Delete(in.ID)
	return nil
}

func (k *Sender) trackWrites(ctx context.Context, in *cluster.Instance, headers virt.LUKSHeaders) error {
	refusers, err := k.can.Refusers(ctx, in.ID, disksOf(in), headers)
	if err != nil {
		return err
	}
	var served sync.WaitGroup
	serving, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := func() { cancel(); served.Wait() }
	sockets := map[virt.DiskID]string{}
	for _, s := range k.sockets(in) {
		var listener net.Listener
		if listener, err = k.Sockets.Listen(s.path); err != nil {
			stop()
			return err
		}
		sockets[s.disk] = s.path
		served.Go(func() { k.serveStandIn(serving, in.ID, listener, refusers[s.disk]) })
	}
	k.mu.Lock()
	over := k.tracking == nil
	if !over {
		k.tracking[in.ID] = stop
	}
	k.mu.Unlock()
	if over {
		stop()
		return virt.ErrUnavailable
	}
	return k.can.TrackWrites(ctx, in.ID, sockets)
}

// endTracking stops refusing the writes of guests whose swap has ended. It returns those that are
// here and have no replica, whose mirrors have to be ended.
func (k *Sender) endTracking(view *cluster.View) (unreplicated []*cluster.Instance) {
	k.mu.Lock()
	defer k.mu.Unlock()
	latest, _ := k.Cluster.Latest() // A swap may have begun after view.
	swaps := func(v *cluster.View, id cluster.InstanceID) bool {
		in, ok := v.Instance(id)
		return ok && in.Op != nil && in.Op.Move != nil && in.Op.Move.To == k.Node && in.Node != k.Node
	}
	for id, stop := range k.tracking {
		in, ok := view.Instance(id)
		here := ok && k.concerns(in)
		if !here && (swaps(view, id) || swaps(latest, id)) {
			continue
		}
		stop()
		delete(k.tracking, id)
		if here && in.Replica == nil && k.under[id] == nil {
			unreplicated = append(unreplicated, in)
		}
	}
	return unreplicated
}

// closeTracking stops all tracking for good. The writes of those guests wait for the next daemon.
func (k *Sender) closeTracking() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, stop := range k.tracking {
		stop()
	}
	k.tracking = nil
}

// beforeBypass is called after the state has recorded that a replica is not current, and before
// anything else answers the guest's writes in its place.
func (k *Sender) beforeBypass(id cluster.InstanceID) {
	if k.Swaps != nil {
		k.Swaps.CutSwap(id)
	}
}
