package volumes

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/virt/disk"
)

// InstantCopy implements Backend. It is the volume's own file, or a reflink of one that is in use.
func (d *directory) InstantCopy(_ context.Context, v Ref, inUse, _ bool) (*InstantCopy, error) {
	path, err := d.store.Path(d.file(v))
	if err != nil {
		return nil, storeError(err)
	}
	file := Source{Location: path, Format: string(disk.Raw), Encrypted: v.Secret != nil}
	if inUse {
		return Reflink(file, true), nil
	}
	return &InstantCopy{
		Take: func(context.Context) error { return nil }, Open: func() (Source, error) { return file, nil },
		Release: func() {}, Atomic: true, Idle: path,
	}, nil
}

// Reflink copies a file as it is. It returns nil if the file system has no reflinks, or if the file
// is so fragmented that a reflink would stall the guest that uses it.
func Reflink(file Source, inUse bool) *InstantCopy {
	if !disk.Reflinks(filepath.Dir(file.Location)) || inUse && disk.Fragmented(file.Location) {
		return nil
	}
	var f *os.File
	return &InstantCopy{
		Take: func(context.Context) (err error) {
			f, err = disk.ReflinkUnnamed(file.Location)
			return err
		},
		Open: func() (Source, error) {
			r, err := disk.FileReader(f)
			return Source{Reader: r, Format: file.Format, Encrypted: file.Encrypted}, err
		},
		Release: func() { _ = f.Close() },        // A nil file only fails.
		Atomic:  file.Format == string(disk.Raw), // QEMU caches the tables of other formats.
	}
}

// KeepSnapshot implements Backend. The snapshot is a reflink or a full copy.
func (d *directory) KeepSnapshot(ctx context.Context, n SnapshotRef, from Source, secret []byte) error {
	return storeError(d.store.WriteSnapshot(aboveFloor(ctx), d.snapshotFile(n, string(disk.Raw)), from, secret))
}

// FindSnapshot implements Backend. Releases up to 0.3.0 also wrote qcow2.
func (d *directory) FindSnapshot(_ context.Context, name string) (string, error) {
	for _, format := range []string{string(disk.Raw), string(disk.QCOW2)} {
		file, err := d.ReadSnapshot(SnapshotRef{Name: name, Format: format})
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(file.Location); !errors.Is(err, fs.ErrNotExist) {
			return format, err
		}
	}
	return "", nil
}
