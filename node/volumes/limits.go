package volumes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	// copiesPerTask is how often one task may copy its data: an upload has the hypervisor copy the
	// volume, converts that copy, and stores the result.
	copiesPerTask = 3

	maxAttempts = 3 // before a failure is reported to the user

	// maxOutage is how long a task may keep failing for a temporary reason before that is reported too.
	maxOutage = time.Hour
)

// demand is what a task needs in order to run.
type demand struct {
	pool  pool
	limit time.Duration // 0: none
}

// demandOf works out a task's pool from the storage that it reads and writes, and its time limit from
// the size of its data. It is pure.
func demandOf(view *cluster.View, self cluster.NodeID, what task) demand {
	var (
		slots   pool
		sizeGiB int64
	)
	switch what.kind {
	case replicateVolume: // It ends by itself when no data arrives any more.
		if v, ok := view.Volume(cluster.VolumeID(what.id)); ok {
			if slots = poolOf(v.Backend()); v.AwaitsCopy() { // A guest waits for it, so it does not queue behind other copies.
				return demand{pool: slots}
			}
		}
		return demand{pool: slots.and(replicaPool)}
	case removeObsoleteCopy:
		for r := range view.OrphanedFiles(self) {
			if r.Folder() == what.id {
				slots = poolOf(r.Backend())
			}
		}
	case checkPool:
		for _, b := range view.Pools() {
			if b.Name() == what.id {
				slots = poolOf(b)
			}
		}
	case createSnapshot, createSnapshotGroup, removeSnapshot, revertVolume, moveSnapshot:
		for _, n := range snapshotsOf(view, what) {
			slots, sizeGiB = slots.and(poolOf(n.Backend())), sizeGiB+n.SizeGiB
		}
	default:
		if v, ok := view.Volume(cluster.VolumeID(what.id)); ok {
			slots, sizeGiB = poolOf(v.Backend()), v.SizeGiB
			if what.kind == createVolume {
				slots = slots.and(poolOfSource(view, v.Source))
			}
			if v.Retype != nil {
				slots = slots.and(poolOf(v.Retype.Backend()))
			}
		}
	}
	return demand{pool: slots, limit: copiesPerTask * disk.CopyTime(sizeGiB*bytesPerGiB)}
}

// snapshotsOf returns the snapshots that a task works on.
func snapshotsOf(view *cluster.View, what task) []*cluster.VolumeSnapshot {
	one, ok := view.Snapshot(cluster.SnapshotID(what.id))
	switch {
	case !ok:
		return nil
	case what.kind != createSnapshotGroup:
		return []*cluster.VolumeSnapshot{one}
	}
	var all []*cluster.VolumeSnapshot
	for n := range view.SnapshotsIn(one.Project) {
		if n.For != nil && *n.For == *one.For {
			all = append(all, n)
		}
	}
	return all
}

func poolOfSource(view *cluster.View, s *cluster.VolumeSource) pool {
	if !s.Copies() {
		return localPool
	}
	if n, ok := view.Snapshot(s.Snapshot); ok {
		return poolOf(n.Backend())
	}
	if v, ok := view.Volume(s.Volume); ok {
		return poolOf(v.Backend())
	}
	return localPool
}

// within runs do with a time limit, which the progress of a copy renews. Exceeding it is a failure
// with disk.ErrTimeLimit.
func within(ctx context.Context, limit time.Duration, do func(context.Context) error) error {
	if limit == 0 {
		return do(ctx)
	}
	limited, cancel := disk.WithStallLimit(ctx, limit)
	defer cancel()
	err := do(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: the operation did not finish within %s", disk.ErrTimeLimit, limit)
	}
	return err
}

// failures is the record of a task's consecutive failed attempts.
type failures struct {
	attempts int
	refusals int       // attempts that failed for a reason that is not temporary
	since    time.Time // of the first one
}

// add records a failed attempt, and reports whether it is time to tell the user.
func (f *failures) add(err error, now time.Time) (report bool) {
	if f.attempts++; f.attempts == 1 {
		f.since = now
	}
	switch {
	case errors.Is(err, disk.ErrTimeLimit), cluster.CodeOf(err) == cluster.NoRoom: // Another attempt would end the same way.
		return true
	case temporary(err):
		return f.attempts >= maxAttempts && now.Sub(f.since) >= maxOutage
	}
	f.refusals++
	return f.refusals >= maxAttempts
}
