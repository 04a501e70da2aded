package volumes

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/virt"
)

// The failpoints of a disk move, in their order.
const (
	pointMoveBegun     = "disk-move/begun"
	pointMoveCreated   = "disk-move/created"
	pointMoveCopied    = "disk-move/copied"
	pointMoveSwitching = "disk-move/switching"
	pointMovePivoted   = "disk-move/pivoted"
	pointMoveCommitted = "disk-move/committed"
	pointMoveEnded     = "disk-move/ended"
	pointMoveCleaned   = "disk-move/cleaned"
)

// pivotAttempts is how often the hypervisor may refuse a pivot. Giving up after QEMU has switched
// powers the guest off.
const pivotAttempts = 3

// moveRetry begins with short delays, because the guest may be paused.
var moveRetry = backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}

// diskMove is the worker of one cluster.DiskMove. It outlasts the record's end until the hypervisor
// has released the disk.
type diskMove struct {
	loop     *Loop
	driver   virt.DiskMover
	id       string
	instance cluster.InstanceID
	refusals int       // of the pivot
	stuck    time.Time // since when the pivot has failed

	endSwitch func() // see Replicas.BeginSwitch; nil: that was not called, or is over
	inSync    bool   // see cluster.ReportDiskMove
}

// moveDisks runs this node's disk moves until ctx ends, one at a time for each server.
func (l *Loop) moveDisks(ctx context.Context) {
	driver, ok := l.cfg.Driver.(virt.DiskMover)
	if !ok {
		return
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	busy, done := map[string]bool{}, make(chan string)
	start := func(instance cluster.InstanceID, id string) {
		key := cmp.Or(string(instance), id)
		if busy[key] {
			return
		}
		busy[key] = true
		workers.Go(func() {
			(&diskMove{loop: l, driver: driver, id: id, instance: instance}).run(ctx)
			select {
			case done <- key:
			case <-ctx.Done():
			}
		})
	}
	// An earlier daemon's moves come first, so that no worker ends another one's mirror.
	left, err := driver.DiskMoves(ctx)
	for ; err != nil; left, err = driver.DiskMoves(ctx) {
		l.cfg.Log.Warn("failed to look for interrupted disk moves, will retry", "err", err)
		if !backoff.Sleep(ctx, maxRetry) {
			return
		}
	}
	for instance, id := range left {
		start(instance, id)
	}
	for {
		view, changed := l.cfg.Cluster.Latest()
		for m := range view.DiskMovesOn(l.cfg.Node) {
			start(m.Instance, m.ID)
		}
		select {
		case <-changed:
		case key := <-done:
			delete(busy, key)
		case <-ctx.Done():
			return
		}
	}
}

func (w *diskMove) run(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		switch over, err := w.step(ctx); {
		case err == nil && over:
			return
		case err == nil:
			failures = 0
		default:
			if failures++; failures%30 == 1 && !loop.Superseded(err) && ctx.Err() == nil {
				w.loop.cfg.Log.Warn("failed to continue disk move, will retry", "move", w.id, "instance", w.instance, "err", err)
			}
			backoff.Sleep(ctx, moveRetry.After(failures))
		}
	}
}

// step does what a linearizable read shows to be next.
func (w *diskMove) step(ctx context.Context) (over bool, err error) {
	view, err := w.loop.cfg.Cluster.Read(ctx)
	if err != nil {
		w.stuck = time.Time{} // A lost quorum is no fault of the target.
		return false, err
	}
	m, ok := view.DiskMove(w.id)
	if !ok || m.Run.Node != w.loop.cfg.Node {
		return true, w.end(ctx, false)
	}
	ctx = failpoint.Within(ctx, string(m.Volume), string(m.Instance))
	switch m.State {
	case cluster.DiskMoveCopying:
		return false, w.copy(ctx, view, m)
	case cluster.DiskMoveSwitching:
		return false, w.pivot(ctx)
	}
	if err := w.end(ctx, m.Switched()); err != nil {
		return false, err
	}
	if err := failpoint.Hit(ctx, pointMoveEnded); err != nil {
		return false, err
	}
	if m.State == cluster.DiskMoveCleaning {
		return false, w.removeOwnDisk(ctx, m)
	}
	w.loop.cfg.Log.Info("disk move ended", "instance", m.Instance, "disk", m.Disk, "pool", m.To.Pool, "state", m.State, "fault", m.Fault)
	return true, nil
}

// pivot switches the paused guest to the target, commits that, and resumes the guest. Until the
// commit both copies are equal, so the cluster may choose either.
func (w *diskMove) pivot(ctx context.Context) error {
	if err := failpoint.Hit(ctx, pointMoveSwitching); err != nil {
		return err
	}
	if r := w.loop.cfg.Replicas; r != nil && w.endSwitch == nil {
		w.endSwitch = r.BeginSwitch(w.instance)
	}
	if err := w.driver.PivotDisk(ctx, w.instance); err != nil {
		if !w.givesUp(err, time.Now()) {
			return err
		}
		return w.fail(ctx, err) // An earlier daemon's commit may win, so the next step reads the outcome.
	}
	if err := failpoint.Hit(ctx, pointMovePivoted); err != nil {
		return err
	}
	w.inSync = w.inSync || w.pivotedInSync()
	if err := w.commit(ctx, cluster.ReportDiskMove{State: cluster.DiskMoveDone, InSync: w.inSync}); err != nil {
		return err
	}
	if err := failpoint.Hit(ctx, pointMoveCommitted); err != nil {
		return err
	}
	return w.end(ctx, true)
}

// givesUp counts a failed pivot, and reports whether the move fails. If the target hangs, that tells
// the user and permits a hard reboot. Otherwise the guest resumes when the target answers.
func (w *diskMove) givesUp(err error, now time.Time) bool {
	if w.stuck.IsZero() || errors.Is(err, virt.ErrFrozen) {
		w.stuck = now
	}
	if !temporary(err) {
		w.refusals++
	}
	return w.refusals >= pivotAttempts || now.Sub(w.stuck) > moveStallTimeout
}

func (w *diskMove) end(ctx context.Context, switched bool) error {
	if w.instance == "" {
		return nil
	}
	if w.endSwitch != nil {
		if switched && w.inSync {
			if err := w.loop.cfg.Replicas.AfterSwitch(ctx, w.instance); err != nil {
				return err
			}
		}
		w.endSwitch()
		w.endSwitch = nil
	}
	return w.driver.EndDiskMove(ctx, w.instance, switched)
}

func (w *diskMove) removeOwnDisk(ctx context.Context, m *cluster.DiskMove) error {
	store, disk := w.loop.cfg.SetAside, virt.DiskID(m.Disk)
	err := store.Release(ctx, func() error { return w.driver.RemoveMovedDisk(ctx, m.Instance, m.Run.DiskEpoch, disk) },
		store.OwnDisk(m.Instance, m.Run.DiskEpoch, disk))
	if err != nil {
		return err
	}
	if err := failpoint.Hit(ctx, pointMoveCleaned); err != nil {
		return err
	}
	return w.commit(ctx, cluster.ReportDiskMove{Cleaned: true})
}

func (w *diskMove) fail(ctx context.Context, why error) error {
	if ctx.Err() != nil { // The next daemon continues.
		return ctx.Err()
	}
	if errors.Is(why, virt.ErrNotRunning) {
		why = errors.New("the guest went off during the move")
	}
	return w.commit(ctx, cluster.ReportDiskMove{State: cluster.DiskMoveFailed, Error: printable.Text(why.Error(), maxErrorBytes)})
}

func (w *diskMove) commit(ctx context.Context, r cluster.ReportDiskMove) error {
	r.ID, r.Node = w.id, w.loop.cfg.Node
	return loop.Commit(ctx, w.loop.cfg.Cluster, &r)
}
