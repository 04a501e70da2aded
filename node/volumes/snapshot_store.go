package volumes

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/virt/disk"
)

// storeEvery is the shortest time between two searches for snapshots to store.
const storeEvery = 200 * time.Millisecond

// storeRetry paces the attempts to store snapshots, each of which reads a whole disk.
var storeRetry = backoff.Policy{Min: 2 * time.Second, Max: 30 * time.Minute}

// storeAttempts is the state of one snapshot's retries.
type storeAttempts struct {
	failed int
	next   time.Time
}

// storeSnapshots stores this node's snapshots of templates as image data, one at a time, until ctx
// ends. See cluster.StoreSnapshot.
func (l *Loop) storeSnapshots(ctx context.Context) {
	var attempts map[cluster.SnapshotID]storeAttempts
	for {
		view, changed := l.cfg.Cluster.Latest()
		left := map[cluster.SnapshotID]storeAttempts{}
		for n := range view.SnapshotsOn(l.cfg.Node) {
			if !view.MayStoreSnapshot(n) {
				continue
			}
			a := attempts[n.ID]
			if !time.Now().Before(a.next) {
				err := l.storeSnapshot(ctx, n)
				if ctx.Err() != nil {
					return
				} else if err != nil {
					a.failed++
					l.cfg.Log.Warn("failed to copy the snapshot of a template to other nodes, will retry", "snapshot", n.ID, "err", err)
				}
				a.next = time.Now().Add(storeRetry.After(max(a.failed, 1)))
			}
			left[n.ID] = a
		}
		if attempts = left; len(left) == 0 {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
		if !backoff.Sleep(ctx, storeEvery) {
			return
		}
	}
}

// storeSnapshot makes one attempt, and reports its outcome to the cluster.
func (l *Loop) storeSnapshot(ctx context.Context, n *cluster.VolumeSnapshot) error {
	o := &cluster.StoreSnapshot{Node: l.cfg.Node, ID: n.ID, Generation: n.Generation}
	failure := within(ctx, copiesPerTask*disk.CopyTime(n.SizeGiB*bytesPerGiB), func(ctx context.Context) (err error) {
		o.Data, err = l.publishSnapshot(ctx, n)
		return err
	})
	if failure != nil {
		o = &cluster.StoreSnapshot{Node: l.cfg.Node, ID: n.ID, Generation: n.Generation, Error: printable.Text(failure.Error(), maxErrorBytes)}
	}
	err := loop.Commit(ctx, l.cfg.Cluster, o)
	switch {
	case cluster.CodeOf(err) == cluster.Stale:
		return nil // The next pass sees whether it is still due.
	case failure != nil:
		return failure
	case err == nil:
		l.cfg.Log.Info("stored the snapshot of a template as image data", "snapshot", n.ID, "nodes", len(o.Data.Nodes))
	}
	return err
}

func (l *Loop) publishSnapshot(ctx context.Context, n *cluster.VolumeSnapshot) (*cluster.ImageData, error) {
	b, err := l.cfg.Backends.ofSnapshot(n)
	if err != nil {
		return nil, err
	}
	from, err := b.ReadSnapshot(SnapshotRef{Name: string(n.ID), Format: n.File.Format})
	if err != nil {
		return nil, err
	}
	// What a crash leaves is replaced by the next attempt, or removed with the snapshot's directory.
	out := from.Location + ".export"
	discard := func() { _ = os.Remove(out) }
	discard()
	defer discard()
	if err := from.Export(gently(ctx, from), out, disk.QCOW2); err != nil {
		return nil, fmt.Errorf("export snapshot %s: %w", n.ID, err)
	}
	data, err := l.cfg.Publisher.Publish(ctx, out)
	if err != nil {
		return nil, fmt.Errorf("publish snapshot %s: %w", n.ID, err)
	}
	view, _ := l.cfg.Cluster.Latest()
	data.VirtualSize = n.SizeGiB * bytesPerGiB
	data.Nodes = slices.DeleteFunc(data.Nodes, func(id cluster.NodeID) bool { _, ok := view.Node(id); return !ok })
	return data, nil
}
