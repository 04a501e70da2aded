package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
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

// replicaFile returns the path of a replica's disk. It refuses one that is not there, and one that a
// domain uses. The lock is held.
func (d *Driver) replicaFile(id cluster.InstanceID, one virt.ReplicaDisk) (path string, err error) {
	if err := d.checkUnused(id, one); err != nil {
		return "", err
	}
	if path = one.Path; path == "" {
		if path, err = d.ownFile(id, one.Epoch, one.ID); err != nil {
			return "", err
		}
	}
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("%w: %w", virt.ErrNotFound, err)
	}
	return path, nil
}

func (d *Driver) checkUnused(id cluster.InstanceID, one virt.ReplicaDisk) error {
	switch r := d.records[id]; {
	case !r.Defined:
	case one.Path == "" && r.Storage.Epoch == one.Epoch:
		return fmt.Errorf("its domain uses the disks of epoch %d", one.Epoch)
	case slices.ContainsFunc(r.Storage.Volumes, func(v volume) bool { return v.Path == one.Path }):
		return fmt.Errorf("its domain uses %s", one.Path)
	}
	return nil
}

// ServeReplica returns an NBD stream that receives the writes of another host's mirror. A Fault of
// OpServeReplica affects this call. One of OpWriteReplica affects each write, and breaks the
// stream.
func (d *Driver) ServeReplica(ctx context.Context, id cluster.InstanceID, one virt.ReplicaDisk) (net.Conn, error) {
	return act(ctx, d, OpServeReplica, func() (net.Conn, error) {
		var local *device
		path, err := d.replicaFile(id, one)
		if err == nil {
			local, err = d.openDevice(context.Background(), path, os.O_RDWR)
		}
		if err != nil {
			return nil, fmt.Errorf("serve replica of %s: %w", id, err)
		}
		s := &servedReplica{device: local, guest: id, disk: one}
		s.nbdStream, d.replicas[s] = d.serveNBD(s.Size(), s.serve), struct{}{}
		return replicaConn{s.nbdStream, s}, nil
	})
}

// Discard answers what a mirror elsewhere sends, and keeps nothing of it.
func (d *Driver) Discard(ctx context.Context) (net.Conn, error) {
	return d.standIn(ctx, OpDiscard, nil)
}

// Refuse answers what a mirror sends with an error.
func (d *Driver) Refuse(ctx context.Context) (net.Conn, error) {
	return d.standIn(ctx, OpRefuse, errRefused)
}

func (d *Driver) standIn(ctx context.Context, op Op, answer error) (net.Conn, error) {
	return act(ctx, d, op, func() (net.Conn, error) {
		return d.serveNBD(anySize, func(nbdRequest) ([]virt.Extent, error) { return nil, answer }), nil
	})
}

// servedReplica is a replica's disk while a stream is open to it.
type servedReplica struct {
	*device
	nbdStream *nbdStream

	guest   cluster.InstanceID
	disk    virt.ReplicaDisk
	watcher virt.WriteWatcher // nil: none
	open    []virt.Extent     // of the stream's write that has not been acknowledged
	ended   sync.Once
}

// replicaConn is the result of ServeReplica.
type replicaConn struct {
	*nbdStream
	replica *servedReplica
}

// Close returns when nobody writes to the replica any more.
func (c replicaConn) Close() error {
	s := c.replica
	s.ended.Do(func() {
		s.device.Close()
		s.driver.mu.Lock()
		delete(s.driver.replicas, s)
		s.driver.mu.Unlock()
		if c.nbdStream.Close(); s.watcher != nil {
			s.watcher.Ended(s.open)
		}
	})
	return nil
}

// serve carries out one request of the stream.
func (s *servedReplica) serve(r nbdRequest) (data []virt.Extent, err error) {
	switch r.command {
	case wire.CmdRead:
		_, err = s.ReadAt(r.data, r.Offset)
	case wire.CmdBlockStatus:
		return s.DataWithin(s.ctx, r.Extent)
	case wire.CmdFlush:
		err = s.use((*openDisk).flush)
	default:
		s.open = []virt.Extent{r.Extent}
		if err = s.store(r.Extent, r.data, r.deferred); err == nil {
			err = s.written(r.Extent)
		}
		if err == nil {
			s.open = nil
		}
	}
	return nil, err
}

// WriteAt is a write of a stream for differences. One that fails may have changed the disk, too.
func (s *servedReplica) WriteAt(p []byte, offset int64) (int, error) {
	e := virt.Extent{Offset: offset, Length: int64(len(p))}
	return len(p), errors.Join(s.store(e, p, false), s.written(e))
}

func (s *servedReplica) written(e virt.Extent) error {
	if s.watcher == nil {
		return nil
	}
	return s.watcher.Written(s.ctx, []virt.Extent{e})
}

// store writes data to a range, or zeros if it is nil. A power loss undoes deferred writes until the next sync.
func (s *servedReplica) store(e virt.Extent, data []byte, deferred bool) error {
	d := s.driver
	lose, err := d.injectFault(s.ctx, OpWriteReplica)
	if err != nil {
		return err
	}
	return answer(OpWriteReplica, s.guest, lose, s.use(func(o *openDisk) (err error) {
		if err := d.checkUnused(s.guest, s.disk); err != nil {
			return err
		}
		switch {
		case deferred:
			err = o.write(data, e.Offset, true)
		case data == nil:
			o.undo, err = nil, o.zero(e.Offset, e.Length)
		default:
			o.undo, err = nil, o.writeSparse(data, e.Offset)
		}
		if err != nil || e.Offset >= maxNotes || s.disk.Path != "" {
			return err
		}
		return d.refresh(s.guest, s.disk.Epoch)
	}))
}
