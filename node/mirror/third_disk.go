package mirror

import (
	"context"
	"net"
	"time"

	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

// forwardedDisk copies one disk of a replica to its third copy.
type forwardedDisk struct {
	copier
	f  *forwarder
	id virt.DiskID

	dirty regions // where the copies may differ; guarded by the forwarder's lock

	// Owned by the forwarder's run.
	created, listed bool
	unread          []virt.Extent // what a full comparison has left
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

func (d *forwardedDisk) connect(ctx context.Context, replica net.Conn) (_ *copierLink, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	r, l := d.f.receiver, &copierLink{}
	if l.pair, err = r.can.dialPair(ctx, r.Peers, d.f.in.Third.Node, d.name(), lanes(r.Cluster)); err != nil {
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
