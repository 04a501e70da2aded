package reconcile

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// maxReadAge is how long after it began a read may confirm the actions that waited for a slot
// meanwhile.
const maxReadAge = 100 * time.Millisecond

// sharedReads lets one linearizable read confirm all actions that were decided before it. Without
// it, each action in a long queue would ask the leader in its turn. It is safe for concurrent use.
type sharedReads struct {
	begun atomic.Uint64 // counts the reads in the order in which they begin

	mu   sync.Mutex
	last completedRead // the latest to begin, of those that succeeded
}

type completedRead struct {
	number uint64
	began  time.Time
	index  uint64 // of the view that it returned
}

// readAfter returns a view that holds everything that was acknowledged when begun was before.
func (s *sharedReads) readAfter(ctx context.Context, c Cluster, before uint64) (*cluster.View, error) {
	s.mu.Lock()
	last := s.last
	s.mu.Unlock()
	if view, _ := c.Latest(); last.number > before && time.Since(last.began) < maxReadAge && view.Index() >= last.index {
		return view, nil
	}
	read := completedRead{began: time.Now(), number: s.begun.Add(1)}
	view, err := c.Read(ctx)
	if err != nil {
		return nil, err
	}
	read.index = view.Index()
	s.mu.Lock()
	defer s.mu.Unlock()
	if read.number > s.last.number {
		s.last = read
	}
	return view, nil
}
