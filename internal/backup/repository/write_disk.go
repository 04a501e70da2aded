package repository

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"
)

// Source is a disk to back up. Its content must not change while it is read.
type Source struct {
	Name string
	// Reader is called concurrently. WriteDisk waits for its calls, so the caller must make them
	// return when the context ends.
	Reader io.ReaderAt
	Size   int64
	// Data lists the ranges that may hold data; all else is zeros. Nil means that it is not known,
	// and an empty slice that the disk has no data.
	Data []Range

	// Parent is the ID of an earlier backup of this disk, and Changed lists the ranges written since.
	// A nil Changed means that it is not known, and an empty slice that nothing has changed. If the
	// parent cannot be used, or has lost a chunk, more is read; the result is the same.
	Parent     string
	ParentDisk string // the disk's name in the parent, if that is not Name
	Changed    []Range

	// ParentObject is the Object of the manifest that the parent's Commit returned. It is optional, and
	// saves a list of the manifests. That of another backup is ignored.
	ParentObject string

	// TrustParent is the time for which an earlier backup's check that its chunks exist is not repeated.
	// A chunk that the target has lost in that time, and that no verification has marked, goes unnoticed.
	TrustParent time.Duration

	// Progress, if not nil, is called often and never concurrently, with the figures of this disk.
	Progress func(Progress)
}

// diskWriter stores one disk.
type diskWriter struct {
	Source
	chunks        *uploader
	parent        Disk // without an index if there is none
	data, changed chunkSet
	meter         meter
	inherit       bool // unchanged segments are taken from the parent without a look at their chunks
}

// WriteDisk stores a disk and returns the final figures. After an error the backup cannot be
// committed.
func (w *Writer) WriteDisk(ctx context.Context, src Source) (Progress, error) {
	if w.err != nil {
		return Progress{}, w.err
	}
	d := &diskWriter{Source: src, chunks: w.chunks, meter: meter{report: src.Progress}}
	disk, err := w.writeDisk(ctx, d)
	if err != nil {
		w.err = fmt.Errorf("back up disk %s: %w", src.Name, err)
		return d.meter.sum, w.err
	}
	w.manifest.Disks = append(w.manifest.Disks, disk)
	w.manifest.ReadBytes += d.meter.sum.Read
	w.manifest.UploadedBytes += d.meter.sum.Uploaded
	return d.meter.sum, nil
}

func (w *Writer) writeDisk(ctx context.Context, d *diskWriter) (disk Disk, err error) {
	if err := checkDisk(d.Name, d.Size); err != nil {
		return disk, err
	}
	if _, ok := w.manifest.Disk(d.Name); ok {
		return disk, fmt.Errorf("a disk with this name %w", ErrExists)
	}
	if d.data, err = chunksTouching(d.Data, d.Size); err != nil {
		return disk, err
	}
	if err := w.useParent(ctx, d); err != nil {
		return disk, err
	}
	var total int64
	for position := range chunksIn(d.Size) {
		if d.data.has(position) {
			total += chunkLength(position, d.Size)
		}
	}
	d.meter.add(Progress{Total: total})
	disk = Disk{Name: d.Name, Size: d.Size}
	for number := int64(0); number*segmentChunks < chunksIn(d.Size); number++ {
		if s, ok := d.unchangedSegment(number); ok {
			disk.index, disk.DataBytes = append(disk.index, s), disk.DataBytes+s.DataBytes
			continue
		}
		entries, err := d.writeChunks(ctx, number)
		if err != nil {
			return disk, err
		}
		if len(entries) == 0 {
			continue
		}
		var dataBytes int64
		for _, e := range entries {
			dataBytes += chunkLength(e.position, d.Size)
		}
		disk.DataBytes += dataBytes
		previous, _ := d.parent.segment(number)
		err = withBuffers(func(b *buffers) error {
			c, err := d.store(ctx, encodeSegment(entries), previous.Chunk, b)
			disk.index = append(disk.index, segment{number, c, dataBytes})
			return err
		})
		if err == nil {
			err = w.checkRights(ctx) // A long backup stops early if it cannot be committed.
		}
		if err != nil {
			return disk, err
		}
	}
	return disk, nil
}

// useParent sets d.parent and d.changed. Without a usable parent, everything counts as changed.
func (w *Writer) useParent(ctx context.Context, d *diskWriter) (err error) {
	var changed []Range
	w.chunks.trustParent = false
	if d.Parent != "" {
		m, err := w.repo.manifestAt(ctx, d.Parent, d.ParentObject)
		if err != nil && !unusable(err) {
			return err
		}
		if err == nil && m.Project == w.manifest.Project {
			if d.ParentDisk == "" {
				d.ParentDisk = d.Name
			}
			if parent, ok := m.Disk(d.ParentDisk); ok {
				d.parent, changed = parent, d.Changed
				w.relyOnCheck(d, m.checked)
			}
		}
	}
	if d.changed, err = chunksTouching(changed, d.Size); err != nil {
		return err
	}
	if d.parent.Size != d.Size {
		d.changed.add(min(d.parent.Size, d.Size)/ChunkSize, chunksIn(d.Size))
	}
	if w.chunks.trustParent {
		return nil
	}
	return d.chunks.preload(ctx, chunksIn(d.parent.DataBytes))
}

// writeChunks stores the chunks of one index segment, and returns those that are not all zeros.
func (d *diskWriter) writeChunks(ctx context.Context, number int64) ([]entry, error) {
	var entries []entry
	first, end := number*segmentChunks, min((number+1)*segmentChunks, chunksIn(d.Size))
	for position := first; position < end; position++ {
		if d.data.has(position) {
			entries = append(entries, entry{position: position})
		}
	}
	var inherited []entry
	if s, ok := d.parent.segment(number); ok && len(entries) > 0 {
		var err error
		if inherited, err = d.chunks.readSegment(ctx, s, d.parent.Size); needsRewrite(err) {
			d.chunks.distrust(s.Chunk)
			d.changed.add(first, end)
		} else if err != nil {
			return nil, err
		}
	}
	err := inParallel(ctx, len(entries), func(ctx context.Context, i int) (err error) {
		previous, _ := findEntry(inherited, entries[i].position)
		entries[i].chunk, err = d.writeChunk(ctx, entries[i].position, previous)
		return err
	})
	return slices.DeleteFunc(entries, func(e entry) bool { return e.chunk == ref{} }), err
}

// writeChunk returns the chunk at a position, given the parent's. The zero ref stands for zeros.
func (d *diskWriter) writeChunk(ctx context.Context, position int64, previous ref) (c ref, err error) {
	length := chunkLength(position, d.Size)
	if !d.changed.has(position) {
		reuse := previous == ref{}
		if !reuse {
			if reuse, err = d.chunks.usable(ctx, previous); err != nil {
				return c, err
			}
		}
		if reuse {
			d.meter.add(Progress{Done: length})
			return previous, nil
		}
	}
	err = withBuffers(func(b *buffers) error {
		plain := b.plain[:length]
		n, err := d.Reader.ReadAt(plain, position*ChunkSize)
		if n < len(plain) || err != nil && err != io.EOF {
			if err == nil || err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return fmt.Errorf("read the disk at offset %d: %w", position*ChunkSize, err)
		}
		if !isZero(plain) {
			if c, err = d.store(ctx, plain, previous, b); err != nil {
				return err
			}
		}
		d.meter.add(Progress{Done: length, Read: length})
		return nil
	})
	return c, err
}

func (d *diskWriter) store(ctx context.Context, plain []byte, previous ref, b *buffers) (ref, error) {
	c, uploaded, err := d.chunks.put(ctx, plain, previous, b.sealed)
	if uploaded > 0 {
		d.meter.add(Progress{Uploaded: uploaded})
	}
	return c, err
}
