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

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/resync"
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
	notes    notes   // of an own disk: what its file has
	failed   bool    // the guest has had an I/O error
	written  bool    // since the file was last synced
	changed  bool    // the guest has written to it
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
	return errors.Join(o.sync(), o.file.Close())
}

// sync tells the file system that the file is durable as it is. Until then, undo says what a power loss takes.
func (o *openDisk) sync() error {
	if !o.written {
		return nil
	}
	o.written = false
	return o.file.Sync()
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

func (o *openDisk) write(p []byte, off int64, volatile bool) error {
	before, err := o.stat(off, int64(len(p)))
	if err != nil {
		return err
	}
	if volatile {
		old := piece{off, make([]byte, len(p))}
		if _, err := o.file.ReadAt(old.Data, off); err != nil {
			return err
		}
		o.undo = append(o.undo, old)
	}
	_, err = o.file.WriteAt(p, off)
	return errors.Join(err, o.touch(before.ModTime()))
}

// zero makes a range a hole.
func (o *openDisk) zero(off, length int64) error {
	before, err := o.stat(off, length)
	if err == nil {
		err = unix.Fallocate(int(o.file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, length)
	}
	if err != nil {
		return err
	}
	return o.touch(before.ModTime())
}

// writeSparse makes holes of whole pages of zeros, and writes the rest.
func (o *openDisk) writeSparse(p []byte, off int64) (err error) {
	hole := func(at int) bool { return at+pageBytes <= len(p) && isZero(p[at:][:pageBytes]) }
	for start, end := 0, 0; start < len(p) && err == nil; start = end {
		zeros := hole(start)
		for end < len(p) && hole(end) == zeros {
			end = min(end+pageBytes, len(p))
		}
		if zeros {
			err = o.zero(off+int64(start), int64(end-start))
		} else {
			err = o.write(p[start:end], off+int64(start), false)
		}
	}
	return err
}

// data returns the parts of a range that are not holes.
func (o *openDisk) data(within virt.Extent) ([]virt.Extent, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	all, err := disk.FileReader(o.file)
	return resync.Intersect(all.Extents, []virt.Extent{within}), err
}

// touch sets the modification time by package time, which may be virtual, and later than the last one.
func (o *openDisk) touch(last time.Time) error {
	now := time.Now()
	if o.written = true; !now.After(last) && !isFuture(last) {
		now = last.Add(time.Nanosecond)
	}
	return os.Chtimes(o.handle(), time.Time{}, now)
}

// isFuture reports whether a file has its time from the kernel, while package time is virtual and earlier.
func isFuture(modified time.Time) bool { return time.Until(modified) > time.Second }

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
		return o.sync()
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
	return errors.Join(os.Chtimes(o.handle(), time.Time{}, info.ModTime()), o.sync())
}

// followDisks opens and closes the files of a guest as its record requires, and writes the notes that
// it has changed. The lock is held.
func (d *Driver) followDisks(id cluster.InstanceID, r *record) {
	wanted := d.filesInUse(id, r)
	for disk, o := range d.open[id] {
		if wanted[disk].Path != o.path {
			o.Close()
			delete(d.open[id], disk)
		} else if r.Power == virt.PowerPaused {
			_ = o.flush() // The guest's next request fails, too.
		}
	}
	if len(wanted) == 0 {
		delete(d.open, id)
	} else if d.open[id] == nil {
		d.open[id] = map[virt.DiskID]*openDisk{}
	}
	for disk, v := range wanted {
		o, own := d.open[id][disk], r.Storage.own(disk)
		if o == nil {
			flag := os.O_RDWR
			if v.ReadOnly {
				flag = os.O_RDONLY
			}
			o = openFile(v.Path, flag)
			if o.volatile, d.open[id][disk] = !v.Remote, o; own != nil && o.broken == nil {
				o.notes, _, _ = decodeDisk(o.file, formatRaw, maxNotes) // After an error they are written again.
			}
		}
		if own != nil && own.Notes != o.notes && r.Reason != startedPaused {
			if err := d.write(id, disk, o, piece{Data: own.Notes.bytes()}, false); err == nil {
				o.notes = own.Notes
			} else if !isFull(err) {
				o.failed = true
			}
		}
	}
}

// filesInUse describes the disks that a guest has open as volumes.
func (d *Driver) filesInUse(id cluster.InstanceID, r *record) (all map[virt.DiskID]volume) {
	if !r.up() {
		return nil
	}
	all = map[virt.DiskID]volume{}
	for _, f := range r.Storage.Files {
		if f.Stored && r.Storage.uses(f) {
			all[f.ID] = volume{Path: d.ownPath(id, f.Epoch, f.ID)}
		}
	}
	for _, v := range r.Storage.Volumes {
		if v.isFile() {
			all[v.ID] = v
		}
	}
	return all
}

// reopen opens a disk for reading: the file at the path, or the one that its guest has opened there.
// The lock is held.
func (d *Driver) reopen(id cluster.InstanceID, disk virt.DiskID, path string) (*os.File, error) {
	o := d.open[id][disk]
	if o == nil || o.broken != nil || o.path != path {
		return os.Open(path)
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
