package sim

import (
	"context"
	"fmt"
	"net"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// MakeReplica records a new disk for an epoch.
func (d *Driver) MakeReplica(ctx context.Context, id cluster.InstanceID, one virt.ReplicaDisk) error {
	return d.do(ctx, OpMakeReplica, func() error {
		r := d.records[id]
		if one.Path != "" {
			return fmt.Errorf("create replica of %s: the driver does not create volume files", id)
		}
		if r.Defined && r.Storage.Epoch == one.Epoch {
			return fmt.Errorf("create replica of %s: its domain uses the disks of epoch %d", id, one.Epoch)
		}
		f := file{Epoch: one.Epoch, ID: one.ID, Format: formatRaw, Bytes: one.Make.SizeMiB << 20}
		if one.ID == virt.DiskRoot {
			var err error
			if f, err = overlay(one.Epoch, virt.DiskRoot, one.Root); err != nil {
				return fmt.Errorf("create replica of %s: %w", id, err)
			}
		}
		r.Format = recordFormat
		r.Storage.put(f)
		return d.put(id, r)
	})
}

// ServeReplica returns a stream that receives the writes of another host's mirror. A Fault of
// OpServeReplica affects this call. One of OpWriteReplica affects each write, and breaks the
// stream.
func (d *Driver) ServeReplica(ctx context.Context, id cluster.InstanceID, one virt.ReplicaDisk) (net.Conn, error) {
	return act(ctx, d, OpServeReplica, func() (net.Conn, error) {
		if err := d.replicaThere(id, one); err != nil {
			return nil, fmt.Errorf("serve replica of %s: %w", id, err)
		}
		near, far := net.Pipe()
		ctx, cancel := context.WithCancel(context.Background())
		s := &servedReplica{Conn: near, cancel: cancel, done: make(chan struct{}), guest: id, disk: one}
		d.held[far] = struct{}{}
		d.loop.Go(func() {
			defer close(s.done)
			defer d.release(far)
			d.serveReplica(ctx, s, newStream(far))
		})
		return s, nil
	})
}

// Discard answers what a mirror elsewhere sends, and keeps nothing of it.
func (d *Driver) Discard(ctx context.Context) (net.Conn, error) {
	return d.standIn(ctx, OpDiscard, message{})
}

// Refuse answers what a mirror sends with an error.
func (d *Driver) Refuse(ctx context.Context) (net.Conn, error) {
	return d.standIn(ctx, OpRefuse, message{Error: "the replica is unavailable"})
}

func (d *Driver) standIn(ctx context.Context, op Op, answer message) (net.Conn, error) {
	return act(ctx, d, op, func() (net.Conn, error) {
		near, far := net.Pipe()
		s := &servedReplica{Conn: near, cancel: func() {}, done: make(chan struct{})}
		d.held[far] = struct{}{}
		d.loop.Go(func() {
			defer close(s.done)
			defer d.release(far)
			for c := newStream(far); ; {
				var w diskWrite
				if c.in.Decode(&w) != nil || w.Farewell || c.out.Encode(answer) != nil {
					return
				}
			}
		})
		return s, nil
	})
}

// replicaThere refuses what is no replica: a disk that is not there, and one that a domain uses. The lock is held.
func (d *Driver) replicaThere(id cluster.InstanceID, one virt.ReplicaDisk) error {
	r := d.records[id]
	switch {
	case one.Path != "":
		return volumeThere(&r, one)
	case r.Storage.index(one.Epoch, one.ID) < 0:
		return virt.ErrNotFound
	case r.Defined && r.Storage.Epoch == one.Epoch:
		return fmt.Errorf("its domain uses the disks of epoch %d", one.Epoch)
	}
	return nil
}

// serveReplica writes until the stream ends, or something cannot be written.
func (d *Driver) serveReplica(ctx context.Context, near *servedReplica, s *stream) {
	id, one := near.guest, near.disk
	for {
		var w diskWrite
		if s.in.Decode(&w) != nil || w.Farewell {
			return
		}
		near.open = wholeDisk
		err := d.do(ctx, OpWriteReplica, func() error {
			if err := d.await(ctx, func() bool { return !d.hangs(one.Path) }); err != nil {
				return err
			}
			if err := d.replicaThere(id, one); err != nil {
				return err
			}
			if one.Path != "" {
				return unpack(one.Path, w.Pieces)
			}
			r := d.records[id]
			f := r.Storage.Files[r.Storage.index(one.Epoch, one.ID)]
			f.Notes, f.Bytes = w.Notes, max(f.Bytes, w.Bytes)
			r.Storage.put(f)
			return d.put(id, r)
		})
		if err == nil && near.watcher != nil {
			err = near.watcher.Written(ctx, wholeDisk)
		}
		if err != nil || s.out.Encode(message{ID: id}) != nil {
			return
		}
		near.open = nil
	}
}

// servedReplica is the near end of a connection to a replica.
type servedReplica struct {
	net.Conn
	cancel func() // a write that hangs is given up
	done   chan struct{}

	guest   cluster.InstanceID
	disk    virt.ReplicaDisk
	watcher virt.WriteWatcher // nil: none
	open    []virt.Extent     // of the write that has not been acknowledged
	ended   sync.Once
}

// Close returns when nobody writes to the replica any more.
func (s *servedReplica) Close() error {
	s.cancel()
	err := s.Conn.Close()
	<-s.done
	if s.watcher != nil {
		s.ended.Do(func() { s.watcher.Ended(s.open) })
	}
	return err
}
