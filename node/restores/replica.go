package restores

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt/disk"
)

// This file keeps the two sides of a rollback in step. See cluster.ReplicaRestore.

const (
	replicaReportsEvery = 5 * time.Second
	replicaStallLimit   = 30 * time.Second
)

// awaitsPrimary reports whether a restore writes a replica whose server's node has yet to begin. Such a
// restore takes no slot of its own, because two nodes could otherwise wait for each other.
func awaitsPrimary(view *cluster.View, r *cluster.BackupRestore) bool {
	main, ok := view.BackupRestore(r.Replica.Of)
	return ok && main.Attempt == 0
}

// reportCopying tells the cluster from time to time that copies under the returned context make progress.
func (a *attempt) reportCopying(ctx context.Context) (_ context.Context, stop func()) {
	var moved atomic.Bool
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	wg.Go(func() {
		for backoff.Sleep(ctx, replicaReportsEvery) {
			if moved.Swap(false) { // The next report makes up for one that is lost.
				_ = loop.Propose(ctx, a.cfg.Cluster, &cluster.ReportBackupRestore{ID: a.id, Node: a.cfg.Node, Attempt: a.number})
			}
		}
	})
	progress := func(_, _ int64) error { moved.Store(true); return nil }
	return disk.WithCopyOptions(ctx, disk.CopyOptions{Progress: progress}), func() { cancel(); wg.Wait() }
}

// awaitReplicas waits until the replicas of a rollback are ready or abandoned, or make no progress.
func (a *attempt) awaitReplicas(ctx context.Context) {
	var last string
	var deadline time.Time
	for ctx.Err() == nil {
		view, changed := a.cfg.Cluster.Latest()
		pending := ""
		for _, r := range view.ReplicaRestores(a.id) {
			if !r.Replica.Ready {
				pending += fmt.Sprintln(r.ID, r.Replica.Reports)
			}
		}
		switch {
		case pending == "":
			return
		case pending != last:
			last, deadline = pending, time.Now().Add(replicaStallLimit)
		case !time.Now().Before(deadline):
			a.cfg.Log.Warn("the rollback of a replica makes no progress, it will be resynchronized instead", "restore", a.id)
			return
		}
		backoff.SleepOrWake(ctx, time.Until(deadline), changed)
	}
}
