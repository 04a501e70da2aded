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

func withPool(t *testing.T) state {
	s := state{resttest.NewCloud(t), make(chan struct{}, 1)}
	s.Must(&cluster.PutCephPool{Pool: cluster.CephPool{
		ID: "id", Name: "fast", Monitors: []string{"192.0.2.1"}, Pool: "p", User: "u", Key: "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg==",
	}})
	return s
}

// A cluster is restored while the original may still run. It must not delete the original's volumes.
func TestMonitor_RestoredClusterWaitsForTheConfirmation(t *testing.T) {
	s := withPool(t)
	m := New(Config{Dir: t.TempDir(), Cluster: s, check: func(context.Context, *rbd.Client) error { return nil }})
	p, err := m.Pool("fast")
	if err != nil {
		t.Fatal(err)
	}
	original := s.Local().Authority()
	authority, node := *original, s.Node.Clone()
	authority.ClusterID, node.ID = "restored", "new"
	s.Must(&cluster.RestoreCluster{From: original.ClusterID, Authority: authority, Node: *node,
		Project: cluster.Project{ID: "p", Name: "other"}, Admin: cluster.User{ID: "u", Name: "other"}})
	if err := m.checkOnce(t.Context(), p); !errors.Is(err, errRestoreHeld) {
		t.Errorf("before the confirmation: %v", err)
	}
	s.Must(&cluster.ConfirmRestore{})
	if err := m.checkOnce(t.Context(), p); err != nil {
		t.Errorf("after the confirmation: %v", err)
	}
}

// A pool is usable after its first check, survives one failed check, and not two. Its key is
// deleted with it.
func TestMonitor_FollowsTheChecks(t *testing.T) {
	s := withPool(t)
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
