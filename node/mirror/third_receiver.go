package mirror

import (
	"context"
	"fmt"
	"math"
	"net"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

// This file connects the streams of a Receiver to the forwarders of third copies.

// watcher is the virt.WriteWatcher of one stream to a replica. Every stream has one, because a third copy
// can be placed at any time.
type watcher struct {
	receiver *Receiver
	part     part
	epoch    uint64 // of the replica
	conn     net.Conn
}

// watch is called before a new stream is used.
func (r *Receiver) watch(c peer.Copy, in *cluster.Instance, conn net.Conn) {
	if r.can.forwarder == nil || in.Replica.Third.Source != 0 { // A third copy is not copied further.
		return
	}
	w := &watcher{receiver: r, part: part{c.Instance, diskOf(c)}, epoch: c.Epoch, conn: conn}
	r.can.forwarder.WatchWrites(conn, w)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watchers[w] = true
}

// Written implements virt.WriteWatcher.
func (w *watcher) Written(ctx context.Context, ranges []virt.Extent) error {
	r := w.receiver
	r.mu.Lock()
	view, _ := r.Cluster.Latest()
	in, ok := view.Instance(w.part.instance)
	if r.closed || !ok || in.Replica == nil || in.Replica.Epoch != w.epoch { // The third copy may be the replica now.
		r.mu.Unlock()
		return fmt.Errorf("replica %d of instance %s is no longer in use", w.epoch, w.part.instance)
	}
	f, p := r.forwarderOf(in), r.poolCopyOf(view, in.ID)
	r.mu.Unlock()
	if p != nil && p.move.Disk == string(w.part.disk) {
		if err := p.written(ctx, view, w.conn, ranges); err != nil {
			return err
		}
	}
	if f == nil {
		return nil
	}
	if !f.has(w.part.disk) {
		return fmt.Errorf("disk %s is no longer part of the replica", w.part.disk)
	}
	f.look()
	return f.written(ctx, w, ranges)
}

// Ended implements virt.WriteWatcher.
func (w *watcher) Ended(unanswered []virt.Extent) {
	r := w.receiver
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.watchers, w)
	for _, p := range r.poolCopies {
		if w.part == (part{p.in.ID, virt.DiskID(p.move.Disk)}) {
			p.mark(unanswered)
		}
	}
	if f := r.forwarders[w.part.instance]; f != nil && f.in.Replica.Epoch == w.epoch && f.has(w.part.disk) {
		f.mark(f.disk(w.part.disk), unanswered)
	}
}

func (f *forwarder) has(disk virt.DiskID) bool {
	return slices.ContainsFunc(f.disks, func(d *forwardedDisk) bool { return d.id == disk })
}

// forwarderOf returns the forwarder of an instance in the latest view, and starts it if necessary. It
// returns nil if this node has no third copy to keep. The caller holds the lock.
func (r *Receiver) forwarderOf(in *cluster.Instance) *forwarder {
	c, f := in.UsableThird(), r.forwarders[in.ID]
	switch {
	case c == nil || in.Replica.Node != r.Node || r.can.forwarder == nil || r.closed:
		return nil
	case f != nil && f.in.Third.Epoch == c.Epoch:
		return f
	case f != nil:
		f.stop()
	}
	ctx, stop := context.WithCancel(context.Background())
	f = &forwarder{receiver: r, in: in, log: r.Log.With("instance", in.ID, "on", c.Node), stop: stop, done: make(chan struct{}),
		round: c.Round, holds: true, inherited: true}
	for _, id := range disksOf(in) {
		d := &forwardedDisk{f: f, id: id}
		d.copier = newCopier(d.connect)
		f.disks = append(f.disks, d)
	}
	r.forwarders[in.ID] = f
	r.workers.Go(func() { f.run(ctx) })
	return f
}

// followThirds starts and stops forwarders. One whose instance has failed over to this node is
// remembered until the guest has been started.
func (r *Receiver) followThirds() {
	r.mu.Lock()
	defer r.mu.Unlock()
	view, _ := r.Cluster.Latest()
	for in := range view.InstancesWithThird() {
		r.forwarderOf(in)
	}
	for id, f := range r.forwarders {
		in, ok := view.Instance(id)
		if ok && r.forwarderOf(in) != nil {
			continue
		}
		if f.stop(); !ok || in.Replica == nil || !in.Replica.Repair.WasThird || !in.Replica.Repair.Unstarted {
			delete(r.forwarders, id)
		}
	}
}

// borrow returns a stream through which a disk of the replica can be read. If the guest's node has none
// open, it opens one, which that node's next one ends.
func (r *Receiver) borrow(ctx context.Context, in *cluster.Instance, disk virt.DiskID) (net.Conn, error) {
	c, which := peer.Copy{Instance: in.ID, Epoch: in.Replica.Epoch, Disk: string(disk), Asker: in.Node}, part{in.ID, disk}
	s, err := r.awaitSession(ctx, which)
	if err != nil {
		return nil, err
	}
	defer r.leave(which, s, true)
	r.mu.Lock()
	open, epoch, live := s.conn, s.epoch, false
	for w := range r.watchers {
		live = live || w.conn == open && w.epoch == c.Epoch
	}
	r.mu.Unlock()
	switch {
	case live:
		return open, nil
	case open != nil && epoch != c.Epoch:
		return nil, cluster.Errorf(cluster.Unavailable, "The disk is open for another replica.")
	}
	return r.take(ctx, c, s)
}

// Unsettled implements Thirds.
func (r *Receiver) Unsettled(in *cluster.Instance) (map[virt.DiskID][]virt.Extent, error) {
	r.mu.Lock()
	f := r.forwarders[in.ID]
	var conns []net.Conn
	for w := range r.watchers {
		if w.part.instance == in.ID {
			conns = append(conns, w.conn)
		}
	}
	r.mu.Unlock()
	if f == nil || f.in.Third.Epoch != in.Replica.Epoch {
		return nil, virt.ErrNotFound
	}
	f.stop()
	for _, conn := range conns {
		conn.Close()
	}
	<-f.done
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.compared {
		return nil, virt.ErrNotFound
	}
	all := map[virt.DiskID][]virt.Extent{}
	for _, d := range f.disks {
		all[d.id] = d.dirty.take(0, math.MaxInt64)
		d.dirty.mark(all[d.id]) // The start may be repeated.
	}
	return all, nil
}
