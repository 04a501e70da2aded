package volumes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	moveStallTimeout = 5 * time.Minute
	moveReportEvery  = 2 * time.Second
)

var errMoveStalled = errors.New("the copy has made no progress for 5 minutes")

// diskCopy is the first step of a move.
type diskCopy struct {
	*diskMove
	view   *cluster.View
	record *cluster.DiskMove
	volume *cluster.Volume // nil for a server's own disk
	target Ref

	progress atomic.Pointer[cluster.ReportDiskMove]
	stall    *time.Timer
}

// copy fills the target and commits the next state, or the failure.
func (w *diskMove) copy(ctx context.Context, view *cluster.View, m *cluster.DiskMove) error {
	c := &diskCopy{diskMove: w, view: view, record: m, target: Ref{Name: m.Folder(), Edition: m.Run.Edition}}
	c.target.Owner = w.loop.ownership(m.Backend(), m.Run.Place, c.wanted)
	if vol, ok := view.Volume(m.Volume); ok {
		c.volume, c.target.Secret = vol, vol.Secret
	}
	copying, cancel := context.WithCancelCause(ctx)
	c.stall = time.AfterFunc(moveStallTimeout, func() { cancel(errMoveStalled) })
	defer c.stall.Stop()
	var watchers sync.WaitGroup
	watchers.Go(func() { c.awaitEnd(copying); cancel(errSuperseded) })
	watchers.Go(func() { c.reportProgress(copying) })
	inSync := !m.Run.Live && c.stoppedInSync(copying) // That may repair the disk.
	err := c.untilCopied(copying)
	if err == nil && c.stall.Stop() {
		c.awaitReplica(copying)
	}
	cause := context.Cause(copying)
	cancel(nil)
	watchers.Wait()
	switch {
	case errors.Is(cause, errSuperseded), errors.Is(err, errSuperseded):
		return nil
	case err != nil:
		return w.fail(ctx, err)
	}
	if err := failpoint.Hit(ctx, pointMoveCopied); err != nil {
		return err
	}
	if m.Run.Live {
		return w.commit(ctx, cluster.ReportDiskMove{State: cluster.DiskMoveSwitching})
	}
	return w.commit(ctx, cluster.ReportDiskMove{State: cluster.DiskMoveDone, InSync: inSync && c.stoppedInSync(ctx)})
}

func (c *diskCopy) wanted(view *cluster.View) bool {
	m, ok := view.DiskMove(c.id)
	return ok && m.State == cluster.DiskMoveCopying
}

// awaitEnd returns when the cluster no longer wants the copy.
func (c *diskCopy) awaitEnd(ctx context.Context) {
	for {
		view, changed := c.loop.cfg.Cluster.Latest()
		if !c.wanted(view) || !backoff.SleepOrWake(ctx, passEvery, changed) {
			return
		}
	}
}

func (c *diskCopy) advanced(done, total int64) {
	c.stall.Reset(moveStallTimeout)
	c.progress.Store(&cluster.ReportDiskMove{ID: c.id, Node: c.loop.cfg.Node, State: cluster.DiskMoveCopying, CopiedBytes: done, TotalBytes: total})
}

func (c *diskCopy) reportProgress(ctx context.Context) {
	for backoff.Sleep(ctx, moveReportEvery) {
		if r := c.progress.Swap(nil); r != nil {
			_ = loop.Propose(ctx, c.loop.cfg.Cluster, r) // The next report replaces one that is lost.
		}
	}
}

// untilCopied repeats the copy while a pool or the hypervisor is unavailable.
func (c *diskCopy) untilCopied(ctx context.Context) (last error) {
	for failures := 1; ; failures++ {
		err := c.attempt(ctx)
		if ctx.Err() == nil {
			if last = err; err == nil || !temporary(err) {
				return err
			}
			c.loop.cfg.Log.Debug("failed to copy disk, will retry", "move", c.id, "err", err)
		}
		if !backoff.Sleep(ctx, moveRetry.After(failures)) {
			return errors.Join(context.Cause(ctx), last)
		}
	}
}

func (c *diskCopy) attempt(ctx context.Context) error {
	m := c.record
	if err := failpoint.Hit(ctx, pointMoveBegun); err != nil {
		return err
	}
	to, err := c.loop.cfg.Backends.named(m.Backend().Name())
	if err != nil {
		return err
	}
	if !m.Run.Live {
		return c.write(ctx, func() error { return c.copyIdle(ctx, to) })
	}
	target, err := to.Disk(c.target)
	if err != nil {
		return err
	}
	target.ID, target.Secret = virt.DiskID(m.Volume), c.target.Secret
	create := func(ctx context.Context, bytes int64) error {
		if target.Block {
			bytes, ctx = m.SizeGiB*bytesPerGiB, disk.WithCopyOptions(ctx, disk.CopyOptions{Progress: func(_, _ int64) error {
				c.stall.Reset(moveStallTimeout)
				return nil
			}})
		}
		return c.write(ctx, func() error {
			if err := to.Remove(ctx, c.target.Name, c.target.Owner); err != nil {
				return err
			}
			if err := to.Create(ctx, c.target, Source{}, bytes); err != nil {
				return err
			}
			return failpoint.Hit(ctx, pointMoveCreated)
		})
	}
	return c.driver.CopyDisk(ctx, m.Instance, virt.DiskMove{ID: m.ID, Disk: virt.DiskID(m.Disk), To: target,
		Bytes: m.SizeGiB * bytesPerGiB, BytesPerSecond: m.BytesPerSecond, Create: create, Mirror: c.mirror(), Progress: c.advanced})
}

// write runs a function that creates the target, and that may hang with its pool. The target is not
// removed as obsolete meanwhile, or it would appear again with no record.
func (c *diskCopy) write(ctx context.Context, f func() error) error {
	return abandon.On(ctx, func() error {
		if _, busy := c.loop.moveTargets.LoadOrStore(c.target.Name, true); busy {
			return fmt.Errorf("%w: an earlier attempt is still writing to the target", ErrBackendUnavailable)
		}
		defer c.loop.moveTargets.Delete(c.target.Name)
		if view, _ := c.loop.cfg.Cluster.Latest(); !c.wanted(view) {
			return errSuperseded
		}
		return f()
	})
}

// copyIdle copies a disk that no guest has open. Starting its server cancels the move.
func (c *diskCopy) copyIdle(ctx context.Context, to Backend) error {
	m := c.record
	if in, ok := c.view.Instance(m.Instance); ok && in.Node == c.loop.cfg.Node {
		err := c.loop.checkDomain(ctx, in, func(d virt.Domain) bool {
			return d.Power == virt.PowerRunning || d.Power == virt.PowerPaused || d.Stamp.Epoch != in.Epoch
		})
		if check := c.loop.cfg.BeforeGrow; err == nil && check != nil { // The copy would hide a damaged file.
			err = check(ctx, in.ID, "")
		}
		if err != nil {
			return err
		}
	}
	ctx = disk.WithCopyOptions(ctx, disk.CopyOptions{BytesPerSecond: m.BytesPerSecond, Progress: func(done, total int64) error {
		c.advanced(done, total)
		return nil
	}})
	bytes := m.SizeGiB * bytesPerGiB
	if c.volume != nil {
		from, release, err := c.idleSource(ctx)
		if err != nil {
			return err
		}
		defer release()
		return Copy(ctx, to, c.target, from, bytes)
	}
	reader, ok := c.driver.(virt.Backups)
	if !ok {
		return virt.ErrUnsupported
	}
	open, err := reader.OpenBackup(ctx, m.Instance, virt.BackupRequest{Disks: []virt.BackupDisk{{ID: virt.DiskID(m.Disk)}}})
	if err != nil {
		return err
	}
	defer open.Close()
	from := open.Disks[0]
	if from.Size > bytes {
		return fmt.Errorf("the disk has %d bytes, but only %d are reserved", from.Size, bytes)
	}
	return Copy(ctx, to, c.target, Source{Reader: virt.ExportedDisk{File: from, Bytes: from.Size, Extents: from.Data}}, bytes)
}

func (c *diskCopy) idleSource(ctx context.Context) (from Source, release func(), err error) {
	b, err := c.loop.cfg.Backends.of(c.volume)
	if err != nil {
		return from, nil, err
	}
	d, err := b.Disk(refOf(c.volume))
	if err == nil && d.Block {
		return readIdle(ctx, b, refOf(c.volume))
	}
	if info, missing := os.Stat(d.Path); missing == nil && info.Size() < c.volume.File.SizeGiB*bytesPerGiB {
		err = fmt.Errorf("the volume's file is truncated to %d bytes", info.Size())
	}
	return Source{Location: d.Path, Format: d.Format, Encrypted: c.target.Secret != nil}, func() {}, err
}
