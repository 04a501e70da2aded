package restores

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/loop"
)

// stalledAfter is how long a copy may make no progress before its status says so.
const stalledAfter = 30 * time.Second

var errStalled = errors.New("the copy makes no progress")

// copyStatus is how far the copy behind a running guest has come, and why it waits. It is safe for
// concurrent use.
type copyStatus struct {
	mu          sync.Mutex
	done, total int64
	began       time.Time // the writing of the last disk
	moved       time.Time
	writing     bool

	failure  error
	failedAt int64 // the failure holds until done has passed this
}

func (s *copyStatus) advance(done, total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done, s.total, s.moved = done, total, time.Now(); done > s.failedAt {
		s.failure = nil
	}
}

func (s *copyStatus) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Chunks are copied in parallel, so the next try gets a little further before it meets the same one.
	const slack = 64 * repository.ChunkSize
	s.failure, s.failedAt = err, max(s.failedAt, s.done+slack)
}

// watch has a lack of progress count as a failure until stop is called.
func (s *copyStatus) watch() (stop func()) {
	set := func(writing bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.writing = writing; writing {
			s.began, s.moved = time.Now(), time.Now()
		}
	}
	set(true)
	return func() { set(false) }
}

// takeWritingTime returns for how long the last disk has made progress, unless an earlier call has counted that.
func (s *copyStatus) takeWritingTime() (took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.began.IsZero() {
		took, s.began = s.moved.Sub(s.began), time.Time{}
	}
	return took
}

func (s *copyStatus) read() (percent int, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if failure = s.failure; failure == nil && s.writing && time.Since(s.moved) > stalledAfter {
		failure = errStalled
	}
	return int(min(99, 100*s.done/max(1, s.total))), failure
}

// reportStatus commits the progress and the reason for waiting whenever they change, until stop is called.
func (i *instantRestore) reportStatus(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	number := i.number
	wg.Go(func() {
		var reported cluster.ReportBackupRestore
		for backoff.Sleep(ctx, progressEvery) {
			o := cluster.ReportBackupRestore{ID: i.id, Node: i.cfg.Node, Attempt: number}
			percent, failure := i.status.read()
			if o.Percent, failure = percent, cmp.Or(i.source.failure(), failure); failure != nil {
				o.Error, o.Damaged = explain(failure), isDamage(failure)
			}
			if strings.HasPrefix(o.Error, notWritten) { // A restore that waits has no event with the details.
				o.Error = notWritten + "; an administrator finds the reason in the node's log"
			}
			if (o.Percent != reported.Percent || o.Error != reported.Error) && loop.Propose(ctx, i.cfg.Cluster, &o) == nil {
				reported = o
			}
		}
	})
	return func() { cancel(); wg.Wait() }
}
