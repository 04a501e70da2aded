package nbd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/virt"
)

// Source is a disk that nothing writes to, such as a detached volume or a snapshot.
type Source struct {
	// Path is the absolute path of a file, or a name with a protocol as qemu-img takes it, such as
	// "rbd:pool/image@snapshot:id=user:conf=/path". It appears on a command line and in errors, so it
	// must not contain a key. The backing file of a qcow2 image is read, too.
	Path string

	Offset, Length int64 // if Length is not 0, the image is this part of the file

	Format string // "raw", "qcow2", "vmdk", "vdi", "vpc" or "vhdx"; it is never probed
	Secret []byte // the passphrase if the disk is a LUKS container; Format is then "raw" or "luks"
}

// Disk reads the bytes that a guest would see of a Source.
type Disk struct {
	Size int64         // in bytes
	Data []virt.Extent // the ranges that may hold data, ascending; the rest reads as zeros

	reader  io.ReaderAt
	close   func() error
	file    *os.File // nil unless the source is a file
	initial os.FileInfo
}

// Open opens a source for reading. It reads a raw file directly, and anything else through a
// qemu-nbd process, which ends with Close or with this process. ctx limits only the call.
func Open(ctx context.Context, s Source) (*Disk, error) {
	d := &Disk{close: func() error { return nil }}
	if err := d.open(ctx, s); err != nil {
		d.Close()
		return nil, fmt.Errorf("open %s: %w", s.Path, err)
	}
	return d, nil
}

func (d *Disk) open(ctx context.Context, s Source) (err error) {
	driver, err := s.driver()
	if err != nil {
		return err
	}
	if filepath.IsAbs(s.Path) {
		if d.file, err = os.Open(s.Path); err != nil {
			return err
		}
		if d.initial, err = d.file.Stat(); err != nil {
			return err
		}
		if driver == "raw" && s.Length == 0 && d.initial.Mode().IsRegular() {
			d.reader, d.Size = d.file, d.initial.Size()
			var list extentList
			err = list.AddFile(ctx, d.file, d.Size)
			d.Data = list.Extents
			return err
		}
	}
	p, err := startQEMUNBD(ctx, driver, s)
	if err != nil {
		return err
	}
	d.reader, d.Size, d.close = p, p.client.Size(), sync.OnceValue(p.close)
	d.Data, err = p.client.Data(ctx)
	return err
}

// driver returns the name of QEMU's format driver for the source.
func (s Source) driver() (string, error) {
	switch {
	case !filepath.IsAbs(s.Path) && !strings.Contains(s.Path, ":"):
		return "", errors.New("the path is not absolute and has no protocol")
	case len(s.Secret) > 0 && (s.Format == "raw" || s.Format == "luks"):
		return "luks", nil
	case len(s.Secret) > 0:
		return "", fmt.Errorf("a disk in format %q cannot have a passphrase", s.Format)
	case !slices.Contains([]string{"raw", "qcow2", "vmdk", "vdi", "vpc", "vhdx"}, s.Format):
		return "", fmt.Errorf("format %q is not supported without a passphrase", s.Format)
	}
	return s.Format, nil
}

// ReadAt implements io.ReaderAt. It fails if the source is a file that has been modified since Open.
func (d *Disk) ReadAt(p []byte, offset int64) (int, error) {
	n, err := d.reader.ReadAt(p, offset)
	if d.file == nil {
		return n, err
	}
	now, statErr := d.file.Stat()
	if statErr != nil {
		return 0, statErr
	}
	if now.Size() != d.initial.Size() || !now.ModTime().Equal(d.initial.ModTime()) {
		return 0, fmt.Errorf("%w: %s was modified while it was being read", virt.ErrBackupInterrupted, d.file.Name())
	}
	return n, err
}

// Close releases the source. Reads that are under way fail. It may be called more than once.
func (d *Disk) Close() error {
	if d.file != nil {
		d.file.Close()
	}
	return d.close()
}
