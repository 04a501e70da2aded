// Package oldcopies stores the outdated disks from which a driver builds new replicas; see virt.Resyncer.
package oldcopies

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// dirMode lets QEMU's own user pass through.
const dirMode = 0o711

// Store has one directory for each instance, in which a file is named as its disk. A volume on another
// file system stays there, and has a symbolic link here.
type Store struct{ root string }

// In returns the Store of a data directory.
func In(dataDir string) Store { return Store{filepath.Join(dataDir, "old-copies")} }

// path returns where an old copy belongs, or with "" the instance's directory.
func (s Store) path(id cluster.InstanceID, disk virt.DiskID) (string, error) {
	if u, err := uuid.Parse(string(id)); err != nil || u.String() != string(id) {
		return "", fmt.Errorf("instance ID %q is not a UUID in canonical form", id)
	}
	return filepath.Join(s.root, string(id), filepath.Clean("/"+string(disk))), nil
}

// Keep moves a file into the store. Of two old copies of a disk it keeps the one with more data.
func (s Store) Keep(id cluster.InstanceID, disk virt.DiskID, path string) error {
	to, err := s.path(id, disk)
	if err != nil {
		return err
	}
	var next, kept unix.Stat_t
	if unix.Lstat(path, &next) != nil || unix.Stat(to, &kept) == nil && kept.Blocks >= next.Blocks {
		return nil
	}
	for _, dir := range []string{s.root, filepath.Dir(to)} {
		if err := errors.Join(os.MkdirAll(dir, dirMode), os.Chmod(dir, dirMode)); err != nil {
			return err
		}
	}
	if err := remove(to); err != nil {
		return err
	}
	if err := os.Rename(path, to); !errors.Is(err, unix.EXDEV) {
		return err
	}
	beside := filepath.Dir(path) + ".old-copy" // The volume's own directory is about to be removed.
	if err := errors.Join(os.Symlink(beside, to), durable.SyncDir(filepath.Dir(to))); err != nil {
		return err
	}
	return os.Rename(path, beside)
}

// remove deletes an old copy, or a directory of them. A link stays for as long as the file
// system that it leads to is not mounted.
func remove(path string) (err error) {
	if target, notLink := os.Readlink(path); notLink == nil {
		if _, err := os.Stat(filepath.Dir(target)); err != nil {
			return nil
		}
		if err = os.Remove(target); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	entries, _ := os.ReadDir(path)
	for _, e := range entries {
		err = errors.Join(err, remove(filepath.Join(path, e.Name())))
	}
	if err == nil {
		err = os.Remove(path)
	}
	if errors.Is(err, unix.ENOTEMPTY) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// List returns the old copies by instance. An instance may have none left.
func (s Store) List() (map[cluster.InstanceID][]virt.DiskID, error) {
	entries, err := os.ReadDir(s.root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	all := map[cluster.InstanceID][]virt.DiskID{}
	for _, e := range entries {
		id := cluster.InstanceID(e.Name())
		dir, notOurs := s.path(id, "")
		if notOurs != nil {
			continue
		}
		files, readErr := os.ReadDir(dir)
		all[id], err = nil, errors.Join(err, readErr)
		for _, f := range files {
			all[id] = append(all[id], virt.DiskID(f.Name()))
		}
	}
	return all, err
}

// Drop deletes an old copy, or with "" all that is left of the instance.
func (s Store) Drop(id cluster.InstanceID, disk virt.DiskID) error {
	path, err := s.path(id, disk)
	if err != nil {
		return err
	}
	return remove(path)
}

// Reuse replaces the file empty with the old copy of its disk, if fit can adapt that. The old copy is
// used up in every case.
func (s Store) Reuse(id cluster.InstanceID, disk virt.DiskID, empty string, fit func(old string) (bool, error)) (bool, error) {
	old, err := s.path(id, disk)
	if err != nil {
		return false, err
	}
	defer remove(old)
	if target, err := os.Readlink(old); err == nil {
		old = target
	}
	var st unix.Stat_t
	if unix.Lstat(old, &st) != nil || st.Nlink != 1 { // A file with another name may still be in use.
		return false, nil
	}
	if fits, err := fit(old); err != nil || !fits {
		return false, err
	}
	// Blocks that are found equal are not written again, so they have to be durable already.
	f, err := os.Open(old)
	if err != nil {
		return false, err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return false, err
	}
	if err = durable.Rename(old, empty); errors.Is(err, unix.EXDEV) { // The volume has moved to another pool.
		return false, nil
	}
	return true, err
}
