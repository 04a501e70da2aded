package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// oldCopiesDir is beside instancesDir. It has one directory for each instance, in which a file is
// named as its disk. A volume on another file system stays there, and has a symbolic link here.
const oldCopiesDir = "old-copies"

var _ virt.Resyncer = (*Driver)(nil)

func (d *Driver) oldCopies() store {
	return store{root: filepath.Join(filepath.Dir(d.store.root), oldCopiesDir)}
}

// KeepOldDisks implements virt.Resyncer.
func (d *Driver) KeepOldDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if _, defined, err := d.usedFiles(ctx, id); err != nil || defined {
		return err
	}
	epochs, err := d.OwnDisks(id)
	for _, epoch := range slices.Sorted(maps.Keys(epochs)) {
		for _, which := range epochs[epoch] {
			if epoch <= through && epoch != keep && which != virt.DiskRescue {
				err = errors.Join(err, d.KeepOldVolume(id, which, at.disk(epoch, which)))
			}
		}
	}
	return err
}

// KeepOldVolume implements virt.Resyncer. Of two old copies of a disk it keeps the one with more data.
func (d *Driver) KeepOldVolume(id cluster.InstanceID, volume virt.DiskID, path string) error {
	at, err := d.oldCopies().at(id)
	if err != nil {
		return err
	}
	var next, kept unix.Stat_t
	to := filepath.Join(at.dir, filepath.Base(string(volume)))
	if unix.Lstat(path, &next) != nil || unix.Stat(to, &kept) == nil && kept.Blocks >= next.Blocks {
		return nil
	}
	for _, dir := range []string{d.oldCopies().root, at.dir} {
		if err := errors.Join(os.MkdirAll(dir, dirMode), os.Chmod(dir, dirMode)); err != nil {
			return err
		}
	}
	if err := removeOldCopy(to); err != nil {
		return err
	}
	if err := os.Rename(path, to); !errors.Is(err, unix.EXDEV) {
		return err
	}
	beside := filepath.Dir(path) + ".old-copy" // The volume's own directory is about to be removed.
	if err := errors.Join(os.Symlink(beside, to), durable.SyncDir(at.dir)); err != nil {
		return err
	}
	return os.Rename(path, beside)
}

// removeOldCopy deletes an old copy, or a directory of them. A link stays for as long as the file
// system that it leads to is not mounted.
func removeOldCopy(path string) (err error) {
	if target, notLink := os.Readlink(path); notLink == nil {
		if _, err := os.Stat(filepath.Dir(target)); err != nil {
			return nil
		}
		err = removeFile(target)
	}
	entries, _ := os.ReadDir(path)
	for _, e := range entries {
		err = errors.Join(err, removeOldCopy(filepath.Join(path, e.Name())))
	}
	if err == nil {
		err = removeFile(path)
	}
	if errors.Is(err, unix.ENOTEMPTY) {
		return nil
	}
	return err
}

// OldCopies implements virt.Resyncer.
func (d *Driver) OldCopies() (map[cluster.InstanceID][]virt.DiskID, error) {
	entries, err := os.ReadDir(d.oldCopies().root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	all := map[cluster.InstanceID][]virt.DiskID{}
	for _, e := range entries {
		id := cluster.InstanceID(e.Name())
		at, notOurs := d.oldCopies().at(id)
		if notOurs != nil {
			continue
		}
		files, readErr := os.ReadDir(at.dir)
		all[id], err = nil, errors.Join(err, readErr)
		for _, f := range files {
			all[id] = append(all[id], virt.DiskID(f.Name()))
		}
	}
	return all, err
}

// DropOldCopy implements virt.Resyncer.
func (d *Driver) DropOldCopy(id cluster.InstanceID, which virt.DiskID) error {
	at, err := d.oldCopies().at(id)
	if err != nil {
		return err
	}
	return removeOldCopy(filepath.Join(at.dir, filepath.Clean("/"+string(which))))
}

// ReuseOldCopy implements virt.Resyncer.
func (d *Driver) ReuseOldCopy(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk, unmirrored []virt.Extent) (bool, error) {
	reused, err := d.reuseOldCopy(ctx, id, r, unmirrored)
	if err != nil {
		return false, fmt.Errorf("reuse the old copy of disk %s of %s: %w", r.ID, id, err)
	}
	return reused, nil
}

func (d *Driver) reuseOldCopy(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk, unmirrored []virt.Extent) (bool, error) {
	empty, err := d.replicaPath(ctx, id, r)
	if err != nil {
		return false, err
	}
	at, err := d.oldCopies().at(id)
	if err != nil {
		return false, err
	}
	old := filepath.Join(at.dir, filepath.Base(string(r.ID)))
	defer removeOldCopy(old)
	if target, err := os.Readlink(old); err == nil {
		old = target
	}
	var st unix.Stat_t
	if unix.Lstat(old, &st) != nil || st.Nlink != 1 { // A file with another name may still be in use.
		return false, nil
	}
	format := disk.Format(formatOf(r.ID))
	fits, err := fitOldCopy(ctx, old, empty, format)
	if err != nil || !fits {
		return false, err
	}
	if format == disk.QCOW2 {
		if err := d.resetRanges(ctx, old, empty, unmirrored); err != nil {
			return false, err
		}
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

// fitOldCopy gives an old copy the size of an empty disk, and reports whether it can replace that.
func fitOldCopy(ctx context.Context, old, empty string, format disk.Format) (bool, error) {
	want, err := disk.Stat(ctx, empty, format)
	if err != nil {
		return false, err
	}
	if format == disk.Raw {
		if _, err := disk.SizeLUKS(ctx, empty); err == nil { // The volume is encrypted, and the old copy keeps its own header.
			if _, err := disk.SizeLUKS(ctx, old); err != nil {
				return false, nil
			}
		}
		return true, os.Truncate(old, want.VirtualSize)
	}
	if _, _, err := disk.Inspect(old); err != nil {
		return false, err
	}
	have, err := disk.Stat(ctx, old, format)
	if err != nil || have.Corrupt || have.Backing != want.Backing || have.BackingFormat != want.BackingFormat || have.VirtualSize > want.VirtualSize {
		return false, err
	}
	if err := disk.Check(ctx, old); err != nil || have.VirtualSize == want.VirtualSize {
		return err == nil, err
	}
	return true, disk.Resize(ctx, old, format, want.VirtualSize)
}
