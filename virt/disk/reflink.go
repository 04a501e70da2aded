package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Reflinks reports whether Reflink gives a point-in-time copy of a file in dir, even while a guest
// writes to it. XFS and btrfs lock the file against new writes, wait for direct I/O that is in
// flight and write out cached pages before they share the blocks (Linux, fs/remap_range.c). Other
// file systems with reflinks are not known to do so, and XFS can be formatted without them.
func Reflinks(dir string) bool {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || uint32(st.Type) != unix.XFS_SUPER_MAGIC && uint32(st.Type) != unix.BTRFS_SUPER_MAGIC {
		return false
	}
	var files [2]*os.File
	for i := range files {
		f, err := os.OpenFile(dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
		if err != nil {
			return false
		}
		defer f.Close()
		files[i] = f
	}
	return unix.IoctlFileClone(int(files[0].Fd()), int(files[1].Fd())) == nil
}

// Reflink makes path a file that shares all blocks with from (ioctl_ficlone(2)). It overwrites path,
// does not sync it, and ignores QEMU's locks. After an error, path does not exist.
func Reflink(from, path string) error {
	f, err := os.Open(from)
	if err == nil {
		defer f.Close()
		err = reflink(f, path)
	}
	if err != nil {
		return fmt.Errorf("reflink %s to %s: %w", from, path, err)
	}
	return nil
}

// ReflinkUnnamed is Reflink to a file without a name, which is gone once it is closed.
func ReflinkUnnamed(path string) (*os.File, error) {
	from, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	to, err := os.OpenFile(filepath.Dir(path), os.O_RDWR|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlFileClone(int(to.Fd()), int(from.Fd())); err != nil {
		return nil, errors.Join(fmt.Errorf("reflink %s: %w", path, err), to.Close())
	}
	return to, nil
}

func reflink(from *os.File, path string) error {
	to, err := createFile(path, os.O_TRUNC)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.IoctlFileClone(int(to.Fd()), int(from.Fd())), to.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
