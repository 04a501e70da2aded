package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/kilonova/kilonova/internal/durable"
)

// Format is a disk format, as qemu-img names it.
type Format string

// The formats that can be read. Only Raw and QCOW2 can be written, or be an overlay's backing file.
const (
	Raw   Format = "raw"
	QCOW2 Format = "qcow2"
	VMDK  Format = "vmdk"
	VDI   Format = "vdi"
	VHD   Format = "vpc"
	VHDX  Format = "vhdx"
)

// MaxSize is the largest virtual size of a disk, in bytes: 16 TiB.
const MaxSize = 16 << 40

// tempSuffix marks a file that is not finished. There is at most one per path, and the next attempt replaces it.
const tempSuffix = ".tmp"

// CreateOverlay creates a qcow2 file at path with base as its backing file. A size of 0 means the
// size of the base, and a size below that is an error. If path exists, the error wraps fs.ErrExist
// and the file is left alone.
func CreateOverlay(ctx context.Context, path, base string, baseFormat Format, sizeBytes int64) error {
	if err := createOverlay(ctx, path, base, baseFormat, sizeBytes, plainClusters); err != nil {
		return fmt.Errorf("create overlay %s: %w", path, err)
	}
	return nil
}

func createOverlay(ctx context.Context, path, base string, baseFormat Format, sizeBytes int64, l qcow2Layout) error {
	if err := checkPaths(path, base); err != nil {
		return err
	}
	if !writable(baseFormat) {
		return fmt.Errorf("a base image in format %q is not supported", baseFormat)
	}
	under, err := baseSize(base, baseFormat)
	if err != nil {
		return err
	}
	if sizeBytes == 0 {
		sizeBytes = under
	}
	if sizeBytes < under {
		return fmt.Errorf("size of %d bytes is smaller than the base image's %d", sizeBytes, under)
	}
	return create(ctx, path, sizeBytes, base, baseFormat, l)
}

// CreateEmpty makes a qcow2 file at path that reads as zeros. If path exists, the error wraps fs.ErrExist and
// the file is left alone.
func CreateEmpty(ctx context.Context, path string, sizeBytes int64) error {
	err := checkPaths(path)
	if err == nil {
		err = create(ctx, path, sizeBytes, "", "", plainClusters)
	}
	if err != nil {
		return fmt.Errorf("create disk %s: %w", path, err)
	}
	return nil
}

// sector is the unit in which guests see disks, in bytes.
const sector = 512

// create writes a qcow2 image that holds nothing. Like qemu-img, it rounds the size up to whole sectors.
func create(ctx context.Context, path string, sizeBytes int64, base string, baseFormat Format, l qcow2Layout) error {
	if err := errors.Join(ctx.Err(), checkSize(sizeBytes)); err != nil {
		return err
	}
	image, err := l.image((sizeBytes+sector-1)/sector*sector, base, baseFormat)
	if err != nil {
		return err
	}
	return whole(path, func(temp string) error {
		f, err := createFile(temp, os.O_EXCL)
		if err != nil {
			return err
		}
		_, err = f.Write(image)
		return errors.Join(err, f.Close())
	})
}

// Convert copies the image at from, which has the format as, to path in the format to. The result
// has no backing file. If path exists, the error wraps fs.ErrExist and the file is left alone. A
// raw copy of a raw image is a reflink if the file system supports that.
func Convert(ctx context.Context, from string, as Format, path string, to Format) error {
	err := errors.Join(checkSource(from), checkPaths(path))
	switch {
	case err != nil:
	case !readable(as) || !writable(to):
		err = fmt.Errorf("conversion from %q to %q is not supported", as, to)
	case as == Raw && to == Raw && filepath.IsAbs(from):
		return Copy(ctx, Source{Location: from, Format: string(Raw)}, Target{Location: path})
	default:
		err = whole(path, func(temp string) error {
			return runConvert(ctx, from, as, temp, "-f", string(as), "-O", string(to), "--", from, temp)
		})
	}
	if err != nil {
		return fmt.Errorf("convert %s to %s: %w", from, path, err)
	}
	return nil
}

// Resize grows the disk of a guest that is off. It refuses to shrink the disk, which would lose
// data. Resizing to the current size is not an error.
func Resize(ctx context.Context, path string, format Format, sizeBytes int64) error {
	if err := resize(ctx, path, format, sizeBytes); err != nil {
		return fmt.Errorf("resize %s: %w", path, err)
	}
	return nil
}

func resize(ctx context.Context, path string, format Format, sizeBytes int64) error {
	if err := errors.Join(checkPaths(path), checkSize(sizeBytes)); err != nil {
		return err
	}
	if !writable(format) {
		return fmt.Errorf("format %q is not supported", format)
	}
	now, err := Stat(ctx, path, format)
	switch {
	case err != nil:
		return err
	case sizeBytes < now.VirtualSize:
		return fmt.Errorf("cannot shrink the disk to %d bytes from %d: data would be lost", sizeBytes, now.VirtualSize)
	case sizeBytes == now.VirtualSize:
		return nil
	}
	if _, err := run(ctx, quick, "resize", "-q", "-f", string(format), "--", path, strconv.FormatInt(sizeBytes, 10)); err != nil {
		return err
	}
	return syncFile(path)
}

// whole lets fill make a temporary file, syncs it, and gives it its name, unless the name is taken.
func whole(path string, fill func(temp string) error) error {
	if _, err := os.Lstat(path); err == nil {
		return fs.ErrExist
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	temp := path + tempSuffix
	if err := os.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := fill(temp)
	if err == nil {
		err = syncFile(temp)
	}
	if err == nil {
		err = durable.RenameNoReplace(temp, path)
	}
	if err != nil {
		if gone := os.Remove(temp); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
			err = errors.Join(err, gone)
		}
		return err
	}
	return syncFile(filepath.Dir(path))
}

// syncFile makes a file, or the names in a directory, outlive a power cut.
func syncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// checkPaths refuses what qemu-img would take for something else than a file: a relative path may begin with
// a protocol ("nbd:...", "json:...") or an option.
func checkPaths(paths ...string) error {
	for _, p := range paths {
		if !filepath.IsAbs(p) || filepath.Clean(p) != p {
			return fmt.Errorf("%q is not a clean absolute path", p)
		}
		for _, c := range []byte(p) {
			if c < ' ' {
				return fmt.Errorf("%q contains control characters", p)
			}
		}
	}
	return nil
}

func checkSize(bytes int64) error {
	if bytes <= 0 || bytes > MaxSize {
		return fmt.Errorf("size of %d bytes is not between 1 and %d", bytes, int64(MaxSize))
	}
	return nil
}

func writable(f Format) bool { return f == Raw || f == QCOW2 }

func readable(f Format) bool {
	switch f {
	case Raw, QCOW2, VMDK, VDI, VHD, VHDX:
		return true
	}
	return false
}

// Rebase changes the backing file of a qcow2 file, which must not be in use. It rewrites only the
// header, so the new base must have the same content as the old one.
func Rebase(ctx context.Context, path, base string, baseFormat Format) error {
	err := checkPaths(path, base)
	if err == nil && !writable(baseFormat) {
		err = fmt.Errorf("a base image in format %q is not supported", baseFormat)
	}
	if err == nil && !liesOn(path, base, baseFormat) {
		_, err = run(ctx, quick, "rebase", "-q", "-u", "-f", string(QCOW2), "-F", string(baseFormat), "-b", base, "--", path)
	}
	if err != nil {
		return fmt.Errorf("rebase %s: %w", path, err)
	}
	return nil
}
