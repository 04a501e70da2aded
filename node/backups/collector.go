package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/node/shareddir"
)

// collector maintains one target while the state names this node as its collector. Its duties run
// independently, so that a long verification delays no deletion.
type collector struct {
	*Loop
	duties []*duty

	// Each of these belongs to one duty, whose due and run are never called at the same time.
	probed      time.Time
	listedAfter cluster.BackupID // the last backup when findMissing listed the target
	removed     map[string]bool  // abandoned manifests that were deleted once
	recollectAt time.Time        // zero unless the last collection had to leave garbage
	collected   cluster.Time     // when the last collection ended

	lockPasses map[string]*repository.LockPass // that have failed, by bucket and manifest
}

// duty is one kind of maintenance.
type duty struct {
	name string

	// due reports whether there is work, and the time of the newest request for it.
	due func(*cluster.View, *cluster.BackupTarget) (due bool, request cluster.Time)
	run dutyFunc

	minDelay, maxDelay time.Duration // after a failure

	cancel    context.CancelCauseFunc // nil unless it is running
	request   cluster.Time
	fault     string // of the target
	failures  int
	notBefore time.Time
}

type dutyFunc func(context.Context, *cluster.View, *cluster.BackupTarget) error

// outlasting lets the requests of a long duty wait for the end of an outage.
func (c *collector) outlasting(run dutyFunc) dutyFunc {
	return func(ctx context.Context, view *cluster.View, t *cluster.BackupTarget) error {
		return run(store.WithRetryFor(c.throttled(ctx, t), c.timing.retryFor), view, t)
	}
}

func (l *Loop) newCollector() *collector {
	c, t := &collector{Loop: l, removed: map[string]bool{}}, &l.timing
	c.duties = []*duty{
		{name: "check", due: c.probeDue, run: c.probe, maxDelay: t.probe},
		{name: "delete", due: c.deleteDue, run: c.delete, maxDelay: t.probe},
		{name: "remove abandoned manifests", due: c.removeDue, run: c.remove, maxDelay: t.recollect},
		{name: "lock", due: c.lockDue, run: c.outlasting(c.lock), maxDelay: t.probe},
		{name: "verify", due: c.verifyDue, run: c.outlasting(c.verify), maxDelay: t.recollect},
		{name: "collect garbage", due: c.collectDue, run: c.outlasting(c.collect), minDelay: t.recollect, maxDelay: t.recollect},
	}
	return c
}

func (c *collector) stop() {
	for _, d := range c.duties {
		if d.cancel != nil {
			d.cancel(errSuperseded)
		}
	}
}

// with calls f with the target's repository.
func (c *collector) with(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, f func(*Repository) error) error {
	r, err := openWithin(ctx, view, t, c.timing.open)
	if err != nil {
		return err
	}
	defer r.Close()
	return f(r)
}

// report commits a report about the target.
func (c *collector) report(ctx context.Context, t *cluster.BackupTarget, report cluster.ReportBackupTarget) error {
	report.ID, report.Node = t.ID, c.cfg.Node
	return loop.Commit(ctx, c.cfg.Cluster, &report)
}

func (c *collector) describe(view *cluster.View, err error) string {
	return printable.Text(fmt.Sprintf("node %s: %v", view.HostInText(c.cfg.Node), err), maxErrorBytes)
}

func (c *collector) probeDue(_ *cluster.View, t *cluster.BackupTarget) (bool, cluster.Time) {
	every := c.timing.probe
	if t.Health.Fault != "" {
		every = c.timing.probeFaulty
	}
	return time.Since(c.probed) >= every, 0
}

// probe checks that the target answers and is this cluster's, and reports when that changes.
func (c *collector) probe(ctx context.Context, view *cluster.View, t *cluster.BackupTarget) error {
	err := c.with(ctx, view, t, func(r *Repository) error {
		if t.ReadOnly {
			return nil
		}
		err := r.CheckOwner(ctx)
		if err == nil {
			if err := c.findMissing(ctx, view, t, r); err != nil && ctx.Err() == nil {
				c.cfg.Log.Warn("failed to look for backups that are gone from their target, will retry", "target", t.Name, "err", err)
			}
		}
		if restored := view.Restored(); restored != nil && errors.Is(err, repository.ErrNotOwner) {
			// The operator has confirmed that the cluster is gone from which this one was restored.
			if owner, _ := r.Owner(ctx); owner == (repository.Owner{Cluster: restored.From, Token: t.OwnerToken}) {
				return r.Adopt(ctx)
			}
		}
		return err
	})
	c.probed = time.Now()
	report := cluster.ReportBackupTarget{Checked: true, Disk: t.Health.Disk, DataDisk: t.Health.DataDisk}
	if err == nil {
		report.Disk = shareddir.DiskOf(c.cfg.Node, t.Dir)
		report.DataDisk = report.Disk != "" && report.Disk == shareddir.DiskOf(c.cfg.Node, c.cfg.DataDir)
	}
	sameFault := (err != nil) == (t.Health.Fault != "") && (err == nil || c.describe(view, err) == t.Health.Fault)
	if sameFault && report.Disk == t.Health.Disk && report.DataDisk == t.Health.DataDisk || ctx.Err() != nil {
		return nil
	}
	if err != nil {
		report.Fault, report.Adopted = c.describe(view, err), errors.Is(err, repository.ErrNotOwner)
		c.cfg.Log.Warn("failed to use a backup target, will retry", "target", t.Name, "err", err)
	}
	return c.report(ctx, t, report)
}

func (c *collector) deleteDue(view *cluster.View, t *cluster.BackupTarget) (bool, cluster.Time) {
	for b := range view.BackupsToDelete(t.ID) {
		return true, b.Times.Updated
	}
	return false, 0
}

// delete removes the manifests of the backups that are being deleted. Their chunks are left to the
// next collection.
func (c *collector) delete(ctx context.Context, view *cluster.View, t *cluster.BackupTarget) error {
	r, openErr := openWithin(ctx, view, t, c.timing.open)
	due := slices.Collect(view.BackupsToDelete(t.ID))
	if openErr == nil {
		defer r.Close()
		r.Repository = r.ForMany(ctx, len(due))
	}
	var failed error
	for _, b := range due {
		ctx := withinBackup(ctx, b)
		err := cmp.Or(openErr, failpoint.Hit(ctx, pointDeleting))
		if err == nil {
			err = cmp.Or(r.Delete(ctx, b.Stored.Manifest), failpoint.Hit(ctx, pointDeleted))
		}
		report := &cluster.ReportBackupDeleted{ID: b.ID}
		if err != nil && time.Since(b.Times.Updated.Std()) < c.timing.deleteWithin {
			failed = err
			continue
		} else if err != nil {
			report.Error = c.describe(view, err)
		}
		if err := loop.Propose(ctx, c.cfg.Cluster, report); err != nil && !loop.Superseded(err) {
			return err
		}
	}
	return failed
}

// expired reports whether the attempt that abandoned a manifest can no longer write it.
func (c *collector) expired(m *cluster.AbandonedManifest) bool {
	return time.Since(m.At.Std()) >= c.timing.abandonedFor
}

func (c *collector) removeDue(view *cluster.View, t *cluster.BackupTarget) (bool, cluster.Time) {
	if t.Health.Fault != "" {
		return false, 0
	}
	for m := range view.AbandonedManifests(t.ID) {
		if !c.removed[m.Manifest] || c.expired(m) {
			return true, 0
		}
	}
	return false, 0
}

// remove deletes each abandoned manifest twice: at once, which also stops its writer, and again when a
// write that was already on its way must have arrived. Only then is its record dropped.
func (c *collector) remove(ctx context.Context, _ *cluster.View, t *cluster.BackupTarget) error {
	view, err := c.cfg.Cluster.Read(ctx) // A node that was down must not act on what it knew before.
	if err != nil {
		return err
	}
	var gone []string
	err = c.with(ctx, view, t, func(r *Repository) error {
		for m := range view.AbandonedManifests(t.ID) {
			expired := c.expired(m)
			if c.removed[m.Manifest] && !expired {
				continue
			}
			if err := r.Delete(ctx, m.Manifest); err != nil {
				return err
			}
			if c.removed[m.Manifest] = true; expired {
				gone = append(gone, m.Manifest)
			}
			if len(gone) == maxRemoved {
				break
			}
		}
		return nil
	})
	if len(gone) == 0 {
		return err
	}
	for _, manifest := range gone {
		delete(c.removed, manifest)
	}
	return errors.Join(err, c.report(ctx, t, cluster.ReportBackupTarget{Removed: gone}))
}

// overdue reports whether a period has passed since the last run, or else since the target was added.
func overdue(t *cluster.BackupTarget, last cluster.Time, period time.Duration) bool {
	return t.Health.Fault == "" && time.Since(max(last, t.Created).Std()) >= period
}
