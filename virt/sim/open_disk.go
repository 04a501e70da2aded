package sim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var errRange = errors.New("the range is not on the disk")

// openDisk is a disk's file as a hypervisor holds it. It stays the same file if its name is removed
// or replaced, but fails once its directory is gone or is another one. Driver.mu protects it.
type openDisk struct {
	path   string
	file   *os.File
	dir    os.FileInfo
	broken error // why it could not be opened

	volatile bool    // a power loss of this host undoes the writes that were not flushed
	undo     []piece // what those writes have replaced, the oldest first
	failed   bool    // the guest has had an I/O error
}

// openFile returns a disk that fails every request if the file cannot be opened.
func openFile(path string, flag int) *openDisk {
	o := &openDisk{path: path}
	if o.dir, o.broken = os.Stat(filepath.Dir(path)); o.broken == nil {
		o.file, o.broken = os.OpenFile(path, flag, 0)
	}
	return o
}

// Close releases the file.
func (o *openDisk) Close() error {
	if o.broken != nil {
		return nil
	}
	return o.file.Close()
}

// check returns an error if the storage has failed.
func (o *openDisk) check() error {
	if o.broken != nil {
		return o.broken
	}
	if now, err := os.Stat(filepath.Dir(o.path)); err != nil || !os.SameFile(now, o.dir) {
		return fmt.Errorf("the storage of %s is gone: %w", o.path, syscall.EIO)
	}
	return nil
}

// stat is check for a request to a range.
func (o *openDisk) stat(off, length int64) (os.FileInfo, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	info, err := o.file.Stat()
	if err == nil && (off < 0 || length > info.Size()-off) {
		err = errRange
	}
	return info, err
}

func (o *openDisk) read(p []byte, off int64) error {
	_, err := o.stat(off, int64(len(p)))
	if err == nil {
		_, err = o.file.ReadAt(p, off)
	}
	return err
}

func (o *openDisk) write(p []byte, off int64) error {
	before, err := o.stat(off, int64(len(p)))
	if err != nil {
		return err
	}
	if o.volatile {
		old := piece{off, make([]byte, len(p))}
		if _, err := o.file.ReadAt(old.Data, off); err != nil {
			return err
		}
		o.undo = append(o.undo, old)
	}
	_, err = o.file.WriteAt(p, off)
	return errors.Join(err, o.touch(before.ModTime()))
}

// touch sets the modification time by package time, which may be virtual, and later than the last one.
func (o *openDisk) touch(last time.Time) error {
	now := time.Now()
	if !now.After(last) && last.Sub(now) < time.Second {
		now = last.Add(time.Nanosecond)
	}
	return os.Chtimes(o.handle(), time.Time{}, now)
}

// handle is a path of the open file.
func (o *openDisk) handle() string { return fmt.Sprint("/proc/self/fd/", o.file.Fd()) }

func (o *openDisk) flush() error {
	err := o.check()
	if err == nil {
		o.undo = nil
	}
	return err
}

// losePower undoes the writes that were not flushed.
func (o *openDisk) losePower() error {
	if len(o.undo) == 0 {
		return nil
	}
	info, err := o.file.Stat()
	if err != nil {
		return err
	}
	for _, old := range slices.Backward(o.undo) {
		if _, err := o.file.WriteAt(old.Data, old.Offset); err != nil && !errors.Is(err, syscall.ENOSPC) {
			return err // Without space, the write itself has failed.
		}
	}
	o.undo = nil
	return os.Chtimes(o.handle(), time.Time{}, info.ModTime())
}

// followDisks opens and closes the files of a guest as its record requires. The lock is held.
func (d *Driver) followDisks(id cluster.InstanceID, r *record) {
	for disk, o := range d.open[id] {
		if i := r.Storage.volume(disk); !r.up() || i < 0 || r.Storage.Volumes[i].Path != o.path {
			o.Close()
			delete(d.open[id], disk)
		} else if r.Power == virt.PowerPaused {
			_ = o.flush() // The guest's next request fails, too.
		}
	}
	if !r.up() {
		delete(d.open, id)
		return
	}
	for _, v := range r.Storage.Volumes {
		if !v.isFile() || d.open[id][v.ID] != nil {
			continue
		}
		flag := os.O_RDWR
		if v.ReadOnly {
			flag = os.O_RDONLY
		}
		if d.open[id] == nil {
			d.open[id] = map[virt.DiskID]*openDisk{}
		}
		o := openFile(v.Path, flag)
		o.volatile, d.open[id][v.ID] = !v.Remote, o
	}
}

// reopen opens a volume for reading: the file that its guest has open, or else the one at its path.
// The lock is held.
func (d *Driver) reopen(id cluster.InstanceID, v volume) (*os.File, error) {
	o := d.open[id][v.ID]
	if o == nil || o.broken != nil {
		return os.Open(v.Path)
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	return os.Open(o.handle())
}

// SetHung makes the I/O of guests and replicas to the files below a directory wait, or continue.
func (d *Driver) SetHung(dir string, hung bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	dir = filepath.Clean(dir) + "/"
	if d.hung = slices.DeleteFunc(d.hung, func(one string) bool { return one == dir }); hung {
		d.hung = append(d.hung, dir)
	}
	d.notify()
}

// hangs reports whether I/O to a file has to wait. The lock is held.
func (d *Driver) hangs(path string) bool {
	return slices.ContainsFunc(d.hung, func(dir string) bool { return strings.HasPrefix(path, dir) })
}
