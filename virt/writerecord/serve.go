package writerecord

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	// CoverSpan is how far ahead a record in use covers its disk. That is renewed without a sync, so it
	// allows for the 30 s for which Linux keeps a changed page.
	CoverSpan  = time.Minute
	coverEvery = 10 * time.Second
	closeSpan  = 2 * time.Second // QEMU may still close its disk after it has disconnected

	handoverPoll = 10 * time.Millisecond
	anySize      = 1 << 60
)

// Open takes over the sockets, which makes a relay end, and waits until this process owns the
// records. It can be called repeatedly.
func (s *Store) Open(ctx context.Context) error {
	if err := s.takeSockets(); err != nil {
		return err
	}
	select {
	case <-s.owned:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for another process to release %s: %w", s.dir, ctx.Err())
	}
}

func (s *Store) takeSockets() error {
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.lock != nil || s.lifetime.Err() != nil {
		return s.lifetime.Err()
	}
	names, err := namesIn(s.sockets())
	for _, name := range names {
		err = errors.Join(err, s.listen(name))
	}
	if err = errors.Join(err, os.MkdirAll(s.dir, 0o700)); err != nil {
		return err
	}
	if s.lock, err = os.Open(s.dir); err != nil {
		return err
	}
	s.serving.Go(func() {
		for unix.Flock(int(s.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
			if !backoff.Sleep(s.lifetime, handoverPoll) {
				return
			}
		}
		close(s.owned)
	})
	return nil
}

// Relay serves the records from when their owner closes its Store until another process opens one, or
// ctx ends. It calls ready once it listens.
func (s *Store) Relay(ctx context.Context, ready func()) error {
	defer s.Close()
	err := s.takeSockets()
	var path string
	for name := range s.listeners { // The next owner replaces them all.
		path = filepath.Join(s.sockets(), string(name))
	}
	own, _ := os.Lstat(path)
	for ready(); own != nil && backoff.Sleep(ctx, handoverPoll); {
		if now, _ := os.Lstat(path); !os.SameFile(own, now) {
			break
		}
	}
	return err
}

// Close releases the records. The sockets stay, so that the next owner finds them.
func (s *Store) Close() {
	s.opening.Lock()
	defer s.opening.Unlock()
	s.cancel()
	for _, listener := range s.listeners {
		listener.Close()
	}
	s.serving.Wait()
	for name := range s.records.Range {
		s.forget(name.(Name))
	}
	s.lock.Close()
}

// listen serves a socket, which belongs to the owner of its directory. It replaces an old one in a
// single step, because its name is all that tells the next process to serve it.
func (s *Store) listen(name Name) error {
	if s.listeners[name] != nil || s.sockets() == "" || s.lifetime.Err() != nil {
		return s.lifetime.Err()
	}
	dir, err := os.Open(s.sockets())
	if err != nil {
		return err
	}
	defer dir.Close()
	temp := fmt.Sprintf("/proc/self/fd/%d/new-writes-%d", dir.Fd(), os.Getpid())
	if err := os.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: temp})
	if err != nil {
		return err
	}
	listener.SetUnlinkOnClose(false)
	var owner unix.Stat_t
	if err = unix.Fstat(int(dir.Fd()), &owner); err == nil && os.Geteuid() == 0 {
		err = os.Lchown(temp, int(owner.Uid), int(owner.Gid))
	}
	if err = errors.Join(err, os.Rename(temp, filepath.Join(dir.Name(), string(name)))); err != nil {
		return errors.Join(err, listener.Close())
	}
	s.listeners[name] = listener
	s.serving.Go(func() { s.accept(name, listener) })
	return nil
}

func (s *Store) accept(name Name, listener net.Listener) {
	select {
	case <-s.owned:
	case <-s.lifetime.Done():
		return
	}
	for {
		conn, err := listener.Accept()
		if err == nil {
			s.serve(name, conn)
		} else if errors.Is(err, net.ErrClosed) || !backoff.Sleep(s.lifetime, time.Second) {
			return
		}
	}
}

// serve marks the writes that one connection announces. While it lasts, the record covers its disk.
func (s *Store) serve(name Name, conn net.Conn) {
	defer context.AfterFunc(s.lifetime, func() { conn.Close() })()
	if name.isEarly() {
		nbd.ServeEarlyWrites(conn, earlySocket{s, name})
		return
	}
	connected, end := context.WithCancel(context.Background())
	s.serving.Go(func() {
		defer end()
		nbd.ServeNotices(conn, anySize, func(offset, length int64) error { return s.Mark(name, offset, length) })
	})
	s.cover(name, CoverSpan)
	for backoff.Sleep(connected, coverEvery) {
		s.cover(name, CoverSpan)
	}
	if s.lifetime.Err() == nil {
		s.cover(name, closeSpan)
	}
}

func (s *Store) cover(name Name, span time.Duration) {
	if r, err := s.Get(name); err == nil {
		_ = r.Cover(span) // An error makes the record fail its check.
	}
}
