package mirror

import (
	"context"
	"net"
	"time"

	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// forwardedDisk copies one disk of a replica to its third copy. It always sends what the replica has at
// that moment, and one step at a time, so no step can undo a later one.
type forwardedDisk struct {
	f  *forwarder
	id virt.DiskID

	dirty regions // where the copies may differ; guarded by the forwarder's lock

	// Owned by the forwarder's run.
	created, listed bool
	unread          []virt.Extent // what a full comparison has left

	turn   chan struct{} // holds a token of who uses the fields below
	link   *thirdLink    // nil: not connected
	closed bool
}

// thirdLink is a copier with its streams to the third copy's node.
type thirdLink struct {
	virt.ReplicaCopier
	pair
}

func (l *thirdLink) close() {
	l.pair.close()
	l.Close()
}

func (d *forwardedDisk) name() peer.Copy {
	return peer.Copy{Instance: d.f.in.ID, Epoch: d.f.in.Third.Epoch, Disk: string(d.id)}
}

// create has the third copy's node create the disk, once.
func (d *forwardedDisk) create(ctx context.Context) (err error) {
	if d.created { // A second time would discard the old copy.
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, beginWithin)
	defer cancel()
	r, node, name := d.f.receiver, d.f.in.Third.Node, d.name()
	if r.can.resyncer != nil && r.can.preparer != nil {
		_, err = r.can.preparer.PrepareReplica(ctx, node, name, nil)
	} else {
		var conn net.Conn
		name.Anew = true
		if conn, err = r.Peers.Replica(ctx, node, name); err == nil {
			conn.Close()
		}
	}
	d.created = err == nil
	return err
}

func (d *forwardedDisk) listUsed(ctx context.Context) error {
	if d.listed {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, beginWithin+time.Duration(d.f.in.Third.RoomGiB())*scanPerGiB)
	defer cancel()
	return d.use(ctx, nil, func(c virt.ReplicaCopier) (err error) {
		d.unread, err = c.Used(ctx)
		d.listed = err == nil
		return err
	})
}

// patch is a step of the background work.
func (d *forwardedDisk) patch(ctx context.Context, ranges []virt.Extent) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return d.use(ctx, nil, func(c virt.ReplicaCopier) error { return c.Patch(ranges) })
}

// forward sends writes that wait for the third copy. It reconnects if it has to, for a short time.
func (d *forwardedDisk) forward(ctx context.Context, replica net.Conn, ranges []virt.Extent) error {
	ctx, cancel := context.WithTimeout(ctx, forwardWithin)
	defer cancel()
	for pause := time.Duration(0); ; pause = restartGrace {
		err := d.use(ctx, replica, func(c virt.ReplicaCopier) error { return c.Copy(ranges) })
		if err == nil || !backoff.Sleep(ctx, pause) {
			return err
		}
	}
}

// use calls do with the disk's copier, which the end of ctx interrupts. A new copier reads through the
// given stream of the replica, or through any if that is nil.
func (d *forwardedDisk) use(ctx context.Context, replica net.Conn, do func(virt.ReplicaCopier) error) (err error) {
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if d.closed {
		return net.ErrClosed
	}
	if d.link == nil {
		if d.link, err = d.connect(ctx, replica); err != nil {
			return err
		}
	}
	stop := context.AfterFunc(ctx, d.link.close)
	err = do(d.link.ReplicaCopier)
	if !stop() || err != nil {
		d.link.close()
		d.link = nil
	}
	return err
}

func (d *forwardedDisk) connect(ctx context.Context, replica net.Conn) (_ *thirdLink, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	r, l := d.f.receiver, &thirdLink{}
	if l.pair, err = r.can.dialPair(ctx, r.Peers, d.f.in.Third.Node, d.name()); err != nil {
		return nil, err
	}
	if replica == nil {
		replica, err = r.borrow(ctx, d.f.in, d.id)
	}
	if err == nil {
		l.ReplicaCopier, err = r.can.forwarder.OpenCopier(ctx, replica, l.replica, l.differences)
	}
	if err != nil {
		l.pair.close()
		return nil, err
	}
	return l, nil
}

// close returns when nothing is sent any more.
func (d *forwardedDisk) close() {
	d.turn <- struct{}{}
	defer func() { <-d.turn }()
	if d.closed = true; d.link != nil {
		d.link.close()
	}
}
