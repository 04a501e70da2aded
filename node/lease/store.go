package lease

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// The files of a store.
const (
	noticeFile = "lease.json"
	fencedFile = "fenced"
	lockFile   = "watchdog.lock"
	unfedFile  = "unfed"
	spareFile  = "spare" // room for a notice when the file system is full
)

// Store is the lease directory, preferably in memory, through which a daemon and its watchdog share
// state that must survive either of them. It is safe for concurrent use.
type Store struct {
	dir string
	mu  sync.Mutex // for writing
}

// OpenStore opens a store and creates its directory if necessary.
func OpenStore(dir string) (*Store, error) {
	b := &Store{dir: dir}
	if err := b.prepare(); err != nil {
		return nil, fmt.Errorf("create lease directory: %w", err)
	}
	return b, nil
}

// prepare makes the directory, and the files that keep room in it.
func (b *Store) prepare() error {
	if err := os.MkdirAll(b.dir, 0o700); err != nil {
		return err
	}
	reserve(filepath.Join(b.dir, fencedFile))
	reserve(filepath.Join(b.dir, spareFile))
	return nil
}

// Dir is where the store is.
func (b *Store) Dir() string { return b.dir }

// Fence notes instances that are about to be ended because the lease is over, so that nobody takes them for having powered themselves off.
func (b *Store) Fence(ids []cluster.InstanceID) error {
	if len(ids) == 0 {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.prepare() // somebody may have tidied up; what is still wrong is told below
	f, err := os.OpenFile(filepath.Join(b.dir, fencedFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("record fenced instances: %w", err)
	}
	var lines strings.Builder
	for _, id := range ids {
		lines.WriteString(string(id) + "\n")
	}
	_, err = f.WriteString(lines.String())
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("record fenced instances: %w", err)
	}
	return nil
}

// Fenced lists what was noted and not forgotten.
func (b *Store) Fenced() ([]cluster.InstanceID, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fenced()
}

func (b *Store) fenced() ([]cluster.InstanceID, error) {
	text, err := os.ReadFile(filepath.Join(b.dir, fencedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read fenced instances: %w", err)
	}
	var ids []cluster.InstanceID
	for line := range strings.Lines(string(text)) {
		ids = append(ids, cluster.InstanceID(strings.TrimSpace(line)))
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// Forget drops an instance from what is fenced.
func (b *Store) Forget(id cluster.InstanceID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	ids, err := b.fenced()
	if err != nil {
		return err
	}
	var rest strings.Builder
	for _, other := range ids {
		if other != id {
			rest.WriteString(string(other) + "\n")
		}
	}
	path := filepath.Join(b.dir, fencedFile)
	if err := replace(path, []byte(rest.String())); err != nil {
		return fmt.Errorf("clear fenced instance: %w", err)
	}
	reserve(path) // now that the former file's room is free
	return nil
}

// noteDevice notes whether the watchdog was refused when it fed the hardware's: another program may have it.
func (b *Store) noteDevice(unfed bool) error {
	path := filepath.Join(b.dir, unfedFile)
	if unfed {
		return os.WriteFile(path, nil, 0o600)
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Unfed tells whether the hardware's watchdog did not let itself be fed when that was last tried.
// It returns true if that is unknown.
func (b *Store) Unfed() bool {
	_, err := os.Stat(filepath.Join(b.dir, unfedFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Lock is for the watchdog: there is one at most. The lock goes with its process. ok is false when another has it.
func (b *Store) Lock() (release func(), ok bool, err error) {
	f, err := os.OpenFile(filepath.Join(b.dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, false, fmt.Errorf("lock lease directory: %w", err)
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, false, f.Close()
	}
	if err != nil {
		f.Close()
		return nil, false, fmt.Errorf("lock lease directory: %w", err)
	}
	return func() { f.Close() }, true, nil
}

// Watched tells whether a watchdog has the store.
func (b *Store) Watched() bool {
	release, ok, err := b.Lock()
	if ok {
		release()
	}
	return err == nil && !ok
}

// reserved is what a file of the store has of its file system beforehand: that is /run as a rule, and whoever fills it must not take a node's lease away.
const reserved = 64 << 10

// reserve gives a file of the store its room, and makes it if there is none. Without, it does as long as there is any.
func reserve(path string) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, reserved)
}

// replace writes a file so that whoever reads it sees the old or the new one. It is for files in memory: nothing is synced.
func replace(path string, text []byte) error {
	temp := path + ".new"
	if err := os.WriteFile(temp, text, 0o600); err != nil {
		return err
	}
	return os.Rename(temp, path)
}
