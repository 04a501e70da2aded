package cephpools

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/rbd"
)

// state signals each change of an in-memory cluster.
type state struct {
	*resttest.Cloud
	changed chan struct{}
}

func (s state) Latest() (*cluster.View, <-chan struct{}) { return s.Local(), s.changed }

// A pool is usable after its first check, survives one failed check, and not two. Its key is
// deleted with it.
func TestMonitor_FollowsTheChecks(t *testing.T) {
	s := state{resttest.NewCloud(t), make(chan struct{}, 1)}
	s.Must(&cluster.PutCephPool{Pool: cluster.CephPool{
		ID: "id", Name: "fast", Monitors: []string{"192.0.2.1"}, Pool: "p", User: "u", Key: "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg==",
	}})
	begun, results := make(chan struct{}), make(chan error)
	m := New(Config{Dir: t.TempDir(), Cluster: s, Log: slog.New(slog.DiscardHandler), check: func(ctx context.Context, _ *rbd.Client) error {
		select {
		case begun <- struct{}{}:
		case <-ctx.Done():
		}
		select {
		case err := <-results:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}})
	var wg sync.WaitGroup
	wg.Go(func() { m.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	<-begun
	p, err := m.Pool("fast")
	if err != nil || !errors.Is(p.Usable(), ErrNotChecked) {
		t.Fatalf("before the first check: %v", errors.Join(err, p.Usable()))
	}
	for i, step := range []struct{ result, want error }{
		{nil, nil}, {rbd.ErrUnavailable, nil}, {rbd.ErrUnavailable, rbd.ErrUnavailable}, {rbd.ErrDenied, rbd.ErrDenied}, {nil, nil},
	} {
		results <- step.result
		p.Recheck()
		<-begun // The result has been recorded when the next check begins.
		if got := p.Usable(); !errors.Is(got, step.want) {
			t.Errorf("after check %d: got %v, want %v", i, got, step.want)
		}
	}

	<-m.Changed()
	s.Must(&cluster.DeleteCephPool{ID: "id"})
	s.changed <- struct{}{}
	select {
	case <-m.Changed():
	case <-time.After(time.Minute):
	}
	if _, err := os.Stat(p.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the files of the removed pool: %v", err)
	}
}
