// Package netns creates and enters named network namespaces, and loads nftables rules into them.
//
// A namespace lives by a bind mount in a directory, as those of "ip netns" do. It therefore outlives
// the daemon, and operators can inspect it with "ip netns exec". All methods are safe for concurrent
// use. They need root.
package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// DefaultDir is the directory in which iproute2 looks for namespaces.
const DefaultDir = "/run/netns"

// Dir is a directory of named namespaces.
type Dir struct {
	path string
	host *Namespace

	mu   sync.Mutex
	open map[string]*Namespace
}

// OpenDir opens a directory of namespaces. The calling thread's network namespace becomes Host.
func OpenDir(path string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return nil, err
	}
	host, err := open("host", "/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	return &Dir{path: path, host: host, open: map[string]*Namespace{}}, nil
}

// Host returns the host's own namespace.
func (d *Dir) Host() *Namespace { return d.host }

// List returns the names that begin with prefix, without the prefix.
func (d *Dir) List(prefix string) ([]string, error) {
	entries, err := os.ReadDir(d.path)
	var names []string
	for _, e := range entries {
		if rest, ok := strings.CutPrefix(e.Name(), prefix); ok {
			names = append(names, rest)
		}
	}
	return names, err
}

// Get returns an existing namespace. The error is fs.ErrNotExist if there is none.
func (d *Dir) Get(name string) (*Namespace, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.get(name)
}

func (d *Dir) get(name string) (*Namespace, error) {
	if name != filepath.Base(name) {
		return nil, fmt.Errorf("%q is not a valid name for a network namespace", name)
	}
	if ns, ok := d.open[name]; ok {
		return ns, nil
	}
	ns, err := open(name, filepath.Join(d.path, name))
	if err == nil {
		d.open[name] = ns
	}
	return ns, err
}

// Ensure returns a namespace, and creates it if necessary. A new namespace has its loopback link
// up, forwards nothing, filters no reverse paths, and has IPv6 disabled on new links.
func (d *Dir) Ensure(name string) (*Namespace, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ns, err := d.get(name); !errors.Is(err, os.ErrNotExist) {
		return ns, err
	}
	path := filepath.Join(d.path, name)
	if err := os.WriteFile(path, nil, 0o444); err != nil {
		return nil, err
	}
	err := onOwnThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		if err := initialize(); err != nil {
			return err
		}
		// The mount comes last, so a namespace that has a name is always initialized.
		return unix.Mount("/proc/thread-self/ns/net", path, "", unix.MS_BIND, "")
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create network namespace %s: %w", name, err), os.Remove(path))
	}
	return d.get(name)
}

// Remove deletes a namespace. Removing one that does not exist is not an error. The kernel frees
// its links some time after its last socket is closed, so callers first delete those links whose
// names or VNIs they may need again.
func (d *Dir) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ns, ok := d.open[name]; ok {
		ns.close()
		delete(d.open, name)
	}
	path := filepath.Join(d.path, filepath.Base(name))
	if err := unix.Unmount(path, unix.MNT_DETACH); err != nil && err != unix.EINVAL && err != unix.ENOENT {
		return fmt.Errorf("unmount network namespace %s: %w", name, err)
	}
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Close releases the handles. The namespaces stay.
func (d *Dir) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, ns := range d.open {
		ns.close()
	}
	clear(d.open)
	d.host.close()
}

// onOwnThread runs f on a thread that it may move to another network namespace, and moves the
// thread back. If that fails, the thread stays locked and the runtime ends it.
func onOwnThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		home, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			done <- err
			return
		}
		err = f()
		if unix.Setns(home, unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
		unix.Close(home)
		done <- err
	}()
	return <-done
}
