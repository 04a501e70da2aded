package writerecord

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// Name is the name of a record's file, and of its socket. AppArmor allows a guest such sockets.
type Name string

const (
	namePrefix  = "writes-"
	earlyPrefix = namePrefix + "e-"
	nameInfix   = ".tunnelmigrate.dest.instance-"
)

// NameOf returns the name for a disk. The path of a socket has no room for a volume's ID.
func NameOf(id cluster.InstanceID, disk virt.DiskID) Name {
	sum := sha256.Sum256([]byte(disk))
	return Name(fmt.Sprintf("%s%x%s%s", namePrefix, sum[:6], nameInfix, filepath.Base(string(id))))
}

// EarlyNameOf returns the name of the socket that gets a disk's writes before its mirror sends them. It has
// no record. The Store serves it because a guest waits for it, too, whichever process owns the records.
func EarlyNameOf(id cluster.InstanceID, disk virt.DiskID) Name {
	sum := sha256.Sum256([]byte(disk))
	return Name(fmt.Sprintf("%s%x%s%s", earlyPrefix, sum[:5], nameInfix, filepath.Base(string(id))))
}

func (n Name) isEarly() bool { return strings.HasPrefix(string(n), earlyPrefix) }

// Instance returns the instance that has the disk.
func (n Name) Instance() cluster.InstanceID {
	_, id, _ := strings.Cut(string(n), nameInfix)
	return cluster.InstanceID(id)
}

func namesIn(dir string) (names []Name, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), namePrefix) {
			names = append(names, Name(e.Name()))
		}
	}
	return names, err
}

// Store has the records of one host. One process at a time owns them. Call Open before Get, Create
// and Sweep.
type Store struct {
	dir     string
	sockets func() string // returns their directory, or "" if the caller marks the writes itself
	log     *slog.Logger

	lifetime context.Context
	cancel   context.CancelFunc
	serving  sync.WaitGroup
	owned    chan struct{} // closed when this process owns the records

	opening   sync.Mutex // guards the next two
	lock      *os.File
	listeners map[Name]net.Listener

	mu       sync.Mutex // held while a record is loaded, created or removed
	unsynced bool       // a removal may not be durable
	records  sync.Map   // *Record by Name

	streaming sync.Mutex // held while the file of a Stream is created, removed or looked for
	streams   sync.Map   // *Stream by Name
}

// NewStore returns the Store in a directory. It does not touch it yet.
func NewStore(dir string, sockets func() string, log *slog.Logger) *Store {
	s := &Store{dir: dir, sockets: sockets, log: log, owned: make(chan struct{}), listeners: map[Name]net.Listener{}}
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	return s
}

func (s *Store) path(name Name) string { return filepath.Join(s.dir, string(name)) }

// Get returns a record, unless it is missing or torn.
func (s *Store) Get(name Name) (*Record, error) {
	if r, ok := s.records.Load(name); ok {
		return r.(*Record), nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, ok := s.records.Load(name); ok {
		return r.(*Record), nil
	}
	r, err := load(s.path(name))
	if err == nil {
		s.records.Store(name, r)
	}
	return r, err
}

// Label returns what the record of the disk in a file is about.
func Label(p virt.CopyPair, disk virt.DiskID, file virt.DiskMark) string {
	return fmt.Sprintln(p.Instance, p.Epoch, p.Replica, disk, file.File)
}

// Find returns the record of the disk in a file. The error is virt.ErrNotFound if none can be trusted.
func (s *Store) Find(p virt.CopyPair, disk virt.DiskID, file virt.DiskMark) (*Record, error) {
	r, err := s.Get(NameOf(p.Instance, disk))
	if err == nil {
		err = r.Check(Label(p, disk, file), file.Written)
	}
	if err != nil {
		return nil, fmt.Errorf("recent writes to disk %s: %w: %w", disk, virt.ErrNotFound, err)
	}
	return r, nil
}

// Listen serves a socket until Sweep removes it.
func (s *Store) Listen(name Name) error {
	s.opening.Lock()
	defer s.opening.Unlock()
	return s.listen(name)
}

// Create replaces a record with an incomplete one, and serves its socket.
func (s *Store) Create(name Name, label string, size int64) (*Record, error) {
	if err := s.Listen(name); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(name)
	r, err := create(s.path(name), label, size)
	if err == nil {
		s.records.Store(name, r)
	}
	return r, err
}

func (s *Store) forget(name Name) {
	if r, ok := s.records.LoadAndDelete(name); ok {
		r.(*Record).close()
	}
}

// Remove durably removes a record. Its socket is still answered.
func (s *Store) Remove(name Name) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(name)
	if err := os.Remove(s.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if err != nil && !s.unsynced {
		return nil
	}
	err := durable.SyncDir(s.dir)
	s.unsynced = err != nil
	return err
}

// RemoveAll is Remove for every disk of an instance. It does not forget lost writes.
func (s *Store) RemoveAll(id cluster.InstanceID) error {
	names, err := namesIn(s.dir)
	for _, name := range names {
		if name.Instance() == id && !name.isEarly() {
			err = errors.Join(err, s.Remove(name))
		}
	}
	return err
}

// Sweep removes the records and the sockets of the instances that keep rejects.
func (s *Store) Sweep(keep func(cluster.InstanceID) bool) error {
	names, err := namesIn(s.dir)
	for _, name := range names {
		if !keep(name.Instance()) {
			err = errors.Join(err, s.Remove(name))
		}
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	for name, listener := range s.listeners {
		if !keep(name.Instance()) {
			delete(s.listeners, name)
			err = errors.Join(err, listener.Close(), os.Remove(filepath.Join(s.sockets(), string(name))))
		}
	}
	return err
}

// Mark returns when a write may go on: it is marked, or there is no record that could be trusted.
func (s *Store) Mark(name Name, offset, length int64) error {
	r, err := s.Get(name)
	if err == nil {
		err = r.Mark(offset, length)
	}
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("failed to record a write, removing the record", "instance", name.Instance(), "err", err)
	}
	return s.Remove(name)
}
