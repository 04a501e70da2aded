package restores

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/virt"
)

const (
	// guestReadLimit ends a guest's read before Linux or Windows would give up on the disk. The guest is
	// then paused, and repeats the read when it resumes.
	guestReadLimit = 15 * time.Second

	// failureLasts covers the time until a paused guest has repeated its read.
	failureLasts = guestReadLimit + 20*time.Second
)

// guestSource reads a backup for the guest that runs from it. It opens the target at the first read and
// after each failure, so it exists while the target is down. It is safe for concurrent use.
type guestSource struct {
	ctx      context.Context
	cancel   context.CancelFunc
	cfg      Config
	backup   cluster.BackupID
	cache    *chunkCache
	fetching atomic.Int32 // the reads that wait for the target

	mu       sync.Mutex
	opened   *openedBackup
	failed   error
	failedAt time.Time
	failedOn chunkID
}

// openedBackup is one connection to the target. It is usable once ready is closed, and until drop is called.
type openedBackup struct {
	ready chan struct{}
	drop  context.CancelFunc
	disks map[string]*repository.DiskReader
	err   error
}

func newGuestSource(ctx context.Context, cfg Config, backup cluster.BackupID) *guestSource {
	s := &guestSource{cfg: cfg, backup: backup, cache: &chunkCache{dir: cfg.CacheDir, limit: cachedChunks}}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

// close does not wait for the target, which may hang.
func (s *guestSource) close() {
	s.cancel()
	s.cache.close()
}

// connection returns the present connection, and begins one if there is none.
func (s *guestSource) connection() *openedBackup {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.opened == nil {
		ctx, cancel := context.WithCancel(s.ctx)
		s.opened = &openedBackup{ready: make(chan struct{}), drop: cancel, disks: map[string]*repository.DiskReader{}}
		go s.keepOpen(ctx, s.opened)
	}
	return s.opened
}

func (s *guestSource) keepOpen(ctx context.Context, o *openedBackup) {
	view, _ := s.cfg.Cluster.Latest()
	repo, manifest, err := openBackup(ctx, view, s.backup)
	if err == nil {
		defer repo.Close()
		for _, d := range manifest.Disks {
			if o.disks[d.Name], err = repo.OpenDisk(ctx, manifest, d.Name); err != nil {
				break
			}
			defer o.disks[d.Name].Close()
		}
	}
	o.err = err
	close(o.ready)
	<-ctx.Done()
}

func (o *openedBackup) disk(name string) (*repository.DiskReader, error) {
	if <-o.ready; o.err != nil {
		return nil, o.err
	}
	if d := o.disks[name]; d != nil {
		return d, nil
	}
	return nil, fmt.Errorf("the manifest is %w: it has no disk %s", repository.ErrDamaged, name)
}

// fetch reads a whole chunk from the target. What lies beyond the disk's end is zeros.
func (s *guestSource) fetch(id chunkID) ([]byte, error) {
	s.fetching.Add(1)
	defer s.fetching.Add(-1)
	ctx, cancel := context.WithTimeout(s.ctx, guestReadLimit)
	defer cancel()
	o, data := s.connection(), make([]byte, repository.ChunkSize)
	err := abandon.On(ctx, func() error {
		d, err := o.disk(id.disk)
		if err == nil {
			_, err = d.ReadAt(data, id.position*repository.ChunkSize)
		}
		if err == io.EOF {
			return nil
		}
		return err
	})
	slow := err != nil && ctx.Err() != nil
	if slow {
		err = fmt.Errorf("%w: it does not answer", errTarget)
	}
	s.note(o, id, err, slow)
	return data, err
}

// note records the outcome of a read. A connection that is only slow stays, and finishes the read for the next try.
func (s *guestSource) note(o *openedBackup, id chunkID, err error, slow bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && id == s.failedOn:
		s.failed = nil
	case err == nil, o != s.opened, s.ctx.Err() != nil: // The first failure of a connection is the cause.
	default:
		if s.failed == nil || s.failed.Error() != err.Error() {
			s.cfg.Log.Warn("failed to read backup for its guest, which is paused and will retry", "backup", s.backup, "err", err)
		}
		if s.failed, s.failedAt, s.failedOn = err, time.Now(), id; !slow {
			o.drop()
			s.opened = nil
		}
	}
}

// failure returns the error that has paused the guest, or nil.
func (s *guestSource) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.failedAt) > failureLasts {
		return nil
	}
	return s.failed
}

// guestDisk is the virt.BackupReader of one disk of a guestSource.
type guestDisk struct {
	source *guestSource
	name   string
}

func (d guestDisk) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		id, within := chunkID{d.name, offset / repository.ChunkSize}, offset%repository.ChunkSize
		part := p[n:][:min(int64(len(p)-n), repository.ChunkSize-within)]
		if !d.source.cache.read(id, part, within) {
			data, err := d.source.fetch(id)
			if err != nil {
				return n, err
			}
			copy(part, data[within:])
			d.source.cache.add(id, data)
		}
		n, offset = n+len(part), offset+int64(len(part))
	}
	return n, nil
}

func (d guestDisk) Data(ctx context.Context) (data []virt.Extent, err error) {
	o := d.source.connection()
	reader, err := o.disk(d.name)
	var ranges []repository.Range
	if err == nil {
		ranges, err = reader.Ranges(ctx)
	}
	if err != nil {
		d.source.note(o, chunkID{disk: d.name}, err, false)
	}
	for _, r := range ranges {
		data = append(data, virt.Extent(r))
	}
	return data, err
}
