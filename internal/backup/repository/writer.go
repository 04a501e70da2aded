package repository

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Progress is how far an operation has come.
type Progress struct {
	Done, Total int64 // in bytes of disk content
	Read        int64 // bytes read from the disk or, in a restore or verification, from the backup
	Uploaded    int64 // bytes written to the store
}

// meter adds up progress and reports it, one call at a time.
type meter struct {
	mu     sync.Mutex
	sum    Progress
	report func(Progress) // may be nil
}

func (m *meter) add(p Progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sum = Progress{m.sum.Done + p.Done, m.sum.Total + p.Total, m.sum.Read + p.Read, m.sum.Uploaded + p.Uploaded}
	if m.report != nil {
		m.report(m.sum)
	}
}

// Writer writes one backup: call WriteDisk for each disk, then Commit, and in any case Close. Its
// methods must not be called concurrently.
type Writer struct {
	repo     *Repository
	manifest Manifest
	lease    lease
	chunks   *uploader
	err      error // why the writer cannot be used any more

	stopHeartbeat func()
	closeOnce     sync.Once
}

var errWriterDone = errors.New("the backup is already committed or closed")

// Begin starts a backup. An earlier attempt with the same ID that is still running will fail. If
// one has left a manifest, Begin returns ErrExists; that does not prove that its Commit succeeded.
// A zero info.Time means now.
func (r *Repository) Begin(ctx context.Context, info Info) (*Writer, error) {
	return r.begin(ctx, info, true)
}

// BeginFirst is Begin for a caller that knows that there has been no earlier attempt with the ID. It
// does not look for a manifest, which in a directory takes a list of all.
func (r *Repository) BeginFirst(ctx context.Context, info Info) (*Writer, error) {
	return r.begin(ctx, info, false)
}

func (r *Repository) begin(ctx context.Context, info Info, mayExist bool) (*Writer, error) {
	switch {
	case !validID.MatchString(info.ID):
		return nil, fmt.Errorf("%.64q is not a valid backup ID", info.ID)
	case len(info.Description) > 0 && !json.Valid(info.Description):
		return nil, errors.New("the description of the backup is not JSON")
	case info.Time.IsZero():
		info.Time = time.Now().UTC()
	}
	if err := r.CheckOwner(ctx); err != nil {
		return nil, err
	}
	p := r.project(info.Project)
	l, err := r.acquireLease(ctx, info.ID, p.dir)
	if err != nil {
		return nil, err
	}
	w := &Writer{repo: r, manifest: Manifest{Info: info}, lease: l}
	alive, stop := context.WithCancel(context.WithoutCancel(ctx))
	var heartbeat sync.WaitGroup
	heartbeat.Go(func() { r.keepAlive(alive, l) })
	w.stopHeartbeat = func() { stop(); heartbeat.Wait() }

	var names []string
	if mayExist {
		names, err = r.manifestNames(ctx, info.ID)
	}
	if err == nil && len(names) > 0 {
		err = fmt.Errorf("backup %s %w", info.ID, ErrExists)
	}
	if err == nil {
		w.chunks, err = r.newUploader(ctx, p) // This reads the tombstones, which must follow the lease.
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	w.manifest.checked = lastCheck{time.Now().UTC(), w.chunks.tombstoneSum()}
	return w, nil
}

// SetDescription replaces the description that Begin was given.
func (w *Writer) SetDescription(description json.RawMessage) { w.manifest.Description = description }

// Commit makes the backup durable and visible. Only if it succeeds is the backup complete.
func (w *Writer) Commit(ctx context.Context) (*Manifest, error) {
	if w.err != nil {
		return nil, w.err
	}
	w.err = errWriterDone
	defer w.Close()
	r, m := w.repo, w.manifest
	m.object = manifestPrefix + m.ID + "." + w.lease.attempt
	data, err := encodeManifest(&m)
	if err != nil {
		return nil, err
	}
	if err := w.chunks.flush(ctx); err != nil {
		return nil, err
	}
	if err := w.checkRights(ctx); err != nil {
		return nil, err
	}
	if err = r.store.Put(ctx, m.object, r.records.seal(nil, m.object, data)); err == nil {
		// The writer may have stalled before the write. Only this check shows that it held the lease
		// until the manifest protected the chunks.
		err = w.checkRights(ctx)
	}
	if err != nil {
		ctx, cancel := cleanupContext(ctx)
		defer cancel()
		_ = r.store.Delete(ctx, m.object) // If this fails, deleting the backup removes the manifest.
		return nil, err
	}
	return &m, nil
}

func (w *Writer) checkRights(ctx context.Context) error {
	if err := w.repo.CheckOwner(ctx); err != nil {
		return err
	}
	return w.repo.checkLease(ctx, w.lease)
}

// Close abandons the backup unless it was committed. It waits at most ten seconds for the store.
func (w *Writer) Close() {
	w.closeOnce.Do(func() {
		w.err = errWriterDone
		w.stopHeartbeat()
		ctx, cancel := cleanupContext(context.Background())
		defer cancel()
		if w.chunks != nil {
			w.chunks.batch.Discard(ctx)
		}
		w.repo.releaseLease(ctx, w.lease)
	})
}
