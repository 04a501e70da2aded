package sim

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// One of an instance's own disks is only a part of its record until something needs its bytes. It is then
// a sparse raw file, whatever format QEMU's would have, and begins with its notes.

func (f *file) size() int64 { return (max(f.Bytes, minVirtualBytes) + 511) &^ 511 }

// replace gives the disk other data after its notes.
func (f *file) replace(data []piece) {
	if f.Stored, f.fresh = false, nil; beyondNotes(data) {
		f.fresh = &data
	}
}

// copyBase gives a new disk the data of its base image.
func (f *file) copyBase(root virt.RootDisk) error {
	base, err := disk.OpenIdle(root.Base, false)
	if err != nil {
		return err
	}
	defer base.Close()
	data, err := decodeData(base.File, root.BaseFormat, base.Extents)
	f.replace(data)
	return err
}

// uses reports whether a file is a disk of the domain.
func (s *storage) uses(f file) bool { return f.Epoch == s.Epoch && !f.Detached }

func (d *Driver) ownPath(id cluster.InstanceID, epoch uint64, which virt.DiskID) string {
	return filepath.Join(d.dir, "instances", filepath.Base(string(id)), fmt.Sprint("disks-", epoch), "disk."+filepath.Base(string(which)))
}

// ownFile returns where an own disk belongs. If there is such a disk, it has its file afterwards. The
// lock is held.
func (d *Driver) ownFile(id cluster.InstanceID, epoch uint64, which virt.DiskID) (path string, err error) {
	r := d.records[id]
	if i := r.Storage.index(epoch, which); i >= 0 && !r.Storage.Files[i].Stored {
		r.Storage.Files = slices.Clone(r.Storage.Files)
		r.Storage.Files[i].fresh = new([]piece)
		err = d.put(id, r)
	}
	return d.ownPath(id, epoch, which), err
}

// domainFile returns the path of a disk of a domain. The lock is held.
func (d *Driver) domainFile(id cluster.InstanceID, which virt.DiskID) (string, error) {
	r := d.records[id]
	if i := r.Storage.volume(which); r.Defined && i >= 0 {
		return r.Storage.Volumes[i].Path, nil
	} else if !r.Defined || r.Storage.own(which) == nil {
		return "", virt.ErrNotFound
	}
	return d.ownFile(id, r.Storage.Epoch, which)
}

// followFiles deletes, creates and extends files for the next record of an instance. The lock is held.
func (d *Driver) followFiles(id cluster.InstanceID, next *storage) error {
	last := d.records[id].Storage
	for _, f := range last.Files {
		if i := next.index(f.Epoch, f.ID); !f.Stored || i >= 0 && next.Files[i].Stored {
			continue
		}
		path := d.ownPath(id, f.Epoch, f.ID)
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if os.Remove(filepath.Dir(path)) == nil {
			_ = os.Remove(filepath.Dir(filepath.Dir(path))) // It may have other epochs.
		}
	}
	for i, f := range next.Files {
		var err error
		if was := last.index(f.Epoch, f.ID); f.fresh != nil {
			next.Files = slices.Clone(next.Files)
			next.Files[i].Stored, next.Files[i].fresh = true, nil
			err = f.create(d.ownPath(id, f.Epoch, f.ID))
		} else if f.Stored && (was < 0 || f.Bytes > last.Files[was].Bytes) {
			err = extend(d.ownPath(id, f.Epoch, f.ID), f.size())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// create replaces the disk's file.
func (f *file) create(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, f.Notes.bytes(), 0o600), unpack(path, *f.fresh)); err != nil {
		return err
	}
	return extend(path, f.size())
}

func extend(path string, bytes int64) error {
	if info, err := os.Stat(path); err != nil || info.Size() >= bytes {
		return err
	}
	return errors.Join(os.Truncate(path, bytes), os.Chtimes(path, time.Time{}, time.Now()))
}

// adopt makes the file at a path one of an instance's own disks, too. The lock is held.
func (d *Driver) adopt(id cluster.InstanceID, f file, from string) error {
	if err := d.checkUnused(id, virt.ReplicaDisk{ID: f.ID, Epoch: f.Epoch}); err != nil {
		return err
	}
	to, r := d.ownPath(id, f.Epoch, f.ID), d.records[id]
	if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), disk.LinkOrCopy(from, to)); err != nil {
		return err
	}
	f.Stored, r.Format = true, recordFormat
	r.Storage.put(f)
	return errors.Join(d.readFiles(id, &r.Storage, f.Epoch), d.put(id, r))
}

// readFiles takes the notes and sizes of an epoch's disks from their files, which no guest has open. It
// forgets the disks whose files are missing, and returns an error for them. The lock is held.
func (d *Driver) readFiles(id cluster.InstanceID, s *storage, epoch uint64) (failed error) {
	var kept []file
	for _, f := range s.Files {
		if f.Stored && f.Epoch == epoch {
			err := f.read(d.ownPath(id, epoch, f.ID))
			if !f.Detached {
				failed = errors.Join(failed, err)
			}
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
		}
		kept = append(kept, f)
	}
	s.Files = kept
	return failed
}

func (f *file) read(path string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}
	if info.Size() > f.size() {
		f.Bytes = info.Size()
	}
	f.Notes, _, err = decodeDisk(from, formatRaw, info.Size())
	return err
}

// refresh records what readFiles finds, after something else than a guest has written the files.
func (d *Driver) refresh(id cluster.InstanceID, epoch uint64) error {
	r := d.records[id]
	last := r.Storage.Files
	if _ = d.readFiles(id, &r.Storage, epoch); slices.Equal(last, r.Storage.Files) { // A start reports what is missing.
		return nil
	}
	return d.put(id, r)
}

// beforeStart checks the files of a guest that is about to start, and removes its records of recent
// writes. The lock is held.
func (d *Driver) beforeStart(id cluster.InstanceID, r *record) error {
	err := d.readFiles(id, &r.Storage, r.Storage.Epoch)
	for _, v := range r.Storage.Volumes {
		if d.cfg.Dir != "" && v.isFile() && err == nil {
			_, err = os.Stat(v.Path)
		}
	}
	r.Failed = false
	return errors.Join(err, d.recent.RemoveAll(id))
}

// markOf gives the mark of a file, as the libvirt driver does.
func markOf(path string) (virt.DiskMark, error) {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &s)
	at := func(t unix.StatxTimestamp) time.Time { return time.Unix(t.Sec, int64(t.Nsec)) }
	return virt.DiskMark{File: fmt.Sprint(s.Ino, s.Btime), Size: int64(s.Size), Written: at(s.Mtime), Changed: at(s.Ctime)}, err
}
