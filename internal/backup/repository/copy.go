package repository

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// CopyDisks stores the disks of a backup from another repository with the same key. It reads only the
// chunks that this repository lacks, and checks each of them. The writer must have been begun with the
// backup's project. After an error the backup cannot be committed. progress may be nil.
func (w *Writer) CopyDisks(ctx context.Context, from *Repository, m *Manifest, progress func(Progress)) error {
	switch {
	case w.err != nil:
		return w.err
	case from.key.check() != w.repo.key.check() || m.Project != w.manifest.Project:
		return errors.New("a backup can only be copied within its project, to a repository with the same recovery key")
	}
	c := &copier{Writer: w, from: from.project(m.Project), meter: meter{report: progress}}
	var total int64
	for _, d := range m.Disks {
		total += d.DataBytes
	}
	c.meter.add(Progress{Total: total})
	w.chunks.trustParent = false
	w.err = w.chunks.preload(ctx, chunksIn(total))
	for _, d := range m.Disks {
		copied := Disk{Name: d.Name, Size: d.Size, DataBytes: d.DataBytes}
		for i := 0; w.err == nil && i < len(d.index); i++ {
			s, err := c.copySegment(ctx, d.index[i], d.Size)
			if copied.index = append(copied.index, s); err != nil {
				w.err = fmt.Errorf("copy disk %s: %w", d.Name, err)
			}
		}
		w.manifest.Disks = append(w.manifest.Disks, copied)
	}
	w.manifest.ReadBytes, w.manifest.UploadedBytes = c.meter.sum.Read, c.meter.sum.Uploaded
	return w.err
}

type copier struct {
	*Writer
	from  *project
	meter meter
}

// copySegment writes the segment again instead of copying it, because tombstones may give its chunks
// other generations here.
func (c *copier) copySegment(ctx context.Context, s segment, diskSize int64) (segment, error) {
	entries, err := c.from.readSegment(ctx, s, diskSize)
	if err != nil {
		return s, err
	}
	err = inParallel(ctx, len(entries), func(ctx context.Context, i int) error {
		return withBuffers(func(b *buffers) (err error) {
			original, first := entries[i].chunk, entries[i].chunk
			first[32] = 0
			var uploaded int64
			entries[i].chunk, uploaded, err = c.chunks.ensure(ctx, first, c.chunks.usable, func(name string) ([]byte, error) {
				return c.from.readAs(ctx, original, name, b)
			})
			c.meter.add(Progress{Done: chunkLength(entries[i].position, diskSize), Read: uploaded, Uploaded: uploaded})
			return err
		})
	})
	if err != nil {
		return s, err
	}
	err = withBuffers(func(b *buffers) (err error) {
		var uploaded int64
		s.Chunk, uploaded, err = c.chunks.put(ctx, encodeSegment(entries), ref{}, b.sealed)
		c.meter.add(Progress{Uploaded: uploaded})
		return err
	})
	if err != nil {
		return s, err
	}
	return s, c.checkRights(ctx)
}

// readAs returns a chunk in its stored form for another name. The result lies in b.
func (p *project) readAs(ctx context.Context, c ref, as string, b *buffers) ([]byte, error) {
	if p.suspect {
		plain, err := p.read(ctx, c, b)
		if err != nil {
			return nil, err
		}
		return p.sealer.seal(nil, as, plain), nil
	}
	name := chunkName(p.dir, c)
	data, err := p.store.Get(ctx, name, b.sealed, ChunkSize+sealOverhead)
	if err == nil {
		data, err = p.sealer.rename(name, as, data)
	} else if !errors.Is(err, store.ErrNotFound) && !errors.Is(err, store.ErrCorrupt) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%s in %s is %w: %v", name, p.store, ErrDamaged, err)
	}
	return data, nil
}
