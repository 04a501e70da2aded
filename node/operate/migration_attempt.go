package operate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
)

// migrationAttempt is one attempt to send a running guest to its destination.
type migrationAttempt struct {
	*work
	began       time.Time
	cancelStart func()        // what has not begun
	setUp       time.Duration // see setUpTime

	mu     sync.Mutex
	latest cluster.MoveProgress
	moved  time.Time // when latest changed
	hit    bool      // the failpoint was

	// diskBytes is the most that was left to copy of the disks. Their total is no measure of their
	// size, because it grows with each block that is copied again.
	diskBytes int64

	// Of the goroutine of fly alone.
	told            cluster.MoveProgress
	aborted, forced bool
	reason          error // why it was aborted
}

// progress takes in what the driver tells.
func (f *migrationAttempt) progress(p cluster.MoveProgress) {
	f.mu.Lock()
	first := !f.hit
	f.hit, f.diskBytes = true, max(f.diskBytes, p.DiskRemaining)
	if p != f.latest || f.moved.IsZero() {
		f.latest, f.moved = p, time.Now()
	}
	f.mu.Unlock()
	f.progressed()
	if first {
		_ = failpoint.Hit(within(context.Background(), f.key.instance), PointMigrateSending) // there is no way back from here but the verdict
	}
}

// tell passes progress on to the user, and aborts a migration that makes no progress or takes too long.
func (f *migrationAttempt) tell(ctx context.Context) {
	f.mu.Lock()
	p, moved, diskBytes := f.latest, f.moved, f.diskBytes
	f.mu.Unlock()
	if p != f.told {
		f.told = p
		f.note(ctx, "migrating", &p)
	}
	if moved.IsZero() {
		moved = f.began
	}
	if p.DiskTotal > 0 {
		p.DiskTotal = max(diskBytes, 1)
	}
	stall := stallTimeout
	if p.MemoryProcessed == 0 && p.DiskProcessed == 0 {
		stall += f.setUp
	}
	switch limit := completionLimit(f.TimeoutPerGiB, p); {
	case f.reason != nil:
	case time.Since(moved) > stall:
		f.reason = fmt.Errorf("the migration made no progress for %s", stall)
	case limit > 0 && time.Since(f.began) > limit && !f.forced:
		f.reason = fmt.Errorf("it did not complete within %s and was aborted; the guest may change its memory or disks faster than they are sent", limit)
		f.log.Warn("live migration did not complete in time, aborting it and leaving the guest on this node", "limit", limit)
	}
	if f.reason != nil {
		f.abort(ctx) // at each tick, until the hypervisor has accepted it
	}
}

// setUpTime is how long the hypervisors may take to allocate a guest's memory and to scan its disks,
// before they show any progress.
func setUpTime(view *cluster.View, in *cluster.Instance) time.Duration {
	gib := in.Resources().DiskGiB
	for v := range view.VolumesOf(in.ID) {
		if view.VolumeLeaves(v, in) {
			gib += v.SizeGiB
		}
	}
	return virt.MemoryTime(in.Spec.Flavor.MemoryMiB) + virt.ScanTime(gib)
}

// completionLimit is how long a migration of this size may take; 0: there is no limit, or the size is
// not known yet. As in Nova, the memory and the disks count as at least 2 GiB each.
func completionLimit(perGiB time.Duration, p cluster.MoveProgress) time.Duration {
	if perGiB == 0 || p.MemoryTotal == 0 && p.DiskTotal == 0 {
		return 0
	}
	const gib, least = 1 << 30, 2
	size := max(float64(p.MemoryTotal)/gib, least)
	if p.DiskTotal > 0 {
		size += max(float64(p.DiskTotal)/gib, least)
	}
	return time.Duration(min(float64(perGiB)*size, math.MaxInt64/2)).Round(time.Millisecond)
}

// obey does what the operator asked for meanwhile. What fails is tried again at the next tick.
func (f *migrationAttempt) obey(ctx context.Context) {
	switch f.work.latest().Op.Move.Signal {
	case cluster.SignalAbort:
		f.reason = errAborted
		f.abort(ctx)
	case cluster.SignalForce:
		if f.forced || !f.begun() { // the hypervisor has nothing to force yet, and would forget it
			return
		}
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if err := f.Driver.ForceMigrate(ctx, f.key.instance); err != nil {
			f.log.Warn("failed to force migration to complete, will retry", "err", err)
			return
		}
		f.forced = true
	}
}

// begun tells whether the hypervisor sends the guest.
func (f *migrationAttempt) begun() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hit
}

func (f *migrationAttempt) abort(ctx context.Context) {
	if f.aborted {
		return
	}
	if !f.begun() { // the hypervisor may end a replica first, and knows of no migration until then
		f.cancelStart()
		f.aborted = true
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := f.Driver.AbortMigrate(ctx, f.key.instance)
	if err != nil {
		f.log.Warn("failed to abort migration, will retry", "err", err)
	}
	f.aborted = err == nil || errors.Is(err, virt.ErrSplit) // which is too late for it
}

// why prefers the reason for which a migration was aborted to what the driver made of it.
func (f *migrationAttempt) why(err error) error {
	if err != nil && f.reason != nil {
		return f.reason
	}
	return err
}
