package libvirt

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/virt/disk"
)

// moveFile gives a file its final name, over a file that is there, and copies it when that is on another file system.
func moveFile(ctx context.Context, from, to string) error {
	if err := os.Chown(from, os.Geteuid(), os.Getegid()); err != nil { // QEMU's user wrote it
		return err
	}
	err := os.Rename(from, to)
	if !errors.Is(err, unix.EXDEV) {
		return err
	}
	if err := removeFile(to); err != nil {
		return err
	}
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	extents, err := disk.Extents(f)
	if err != nil {
		return err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	return disk.WriteSparse(ctx, to, size, f, extents, nil)
}
