package durable

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// RenameNoReplace gives a file a new name unless that name exists, in which case the error wraps
// fs.ErrExist and both files stay. The caller syncs the directory.
//
// NFS, CephFS and most FUSE file systems accept no flags for a rename. There the file gets a second
// link and loses the first, so a crash may leave it under both names.
func RenameNoReplace(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENOSYS), errors.Is(err, unix.EOPNOTSUPP):
		return renameByLink(from, to)
	}
	return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
}

func renameByLink(from, to string) error {
	// An NFS client that repeats a request whose reply was lost can be told that its own link exists.
	if err := os.Link(from, to); err != nil && !sameFile(from, to) {
		return err
	}
	if err := os.Remove(from); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func sameFile(a, b string) bool {
	first, errFirst := os.Lstat(a)
	second, errSecond := os.Lstat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
