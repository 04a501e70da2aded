package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	readAhead      = 8
	cachedChunks   = 24
	cachedSegments = 4
)

// DiskReader reads one disk of a backup. It is safe for concurrent use. A chunk that is missing or
// altered gives ErrDamaged, never wrong bytes.
type DiskReader struct {
	ctx     context.Context
	cancel  context.CancelFunc
	project *project
	disk    Disk

	segments *cache[[]entry]
	chunks   *cache[[]byte] // by position; nil for zeros
	read     atomic.Int64
	loads    sync.WaitGroup
	mu       sync.Mutex // orders the start of a load and Close
}

// OpenDisk opens a disk of a backup. Reads fail once ctx has ended. The caller closes the reader.
func (r *Repository) OpenDisk(ctx context.Context, m *Manifest, name string) (*DiskReader, error) {
	disk, ok := m.Disk(name)
	if !ok {
		return nil, fmt.Errorf("disk %q was %w in backup %s", name, ErrNotFound, m.ID)
	}
	d := &DiskReader{project: r.project(m.Project), disk: disk}
	d.ctx, d.cancel = context.WithCancel(ctx)
	d.segments = &cache[[]entry]{limit: cachedSegments, load: d.loadSegment, start: d.start}
	d.chunks = &cache[[]byte]{limit: cachedChunks, load: d.loadChunk, start: d.start}
	return d, nil
}

// Size returns the size of the disk in bytes.
func (d *DiskReader) Size() int64 { return d.disk.Size }

// ReadBytes returns how much of the disk's data ReadAt has fetched, with its read-ahead.
func (d *DiskReader) ReadBytes() int64 { return d.read.Load() }

// Close stops the read-ahead and waits for it.
func (d *DiskReader) Close() error {
	d.mu.Lock()
	d.cancel()
	d.mu.Unlock()
	d.loads.Wait()
	return nil
}

// start runs a load in the background. After Close, when a load fails at once, it runs it directly.
func (d *DiskReader) start(load func()) {
	d.mu.Lock()
	closed := d.ctx.Err() != nil
	if !closed {
		d.loads.Go(load)
	}
	d.mu.Unlock()
	if closed {
		load()
	}
}

func (d *DiskReader) loadSegment(number int64) ([]entry, error) {
	s, ok := d.disk.segment(number)
	if !ok {
		return nil, nil
	}
	return d.project.readSegment(d.ctx, s, d.disk.Size)
}

func (d *DiskReader) loadChunk(position int64) (data []byte, err error) {
	entries, err := d.segments.get(position / segmentChunks).wait()
	c, ok := findEntry(entries, position)
	if !ok {
		return nil, err
	}
	err = withBuffers(func(b *buffers) error {
		// Readers may hold the content after the cache has dropped it, so it gets memory of its own.
		own := buffers{plain: make([]byte, 0, bufferBytes), sealed: b.sealed}
		if data, err = d.project.readEntry(d.ctx, entry{position, c}, d.disk.Size, &own); err != nil {
			return err
		}
		if inPlain := &data[0] == &own.plain[:1][0]; !inPlain {
			data = append(own.plain, data...)
		}
		return nil
	})
	d.read.Add(int64(len(data)))
	return data, err
}

// ReadAt implements io.ReaderAt. It reads ahead when it is called for consecutive chunks.
func (d *DiskReader) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, errors.New("read a backup at a negative offset")
	}
	for n < len(p) && offset < d.disk.Size {
		position := offset / ChunkSize
		sequential := position == 0 || d.chunks.has(position-1)
		chunk := d.chunks.get(position)
		for next := position + 1; sequential && next <= position+readAhead && next < chunksIn(d.disk.Size); next++ {
			d.chunks.get(next)
		}
		data, err := chunk.wait()
		if err != nil {
			return n, fmt.Errorf("disk %s: %w", d.disk.Name, err)
		}
		if data == nil {
			data = zeros[:chunkLength(position, d.disk.Size)]
		}
		copied := copy(p[n:], data[offset%ChunkSize:])
		n, offset = n+copied, offset+int64(copied)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// eachSegment calls f with the entries of each part of the index, in order.
func (d *DiskReader) eachSegment(ctx context.Context, f func([]entry) error) error {
	for _, s := range d.disk.index {
		entries, err := d.project.readSegment(ctx, s, d.disk.Size)
		if err == nil {
			err = f(entries)
		}
		if err != nil {
			return fmt.Errorf("disk %s: %w", d.disk.Name, err)
		}
	}
	return nil
}

// Ranges returns the ranges that hold data, in order and never nil. All else is zeros.
func (d *DiskReader) Ranges(ctx context.Context) ([]Range, error) {
	ranges := []Range{}
	err := d.eachSegment(ctx, func(entries []entry) error {
		for _, e := range entries {
			ranges = appendRange(ranges, Range{e.position * ChunkSize, chunkLength(e.position, d.disk.Size)})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return ranges, nil
}

// CopyTo writes the ranges that hold data to w, concurrently and in no fixed order. It writes
// nothing else, so w must already have the disk's size and read as zeros. Progress may be nil.
func (d *DiskReader) CopyTo(ctx context.Context, w io.WriterAt, progress func(Progress)) error {
	return d.copyTo(ctx, w, progress, func(_ Range, err error) error { return err })
}

// copyTo calls failed, possibly concurrently, for each range that it cannot read. It skips the range
// if that returns nil.
func (d *DiskReader) copyTo(ctx context.Context, w io.WriterAt, progress func(Progress), failed func(Range, error) error) error {
	m := meter{report: progress}
	m.add(Progress{Total: d.disk.DataBytes})
	for _, s := range d.disk.index {
		entries, err := d.project.readSegment(ctx, s, d.disk.Size)
		if err != nil {
			offset := s.Number * segmentChunks * ChunkSize
			err = failed(Range{offset, min(segmentChunks*ChunkSize, d.disk.Size-offset)}, err)
		} else {
			err = inParallel(ctx, len(entries), func(ctx context.Context, i int) error {
				at := Range{entries[i].position * ChunkSize, chunkLength(entries[i].position, d.disk.Size)}
				return withBuffers(func(b *buffers) error {
					data, err := d.project.readEntry(ctx, entries[i], d.disk.Size, b)
					if err != nil {
						return failed(at, err)
					}
					if _, err := w.WriteAt(data, at.Offset); err != nil {
						return err
					}
					m.add(Progress{Done: at.Length, Read: at.Length})
					return nil
				})
			})
		}
		if err != nil {
			return fmt.Errorf("disk %s: %w", d.disk.Name, err)
		}
	}
	return nil
}

// cache keeps the values that were used last, and loads each of them once. It keeps no failure.
type cache[V any] struct {
	limit int
	load  func(key int64) (V, error)
	start func(load func())

	mu    sync.Mutex
	items []*cached[V] // the least recently used first
}

type cached[V any] struct {
	key   int64
	done  chan struct{}
	value V
	err   error
}

func (c *cached[V]) wait() (V, error) {
	<-c.done
	return c.value, c.err
}

func (c *cache[V]) find(key int64) int {
	return slices.IndexFunc(c.items, func(item *cached[V]) bool { return item.key == key })
}

func (c *cache[V]) has(key int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.find(key) >= 0
}

// get returns the item for a key, and starts to load it if necessary.
func (c *cache[V]) get(key int64) *cached[V] {
	c.mu.Lock()
	if i := c.find(key); i >= 0 {
		defer c.mu.Unlock()
		item := c.items[i]
		c.items = append(slices.Delete(c.items, i, i+1), item)
		return item
	}
	if len(c.items) == c.limit {
		c.items = slices.Delete(c.items, 0, 1)
	}
	item := &cached[V]{key: key, done: make(chan struct{})}
	c.items = append(c.items, item)
	c.mu.Unlock()
	c.start(func() {
		defer close(item.done)
		if item.value, item.err = c.load(key); item.err != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.items = slices.DeleteFunc(c.items, func(other *cached[V]) bool { return other == item })
		}
	})
	return item
}
