package restores

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/node/delta"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

// localDisk is a disk of a standby, as its guest would see it.
type localDisk interface {
	delta.Reader
	delta.Writer
}

// plainFile returns the size of a disk that is a raw file, which needs no QEMU.
func plainFile(at nbd.Source) (size int64, ok bool) {
	info, err := os.Stat(at.Path)
	if err != nil || !info.Mode().IsRegular() || at.Format != string(disk.Raw) || len(at.Secret) > 0 {
		return 0, false
	}
	return info.Size(), true
}

func openLocal(ctx context.Context, at nbd.Source, writable bool) (localDisk, error) {
	size, ok := plainFile(at)
	if !ok {
		return nbd.Start(ctx, at, writable)
	}
	flag := os.O_RDONLY
	if writable {
		flag = os.O_RDWR
	}
	f, err := os.OpenFile(at.Path, flag, 0)
	return rawFile{f, size}, err
}

// growLocal durably extends one of a server's own disks, unless it is large enough.
func growLocal(ctx context.Context, at nbd.Source, bytes int64) error {
	size, ok := plainFile(at)
	if !ok {
		info, err := disk.Stat(ctx, at.Path, disk.Format(at.Format))
		if err != nil || info.VirtualSize >= bytes {
			return err
		}
		return disk.Resize(ctx, at.Path, disk.Format(at.Format), bytes)
	}
	if size >= bytes {
		return nil
	}
	f, err := os.OpenFile(at.Path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(bytes), f.Sync(), f.Close())
}

type rawFile struct {
	*os.File
	size int64
}

func (f rawFile) Size() int64 { return f.size }

func (f rawFile) Data(ctx context.Context) ([]virt.Extent, error) {
	var list nbd.ExtentList
	err := list.AddFile(ctx, f.File, f.size)
	return list.Extents, err
}

// WriteZeroes makes a hole, or writes zeros on a file system that has none.
func (f rawFile) WriteZeroes(offset, length int64) error {
	err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
	if errors.Is(err, unix.EOPNOTSUPP) {
		_, err = io.CopyN(io.NewOffsetWriter(f, offset), zeros{}, length)
	}
	return err
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
