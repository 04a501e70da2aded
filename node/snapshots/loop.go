package snapshots

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/images"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
)

const (
	stopWithin     = 3 * time.Second // for work that hangs on a file system once Run is to end
	maxDetailBytes = 1024

	// reportMoveAfter is the failure of a move that is reported. Earlier ones may be a view that lags.
	reportMoveAfter = 4
)

// The failpoints of this package. Their scopes are the IDs of the snapshot and of its server.
const (
	pointOpened  = "snapshots/opened"  // the point in time is fixed, and no disk is stored yet
	pointWritten = "snapshots/written" // a copy is created, fetched or removed, and not reported
)

// Points lists the failpoints of this package.
func Points() []string { return []string{pointOpened, pointWritten} }

var retryDelay = backoff.Policy{Min: 500 * time.Millisecond, Max: time.Minute}

// Config holds the dependencies of Run.
type Config struct {
	Node     cluster.NodeID
	Cluster  loop.Cluster
	Driver   virt.Backups       // nil if the hypervisor cannot read disks
	Firmware virt.FirmwareFiles // nil if guests have no such state
	Volumes  *volumes.Loop
	Images   *images.Store
	Sources  operate.DiskSources
	Log      *slog.Logger

	// Transfers take turns, so that each one checks the space that is really left. A move blocks
	// rollbacks, so it does not wait for a copy beside a replica.
	moving, copying chan struct{}
}

// task is the work at one location of a snapshot.
type task struct {
	at     cluster.VolumePlace
	from   cluster.VolumePlace // of a move or a copy
	remove bool
	pools  bool
}

// taskOf returns what a node has to do next for a snapshot. Removals come first, as they free space.
func taskOf(n *cluster.ServerSnapshot, node cluster.NodeID) task {
	for _, o := range n.Files.Obsolete {
		if o.At.Node == node {
			return task{at: o.At, remove: true, pools: o.Pools}
		}
	}
	if at, ok := n.Incoming(node); ok {
		return task{at: at, from: n.Files.At}
	}
	return task{at: n.Files.At}
}

type worker struct {
	task   task
	cancel context.CancelFunc
}

// Run works until ctx ends.
func Run(ctx context.Context, c Config) {
	var wg sync.WaitGroup
	c.moving, c.copying = make(chan struct{}, 1), make(chan struct{}, 1)
	wg.Go(func() { c.copyOlderSnapshots(ctx) })
	workers, ended := map[string]worker{}, make(chan string)
	for ctx.Err() == nil {
		view, changed := c.Cluster.Latest()
		wanted := map[string]task{}
		for n := range view.ServerSnapshotWork(c.Node) {
			t := taskOf(n, c.Node)
			wanted[n.ID] = t
			if _, busy := workers[n.ID]; busy {
				continue
			}
			own, cancel := context.WithCancel(ctx)
			workers[n.ID] = worker{t, cancel}
			wg.Go(func() {
				c.work(own, n.ID, t)
				<-own.Done() // Until the view shows the result, another worker would only repeat it.
				select {
				case ended <- n.ID:
				case <-ctx.Done():
				}
			})
		}
		for id, w := range workers {
			if wanted[id] != w.task {
				w.cancel()
			}
		}
		select {
		case <-changed:
		case id := <-ended:
			delete(workers, id)
		case <-ctx.Done():
		}
	}
	stopping, cancel := context.WithTimeout(context.Background(), stopWithin)
	defer cancel()
	if abandon.On(stopping, func() error { wg.Wait(); return nil }) != nil {
		c.Log.Warn("server snapshots are blocked on storage, stopping without them")
	}
}

// work repeats a task until its result is committed or it is no longer wanted.
func (c *Config) work(ctx context.Context, id string, t task) {
	for failures := 1; ; failures++ {
		err := c.attempt(ctx, id, t)
		if err == nil || ctx.Err() != nil {
			return
		}
		c.Log.Warn("failed to work on a server snapshot, will retry", "snapshot", id, "removal", t.remove, "err", err)
		if failures == reportMoveAfter && !t.remove {
			o := failure(err)
			o.ID, o.At = id, t.at
			if view, _ := c.Cluster.Latest(); isFull(err) && isCopy(view, id, t) {
				o.Error = "the replica's host does not have enough free space"
			}
			_ = loop.Propose(ctx, c.Cluster, o) // The log has the error, and the task is retried in any case.
		}
		backoff.Sleep(ctx, retryDelay.After(failures))
	}
}

func (c *Config) attempt(ctx context.Context, id string, t task) error {
	view, err := c.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	n, ok := view.ServerSnapshot(id)
	o := &cluster.ReportServerSnapshot{Done: !t.remove, Removed: t.remove}
	if !ok || taskOf(n, c.Node) != t {
		return nil
	}
	switch ctx = failpoint.Within(ctx, id, string(n.Server)); {
	case t.remove:
		err = c.remove(ctx, n, t)
	case t.from.Node != "":
		err = c.fetch(ctx, n, t.at)
	case n.Status == cluster.ServerSnapshotCreating:
		o, err = c.create(ctx, n)
	default:
		return nil
	}
	if err == nil {
		err = failpoint.Hit(ctx, pointWritten)
	}
	if err != nil {
		return err
	}
	o.ID, o.At = id, t.at
	if err := loop.Commit(ctx, c.Cluster, o); !loop.Superseded(err) {
		return err
	}
	return nil
}

func (c *Config) remove(ctx context.Context, n *cluster.ServerSnapshot, t task) (err error) {
	for i, d := range n.Disks {
		if !d.Backend().ClusterWide() || t.pools {
			err = errors.Join(err, c.Volumes.RemoveSnapshotDisk(ctx, n, i, t.at.Place))
		}
	}
	return err
}

// isCopy reports whether a task makes a copy beside a replica.
func isCopy(view *cluster.View, id string, t task) bool {
	n, ok := view.ServerSnapshot(id)
	return ok && t.from.Node != "" && t.at != n.Files.Next
}

func failure(err error) *cluster.ReportServerSnapshot {
	return &cluster.ReportServerSnapshot{Error: explain(err), Detail: printable.Text(err.Error(), maxDetailBytes)}
}
