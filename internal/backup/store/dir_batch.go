package store

import (
	"context"
	"maps"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/durable"
)

const (
	// batchFiles is the number of files that are synced together.
	batchFiles = 64
	// parallelSyncs lets the file system serve several syncs with one journal commit.
	parallelSyncs = 16
)

// dirBatch writes temporary files, and syncs and renames them in groups.
type dirBatch struct {
	dir *dirStore

	mu      sync.Mutex // never held during a system call
	pending []tempFile
	sizes   map[string]int64 // of the objects that do not have their names yet
	dirs    map[string]bool  // that Flush must sync
	failed  error            // the first failure, after which the batch is incomplete
	ended   bool
}

type tempFile struct {
	file *os.File
	name string
}

func (d *dirStore) NewBatch() Batch {
	return &dirBatch{dir: d, sizes: map[string]int64{}, dirs: map[string]bool{}}
}

func (b *dirBatch) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	return b.record(b.dir.run(ctx, "write", name, func() error {
		f, err := b.dir.writeTemp(name, data)
		if err != nil {
			return err
		}
		// Writeback starts now, so that the sync has little to wait for. The sync reports errors.
		_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
		b.mu.Lock()
		if b.ended {
			b.mu.Unlock()
			discard(f)
			return os.ErrClosed
		}
		b.pending = append(b.pending, tempFile{f, name})
		b.sizes[name] = int64(len(data))
		addParents(b.dirs, name)
		b.mu.Unlock()
		return b.publish(b.take(batchFiles))
	}))
}

func (b *dirBatch) record(err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed == nil {
		b.failed = err
	}
	return b.failed
}

// take removes and returns the pending files, if there are at least n.
func (b *dirBatch) take(n int) []tempFile {
	b.mu.Lock()
	defer b.mu.Unlock()
	files := b.pending
	if len(files) < n {
		return nil
	}
	b.pending = nil
	return files
}

func (b *dirBatch) publish(files []tempFile) error {
	var g errgroup.Group
	g.SetLimit(parallelSyncs)
	for _, t := range files {
		g.Go(func() error {
			err := b.dir.publish(t.file, t.name)
			b.mu.Lock()
			defer b.mu.Unlock()
			delete(b.sizes, t.name)
			return err
		})
	}
	return g.Wait()
}

func (b *dirBatch) Size(ctx context.Context, name string) (int64, error) {
	b.mu.Lock()
	size, ok := b.sizes[name]
	b.mu.Unlock()
	if ok {
		return size, nil
	}
	o, err := b.dir.Stat(ctx, name)
	if err != nil {
		return 0, err
	}
	// The batch that wrote the object may not have synced its directory yet.
	b.mu.Lock()
	defer b.mu.Unlock()
	addParents(b.dirs, name)
	return o.Size, nil
}

func (b *dirBatch) Flush(ctx context.Context) error {
	b.mu.Lock()
	dirs := maps.Clone(b.dirs)
	clear(b.dirs)
	b.mu.Unlock()
	return b.record(b.dir.run(ctx, "sync", "", func() error {
		if err := b.publish(b.take(0)); err != nil {
			return err
		}
		var g errgroup.Group
		g.SetLimit(parallelSyncs)
		for dir := range dirs {
			g.Go(func() error { return durable.SyncDir(b.dir.path(dir)) })
		}
		return g.Wait()
	}))
}

func (b *dirBatch) Discard(ctx context.Context) {
	b.mu.Lock()
	b.ended = true
	b.mu.Unlock()
	// Garbage collection removes the files that stay.
	_ = b.dir.run(ctx, "discard", "", func() error {
		for _, t := range b.take(0) {
			discard(t.file)
		}
		return nil
	})
}
