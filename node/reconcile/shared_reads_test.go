package reconcile

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// countedReads is a Cluster that counts its reads.
type countedReads struct {
	Cluster
	reads  int
	during func() error
}

func (*countedReads) Latest() (*cluster.View, <-chan struct{}) { return new(cluster.View), nil }

func (c *countedReads) Read(context.Context) (*cluster.View, error) {
	c.reads++
	return new(cluster.View), c.during()
}

func TestSharedReads_OnlyARecentReadAfterTheDecisionCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sharedReads
		var decidedDuring uint64
		c := &countedReads{during: func() error { decidedDuring = s.begun.Load(); return nil }}
		expect := func(what string, decided uint64, reads int) {
			t.Helper()
			before := c.reads
			_, _ = s.readAfter(t.Context(), c, decided)
			if got := c.reads - before; got != reads {
				t.Errorf("%s made %d reads, want %d", what, got, reads)
			}
		}
		queued := s.begun.Load()
		expect("the first action", queued, 1)
		expect("an action that was queued with it", queued, 0)
		expect("an action that was decided during the read", decidedDuring, 1)
		time.Sleep(maxReadAge)
		expect("an action that waited for long", queued, 1)

		queued, c.during = s.begun.Load(), func() error { return errors.New("no quorum") }
		expect("an action without a quorum", queued, 1)
		expect("the action after a failed read", queued, 1)
	})
}
