package disks

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// This file makes a power cut drop the data that nobody has synced. The test's process sees every fsync and
// fdatasync of the worker (syncs_test.go), and copies the file to syncedDir. Names, directories and the sizes
// of sparse files survive as they are.

const syncedDir = scratchDir + "/synced"

// syncedCopy returns the path of what a file had at its last sync. The copy follows the file through renames and links.
func syncedCopy(path string) (string, error) {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s)
	return fmt.Sprintf("%s/%d-%d-%d.%d", syncedDir, s.Dev_minor, s.Ino, s.Btime.Sec, s.Btime.Nsec), err
}

// keepsUnsynced reports whether a power cut leaves a file or a directory as it is. The first name is that of the
// simulated hypervisor's own records. Copying Raft's log at each of its syncs would take most of a run.
func keepsUnsynced(name string) bool { return name == "sim.json" || name == "raft" }

// dropUnsynced takes each file below a directory back to its last sync. Nothing may be writing there.
func (w *world) dropUnsynced(dir string) {
	w.must(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil: // Nothing is left of a qemu-img that was still ending.
		case keepsUnsynced(e.Name()) && e.IsDir():
			return filepath.SkipDir
		case e.Type().IsRegular() && !keepsUnsynced(e.Name()):
			if dropped, err := revertFile(path); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOSPC) {
				return err
			} else if dropped {
				w.trace("%s loses its unsynced writes", path)
				w.count(countUnsynced, 1)
			}
		}
		return nil
	}))
}

// revertFile gives a file the data of its synced copy, or none.
func revertFile(path string) (changed bool, err error) {
	info, statErr := os.Stat(path)
	synced, err := syncedCopy(path)
	if err = errors.Join(err, statErr); err != nil {
		return false, err
	}
	has, size := pagesOf(path), info.Size()
	kept := pagesOf(synced)
	if int64(len(has))*pageBytes >= size { // It is not sparse, so it has grown only by its writes.
		size = 0
		if old, err := os.Stat(synced); err == nil {
			size = min(info.Size(), old.Size())
		}
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	for offset := range has {
		if kept[offset] == nil {
			changed, err = true, errors.Join(err, unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, pageBytes))
		}
	}
	for offset, page := range kept {
		if offset < size && !bytes.Equal(page, has[offset]) {
			_, writeErr := f.WriteAt(page, offset)
			changed, err = true, errors.Join(err, writeErr)
		}
	}
	if !changed {
		return false, nil
	}
	return true, errors.Join(err, f.Truncate(size), os.Chtimes(path, time.Time{}, info.ModTime()))
}

const pageBytes = 4096

// pagesOf returns the pages of a file that are not all zeros, by their offsets. A missing file has none.
func pagesOf(path string) map[int64][]byte {
	all := map[int64][]byte{}
	_ = eachExtent(path, make([]byte, pageBytes), func(offset int64, page []byte) error {
		if bytes.Count(page, []byte{0}) < len(page) {
			all[offset] = bytes.Clone(page)
		}
		return nil
	})
	return all
}
