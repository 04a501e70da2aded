package disk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sort"
	"sync"
)

// Pusher is a source that copies itself faster than it can be read in order. WriteSparse prefers it.
type Pusher interface {
	// PushTo writes the source's extents to w, concurrently and in any order. It returns
	// errors.ErrUnsupported, without writing, if it cannot.
	PushTo(ctx context.Context, w io.WriterAt) error
}

// copy fills the file from a source in the fastest way that the source has.
func (w *flusher) copy(ctx context.Context, from io.ReaderAt, extents []Extent) error {
	if p, ok := from.(Pusher); ok {
		if err := p.PushTo(ctx, &pushedFile{flusher: w}); err != errors.ErrUnsupported {
			return err
		}
	}
	return w.fill(ctx, from, extents)
}

// pushedFile takes concurrent writes one at a time, and stays as close to the disk as flusher.fill.
type pushedFile struct {
	*flusher
	mu      sync.Mutex
	written int64 // since the last step
}

func (f *pushedFile) WriteAt(p []byte, off int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.file.WriteAt(p, off)
	if f.written += int64(n); f.written >= flushEvery {
		f.written = 0
		f.steps <- struct{}{}
	}
	return n, err
}

// PushTo implements Pusher if the raw disk does.
func (v *QCOW2View) PushTo(ctx context.Context, w io.WriterAt) error {
	raw, ok := v.raw.(Pusher)
	if !ok {
		return errors.ErrUnsupported
	}
	if err := raw.PushTo(ctx, guestWriter{v, w}); err != nil {
		return err
	}
	for cluster := range v.data {
		if _, err := w.WriteAt(v.metadata(cluster), cluster*qcow2Cluster); err != nil {
			return err
		}
	}
	return nil
}

// guestWriter puts writes to the raw disk in their places in the image.
type guestWriter struct {
	view  *QCOW2View
	image io.WriterAt
}

func (g guestWriter) WriteAt(p []byte, off int64) (int, error) {
	runs := g.view.runs
	i := sort.Search(len(runs), func(i int) bool { return runs[i].guest*qcow2Cluster > off }) - 1
	if i < 0 || off+int64(len(p)) > (runs[i].guest+runs[i].count)*qcow2Cluster {
		return 0, fmt.Errorf("%d bytes at offset %d are outside the disk's extents", len(p), off)
	}
	return g.image.WriteAt(p, off+(g.view.data+runs[i].before-runs[i].guest)*qcow2Cluster)
}
