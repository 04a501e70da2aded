package imports

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// keepOpen is how long an image stays open for the next request.
const keepOpen = 10 * time.Second

// target is a volume that is being imported.
type target struct {
	writing sync.RWMutex // held for reading during each write
	sealed  bool
	pass    string // of the latest request

	mu    sync.Mutex
	open  *disk.Writer // nil unless requests share one
	users int
	idle  *time.Timer
}

// frames is the body of a request as the source of a copy. It is only pushed, never read.
type frames struct {
	io.ReaderAt
	push func(io.WriterAt) error
}

// PushTo implements disk.Pusher.
func (f frames) PushTo(_ context.Context, w io.WriterAt) error { return f.push(w) }

// fill durably writes one request.
func (t *target) fill(ctx context.Context, location string, share bool, from frames) error {
	return t.use(ctx, location, share, func(w *disk.Writer) error { return w.Fill(ctx, virt.ExportedDisk{File: from}) })
}

// use opens the disk for one request. Requests share the writer of an RBD image, because several would
// fight for its lock. Each opens a file for itself, so that each learns of a failed sync.
func (t *target) use(ctx context.Context, location string, share bool, do func(*disk.Writer) error) error {
	if !share {
		t = &target{}
	}
	w, err := t.acquire(ctx, location)
	if err != nil {
		return err
	}
	err = do(w)
	t.mu.Lock()
	t.users--
	t.idle.Reset(keepOpen)
	t.mu.Unlock()
	if err != nil || !share {
		t.closeIdle()
	}
	return err
}

func (t *target) acquire(ctx context.Context, location string) (*disk.Writer, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		w, err := disk.OpenWriter(ctx, location, nil)
		if err != nil {
			return nil, err
		}
		w.KeepZeros = true // A client may send a range again with other content.
		t.open, t.idle = w, time.AfterFunc(keepOpen, t.closeIdle)
	}
	t.users++
	return t.open, nil
}

func (t *target) closeIdle() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open != nil && t.users == 0 {
		t.idle.Stop()
		_ = t.open.Close() // Each request has synced its data.
		t.open = nil
	}
}
