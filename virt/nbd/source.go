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

	"github.com/kilonova/kilonova/internal/lazyregexp"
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

	Bitmap string // a dirty bitmap in a qcow2 image, for Process.Changed

	Base virt.RootDisk // if set, its Base replaces the backing file that a qcow2 image names

	unlocked bool // see OpenUnlocked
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
	if filepath.IsAbs(s.Path) {
		if d.file, err = os.Open(s.Path); err != nil {
			return err
		}
		if d.initial, err = d.file.Stat(); err != nil {
			return err
		}
		if s.Format == "raw" && len(s.Secret) == 0 && s.Length == 0 && d.initial.Mode().IsRegular() {
			d.reader, d.Size = d.file, d.initial.Size()
			var list ExtentList
			err = list.AddFile(ctx, d.file, d.Size)
			d.Data = list.Extents
			return err
		}
	}
	p, err := Start(ctx, s, false)
	if err != nil {
		return err
	}
	d.reader, d.Size, d.close = p, p.Size(), p.Close
	d.Data, err = p.Data(ctx)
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

// rbdURI matches the URIs of Ceph RBD images that this package accepts: a pool, optionally a
// namespace, an image, optionally a snapshot, a user, and a configuration file in which a backslash
// escapes the next character.
var rbdURI = lazyregexp.New(`^rbd:([\w.-]+)/(?:([\w.-]+)/)?([\w.-]+)(?:@([\w.-]+))?:id=([\w.-]+):conf=(/(?:[^\\:]|\\.)+)$`)

// IsRBD reports whether a location is the URI of a Ceph RBD image.
func IsRBD(location string) bool { return rbdURI.MatchString(location) }

// FileOptions returns the image options that name the file or the RBD image under a format driver.
// In image options, QEMU does not take a file name for a URI.
func FileOptions(location string) string {
	m := rbdURI.FindStringSubmatch(location)
	if m == nil {
		return "file.filename=" + EscapeOption(location)
	}
	options := fmt.Sprintf("file.driver=rbd,file.pool=%s,file.image=%s,file.user=%s,file.conf=%s",
		m[1], m[3], m[5], EscapeOption(strings.ReplaceAll(m[6], `\`, "")))
	if m[2] != "" {
		options += ",file.namespace=" + m[2]
	}
	if m[4] != "" {
		options += ",file.snapshot=" + m[4]
	}
	return options
}

// EscapeOption writes a path as a value among QEMU's comma-separated options.
func EscapeOption(path string) string { return strings.ReplaceAll(path, ",", ",,") }
