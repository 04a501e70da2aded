package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// The bytes of an image file on which QEMU holds a shared lock while it may write to the file, and
// while it lets no other process write to it (QEMU, block/file-posix.c).
const (
	writerLock   = 100 + 1
	noWriterLock = 200 + 1
)

// sectorBytes is the multiple to which qemu-img rounds the size of a raw copy.
const sectorBytes = 512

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
		err = reflink(f, path, 0o600)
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

func reflink(from *os.File, path string, mode os.FileMode) error {
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.IoctlFileClone(int(to.Fd()), int(from.Fd())), to.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// reflinkIdle copies a raw image with a reflink, and reports whether that worked. It locks the image
// as qemu-img does, so it leaves one alone that a guest may write to, and no guest opens it meanwhile.
func reflinkIdle(from, path string) bool {
	f, err := os.Open(from)
	if err != nil {
		return false
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size()%sectorBytes != 0 {
		return false
	}
	mine := unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart, Start: noWriterLock, Len: 1}
	writer := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart, Start: writerLock, Len: 1}
	if unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &mine) != nil || unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &writer) != nil {
		return false
	}
	return writer.Type == unix.F_UNLCK && reflink(f, path, 0o644) == nil // the mode that qemu-img uses
}
