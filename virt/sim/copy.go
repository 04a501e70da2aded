package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// pageBytes is the unit in which a disk's file is searched for data.
const pageBytes = 4 << 10

// maxImport bounds what is read of a disk, in bytes: no simulated disk holds as much.
const maxImport = 16 << 20

// Export opens the disks of an instance that is off. It omits a rescue disk, which Build recreates.
func (d *Driver) Export(ctx context.Context, id cluster.InstanceID, epoch uint64) ([]virt.ExportedDisk, error) {
	return act(ctx, d, OpExport, func() ([]virt.ExportedDisk, error) {
		r := d.records[id]
		if r.Defined && r.up() && r.Storage.Epoch == epoch {
			return nil, fmt.Errorf("export %s: it is %s, not off", id, powerName(r.Power))
		}
		var out []virt.ExportedDisk
		for _, f := range r.Storage.Files {
			if f.Epoch == epoch && f.ID != virt.DiskRescue {
				e, err := d.export(id, &f)
				if err != nil {
					return nil, fmt.Errorf("export disk %s of %s: %w", f.ID, id, err)
				}
				out = append(out, e)
			}
		}
		if len(out) == 0 {
			return nil, fmt.Errorf("export %s: no disk exists for epoch %d: %w", id, epoch, virt.ErrNotFound)
		}
		return out, nil
	})
}

// export gives a disk in the format that QEMU's has. The lock is held.
func (d *Driver) export(id cluster.InstanceID, f *file) (virt.ExportedDisk, error) {
	data, err := d.packOwn(id, f)
	if err != nil {
		return virt.ExportedDisk{}, err
	}
	e := exported(data, f.size())
	switch {
	case f.Format != formatQCOW2:
	case beyondNotes(data):
		e, err = disk.AsQCOW2(e)
	default:
		image := encodeQCOW2(notesIn(data), f.Bytes, f.Base[:min(len(f.Base), maxBackingName)])
		e = exported(pagesOf(image, 0), int64(len(image)))
		e.Format, e.Overlay = formatQCOW2, f.Overlay
	}
	e.ID = f.ID
	return e, err
}

// Import makes a disk from what Export gave.
func (d *Driver) Import(ctx context.Context, id cluster.InstanceID, epoch uint64, e virt.ExportedDisk, base virt.RootDisk, minBytes int64) error {
	f, err := d.imported(ctx, epoch, e, base)
	if err != nil {
		return fmt.Errorf("import disk %s of %s: %w", e.ID, id, err)
	}
	f.Bytes = max(f.Bytes, minBytes)
	lose, err := d.runWithProgress(ctx, OpImport, func(int) error { return nil })
	if err == nil {
		err = d.keepImported(id, f)
	}
	return answer(OpImport, id, lose, err)
}

func (d *Driver) keepImported(id cluster.InstanceID, f file) error {
	_, err := locked(d, OpImport, func() (struct{}, error) {
		r := d.records[id]
		if r.Defined && r.Storage.Epoch == f.Epoch {
			return struct{}{}, fmt.Errorf("its domain uses the disks of epoch %d", f.Epoch)
		}
		r.Format = recordFormat
		r.Storage.put(f)
		return struct{}{}, d.put(id, r)
	})
	return err
}

// imported reads a disk that comes from elsewhere.
func (d *Driver) imported(ctx context.Context, epoch uint64, e virt.ExportedDisk, base virt.RootDisk) (file, error) {
	f := file{Epoch: epoch, ID: e.ID, Format: e.Format, Overlay: e.Overlay}
	switch {
	case !made(e.ID):
		return f, errors.New("the ID is not valid for a disk that the driver creates")
	case e.Format != formatRaw && e.Format != formatQCOW2:
		return f, fmt.Errorf("unknown disk format %q", e.Format)
	case e.Overlay && base.Base == "":
		return f, errors.New("the disk is an overlay, but no base image was given")
	}
	if e.Overlay {
		f.Base = base.Base
	}
	content, err := fetch(ctx, e)
	if err != nil {
		return f, err
	}
	if f.Notes, f.Bytes, err = decodeDisk(content, e.Format, e.Bytes); err != nil {
		return f, err
	}
	if e.Overlay && f.Notes == (notes{}) { // nothing was written to it, so it shows its base
		shown, err := overlay(epoch, e.ID, base)
		f.Notes, f.fresh = shown.Notes, shown.fresh
		return f, err
	}
	data, err := decodeData(content, e.Format, content.extents)
	f.replace(data)
	return f, err
}

// fetch reads the extents of a disk once, as one that copies it would, and nothing else of it.
func fetch(ctx context.Context, e virt.ExportedDisk) (sparse, error) {
	var got bytes.Buffer
	var end int64
	kept := sparse{size: e.Bytes}
	for _, x := range e.Extents {
		switch {
		case x.Offset < end || x.Length < 0 || x.Offset > e.Bytes-x.Length:
			return sparse{}, fmt.Errorf("extent of %d bytes at %d is out of order or out of range", x.Length, x.Offset)
		case int64(got.Len())+x.Length > maxImport:
			return sparse{}, fmt.Errorf("the disk has more data than the simulator's limit of %d bytes", maxImport)
		case ctx.Err() != nil:
			return sparse{}, fmt.Errorf("%w: %w", virt.ErrUnavailable, ctx.Err())
		}
		end = x.Offset + x.Length
		got.Grow(int(x.Length) + bytes.MinRead) // Each read may be a request to another node.
		if n, err := io.Copy(&got, io.NewSectionReader(e.File, x.Offset, x.Length)); err != nil || n < x.Length {
			return sparse{}, fmt.Errorf("read %d bytes at %d, got %d: %w", x.Length, x.Offset, n, errors.Join(err, io.ErrUnexpectedEOF))
		}
		kept.extents = append(kept.extents, x)
	}
	kept.from, kept.packed = bytes.NewReader(got.Bytes()), true
	return kept, nil
}

// sparse is a file of which only the extents hold data.
type sparse struct {
	from    io.ReaderAt
	packed  bool // from holds the extents one after the other; else each at its own place
	extents []virt.Extent
	size    int64
}

// ReadAt reads zeros where there is no extent.
func (s sparse) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, errors.New("read at a negative offset")
	}
	if off >= s.size {
		return 0, io.EOF
	}
	short := int64(len(p)) > s.size-off
	if short {
		p = p[:s.size-off]
	}
	clear(p)
	var before int64
	for _, x := range s.extents {
		from, to := max(x.Offset, off), min(x.Offset+x.Length, off+int64(len(p)))
		if from < to {
			at := from
			if s.packed {
				at = before + from - x.Offset
			}
			if _, err := s.from.ReadAt(p[from-off:to-off], at); err != nil && !errors.Is(err, io.EOF) {
				return 0, err
			}
		}
		before += x.Length
	}
	if short {
		return len(p), io.EOF
	}
	return len(p), nil
}
