package restores

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	// maxRunning is how many restores write at the same time on one node.
	maxRunning = 2

	// stopWithin is how long Run waits for work that hangs on a file system once it is to end.
	stopWithin = 3 * time.Second

	callTimeout = 30 * time.Second
)

var retryDelay = backoff.Policy{Min: 500 * time.Millisecond, Max: 15 * time.Second}

// Driver creates a server's own disks. It should also be a virt.DiskDiscarder and a virt.Overlays.
type Driver interface {
	Import(ctx context.Context, id cluster.InstanceID, epoch uint64, d virt.ExportedDisk, base virt.RootDisk, minBytes int64) error
}

// Volumes creates the data of volumes. See volumes.Loop.Restore.
type Volumes interface {
	Restore(ctx context.Context, vol *cluster.Volume, place uint64, from volumes.Source, owner volumes.Ownership) error
	RestoredDisk(vol *cluster.Volume, place uint64) (virt.Disk, error)
	UndoRestore(ctx context.Context, vol *cluster.Volume, place uint64, owner volumes.Ownership) error
	SnapshotSource(n *cluster.ServerSnapshot, i int) (volumes.Source, error)
	InPlace(vol *cluster.Volume) (nbd.Source, error)
	GrowInPlace(ctx context.Context, vol *cluster.Volume, owner volumes.Ownership) error
}

// Config holds the dependencies of a Loop.
type Config struct {
	Node    cluster.NodeID
	Cluster loop.Cluster
	Driver  Driver
	Volumes Volumes
	Log     *slog.Logger

	// CacheDir holds the chunks that guests have read from their backups, in files without names.
	CacheDir string

	// StandbyDir holds the indexes and staging files of standbys. Its parent exists.
	StandbyDir string

	// RootBase provides the base image of a snapshot's root disk.
	RootBase func(context.Context, cluster.BootImage) (virt.RootDisk, error)
}

// Loop carries out this node's restores. Create it with New.
type Loop struct {
	cfg   Config
	slots chan struct{}
	ended chan struct{} // signalled when a worker has ended

	mu      sync.Mutex
	workers map[string]*worker // by the ID of the restore
}

// worker is the goroutine that writes one restore, or that cleans up after it.
type worker struct {
	server   cluster.InstanceID
	discards bool
	cancel   context.CancelFunc
}

// New returns a Loop. The caller calls Run.
func New(c Config) *Loop {
	return &Loop{cfg: c, slots: make(chan struct{}, maxRunning), ended: make(chan struct{}, 1), workers: map[string]*worker{}}
}

// Busy reports whether disks of the instance may be written right now.
func (l *Loop) Busy(id cluster.InstanceID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.workers {
		if w.server == id {
			return true
		}
	}
	return false
}

// Run works until ctx ends.
func (l *Loop) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer l.await(&wg)
	scans := scanner{cfg: l.cfg}
	updates := &updater{Loop: l, staging: make(chan struct{}, maxRunning), running: map[string]runningUpdate{}}
	wg.Go(func() { updates.sweep(ctx) })
	wg.Go(func() { updates.scrub(ctx) })
	for {
		view, changed := l.cfg.Cluster.Latest()
		l.pass(ctx, view, &wg)
		scans.pass(ctx, view, &wg)
		updates.pass(ctx, view, &wg)
		select {
		case <-changed:
		case <-l.ended:
		case <-ctx.Done():
			return
		}
	}
}

func (l *Loop) await(wg *sync.WaitGroup) {
	ctx, cancel := context.WithTimeout(context.Background(), stopWithin)
	defer cancel()
	if abandon.On(ctx, func() error { wg.Wait(); return nil }) != nil {
		l.cfg.Log.Warn("restores are blocked on storage, stopping without them; they will start again after the restart")
	}
}

// pass cancels the workers that are no longer wanted, and starts one for each restore that has none.
func (l *Loop) pass(ctx context.Context, view *cluster.View, wg *sync.WaitGroup) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, w := range l.workers {
		if r, ok := view.BackupRestore(id); !ok || r.Abandoned != w.discards {
			w.cancel()
		}
	}
	for r := range view.BackupRestoresOn(l.cfg.Node) {
		// The removal of a server's earlier disks may take its whole directory along.
		_, removing := view.Tombstone(l.cfg.Node, r.Server.ID)
		waits, server := (removing || awaitsPrimary(view, r) || view.AwaitsSnapshot(r)) && !r.Abandoned, r.Server.ID
		if r.Overlay != nil { // The reconciler removes the guest of an abandoned one first, and must not wait in turn.
			if waits = removing && r.Abandoned; r.Abandoned {
				server = ""
			}
		}
		if l.workers[r.ID] != nil || waits {
			continue
		}
		own, cancel := context.WithCancel(ctx)
		l.workers[r.ID] = &worker{server: server, discards: r.Abandoned, cancel: cancel}
		wg.Go(func() {
			defer l.forget(r.ID)
			if r.Abandoned {
				l.discard(own, r)
			} else {
				l.restore(own, r)
			}
			<-own.Done() // Until the view shows the result, another worker would only repeat it.
		})
	}
}

func (l *Loop) forget(id string) {
	l.mu.Lock()
	delete(l.workers, id)
	l.mu.Unlock()
	l.wake()
}

func (l *Loop) wake() {
	select {
	case l.ended <- struct{}{}:
	default:
	}
}

// discard deletes the server's disks of an abandoned restore. The volumes' are orphaned files.
func (l *Loop) discard(ctx context.Context, r *cluster.BackupRestore) {
	if driver, ok := l.cfg.Driver.(virt.DiskDiscarder); ok && r.Server.ID != "" {
		l.persist(ctx, r, "failed to delete the disks of an abandoned restore, will retry", func(ctx context.Context) error {
			return driver.DiscardDisks(ctx, r.Server.ID, r.Server.Epoch)
		})
	}
	l.report(ctx, r, cluster.ReportBackupRestore{Discarded: true})
}

// report commits the result of a restore, unless the restore has ended otherwise.
func (l *Loop) report(ctx context.Context, r *cluster.BackupRestore, o cluster.ReportBackupRestore) {
	o.ID, o.Node = r.ID, l.cfg.Node
	l.persist(ctx, r, "failed to report the result of a restore, will retry", func(ctx context.Context) error {
		if err := loop.Propose(ctx, l.cfg.Cluster, &o); cluster.CodeOf(err) != cluster.Stale {
			return err
		}
		return nil
	})
}

// persist repeats a short call until it succeeds or ctx ends.
func (l *Loop) persist(ctx context.Context, r *cluster.BackupRestore, warning string, do func(context.Context) error) {
	for failures := 1; ctx.Err() == nil; failures++ {
		bounded, cancel := context.WithTimeout(ctx, callTimeout)
		err := do(bounded)
		cancel()
		if err == nil || ctx.Err() != nil {
			return
		}
		l.cfg.Log.Warn(warning, "restore", r.ID, "backup", r.Backup, "err", err)
		backoff.Sleep(ctx, retryDelay.After(failures))
	}
}
