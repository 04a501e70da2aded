package writerecord

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbdstream"
)

// This file passes the writes and flushes from the sockets of EarlyNameOf to the connections of the mirrors.
//
// While a connection defers syncs, an empty file has the socket's name among the records. It is removed when the
// connection ends with all writes synced. A file without its connection therefore means that the replica may lack
// acknowledged writes, whichever process finds it. It need not be durable: after the host's power loss, the
// records cover those writes.

const unsyncedPoll = 10 * time.Millisecond

// Stream carries one connection of a mirror. It implements virt.AheadStream.
type Stream struct {
	*nbdstream.Ahead
	store *Store
	name  Name

	// Guarded by Store.streaming.
	defers  bool // it has created the file
	refused bool // the hypervisor cannot send this disk's writes ahead
}

// NewStream returns the Stream for a connection that a disk's mirror has just opened; see nbdstream.NewAhead.
func (s *Store) NewStream(id cluster.InstanceID, disk virt.DiskID, replica, mirror io.Writer, wanted func() bool) *Stream {
	stream := &Stream{Ahead: nbdstream.NewAhead(replica, mirror, wanted), store: s, name: EarlyNameOf(id, disk)}
	s.streams.Store(stream.name, stream)
	return stream
}

// Stream returns the present connection of a disk's mirror, or nil.
func (s *Store) Stream(id cluster.InstanceID, disk virt.DiskID) *Stream {
	return s.stream(EarlyNameOf(id, disk))
}

func (s *Store) stream(name Name) *Stream {
	found, _ := s.streams.Load(name)
	stream, _ := found.(*Stream)
	return stream
}

// Close implements virt.AheadStream.
func (c *Stream) Close() {
	c.Ahead.Close()
	s := c.store
	s.streaming.Lock()
	defer s.streaming.Unlock()
	if c.defers && !c.Unsynced() {
		_ = os.Remove(s.path(c.name)) // A file that stays costs a repair.
	}
	c.defers = false
	s.streams.CompareAndDelete(c.name, c)
}

// SyncAtFlush implements virt.FlushFollower. It fails for a disk whose earlier writes may be lost.
func (s *Store) SyncAtFlush(id cluster.InstanceID, disks map[virt.DiskID]bool) (err error) {
	s.streaming.Lock()
	defer s.streaming.Unlock()
	for disk, on := range disks {
		c := s.Stream(id, disk)
		if c == nil {
			continue
		}
		if on && !c.defers && !c.refused {
			f, failed := os.OpenFile(s.path(c.name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
			if c.defers, err = failed == nil, errors.Join(err, failed); c.defers {
				f.Close()
			}
		}
		c.Defer(on && c.defers)
	}
	return err
}

// Refuse notes that the hypervisor cannot send the writes of this connection ahead.
func (c *Stream) Refuse() {
	c.store.streaming.Lock()
	defer c.store.streaming.Unlock()
	c.refused = true
}

// Refused reports whether Refuse was called.
func (c *Stream) Refused() bool {
	c.store.streaming.Lock()
	defer c.store.streaming.Unlock()
	return c.refused
}

// LostWrites implements virt.FlushFollower.
func (s *Store) LostWrites(id cluster.InstanceID, disk virt.DiskID) bool {
	_, lost := s.lost(EarlyNameOf(id, disk))
	return lost
}

// lost returns the connection that defers a disk's syncs. If there is none, it reports whether one has ended with
// unsynced writes.
func (s *Store) lost(name Name) (deferring *Stream, lost bool) {
	s.streaming.Lock()
	defer s.streaming.Unlock()
	if c := s.stream(name); c != nil && c.defers {
		return c, false
	}
	_, err := os.Lstat(s.path(name))
	return nil, !errors.Is(err, fs.ErrNotExist)
}

// SyncReplica implements virt.FlushFollower.
func (s *Store) SyncReplica(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	c, lost := s.lost(EarlyNameOf(id, disk))
	if lost {
		return errors.New("the replica may have lost writes that it had not synced")
	} else if c == nil {
		return nil
	}
	c.Defer(false)
	return c.Flush(ctx)
}

// ForgetLostWrites implements virt.FlushFollower.
func (s *Store) ForgetLostWrites(id cluster.InstanceID) error {
	names, err := namesIn(s.dir)
	s.streaming.Lock()
	defer s.streaming.Unlock()
	for _, name := range names {
		if name.Instance() == id && name.isEarly() {
			err = errors.Join(err, s.forgetLost(name))
		}
	}
	return err
}

// Restart removes the record and forgets the lost writes of a disk that gets a new mirror.
func (s *Store) Restart(id cluster.InstanceID, disk virt.DiskID) error {
	err := s.Remove(NameOf(id, disk))
	s.streaming.Lock()
	defer s.streaming.Unlock()
	return errors.Join(err, s.forgetLost(EarlyNameOf(id, disk)))
}

// forgetLost leaves the file of a connection that is still open. The caller holds streaming.
func (s *Store) forgetLost(name Name) error {
	if c := s.stream(name); c != nil && c.defers {
		return nil
	}
	if err := os.Remove(s.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Flush returns nil when a guest's flush may be answered: the replica has synced the writes before it, or
// ForgetLostWrites has been called since it failed to.
func (s *Store) Flush(ctx context.Context, name Name) error {
	for {
		if c, lost := s.lost(name); c == nil && !lost || c != nil && c.Flush(ctx) == nil {
			return nil
		}
		if !backoff.Sleep(ctx, unsyncedPoll) {
			return ctx.Err()
		}
	}
}

// earlySocket implements nbd.EarlyDisk.
type earlySocket struct {
	store *Store
	name  Name
}

// Offer drops a write if the disk's mirror has no connection through this process.
func (e earlySocket) Offer(offset int64, data []byte) (send func()) {
	if c := e.store.stream(e.name); c != nil {
		return c.Offer(offset, data)
	}
	return nil
}

func (e earlySocket) Flush(ctx context.Context) error { return e.store.Flush(ctx, e.name) }
