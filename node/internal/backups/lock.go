package backups

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/internal/loop"
)

// An attempt locks its backup before that becomes available. The collector locks the backups whose
// protection was set or extended later, and those that were protected before the target had Object Lock.

// lock locks a backup's objects for at least the given time, and returns the end of the lock.
func lock(ctx context.Context, view *cluster.View, r *Repository, b *cluster.Backup, d time.Duration, progress func()) (cluster.Time, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var once sync.Once
	o := repository.LockOptions{For: d, Progress: func() {
		progress()
		once.Do(func() {
			if err := hit(ctx, PointLocking); err != nil {
				cancel(err)
			}
		})
	}}
	if parent, ok := view.BackupParent(b); ok && parent.ID != b.ID && parent.Protection.LockedUntil != 0 {
		o.Parent, o.ParentUntil = parent.Stored.Manifest, parent.Protection.LockedUntil.Std()
	}
	until, err := r.Lock(ctx, b.Stored.Manifest, o)
	if err != nil {
		return 0, err
	}
	return cluster.At(until), hit(ctx, PointLocked)
}

func (c *collector) lockDue(view *cluster.View, t *cluster.BackupTarget) (bool, cluster.Time) {
	if t.Policy.ObjectLock && !t.ReadOnly {
		for b := range view.BackupsToLock(t.ID) {
			return true, b.Times.Updated
		}
	}
	return false, 0
}

// lock locks the protected backups that are not locked. One that fails holds up no other.
func (c *collector) lock(ctx context.Context, view *cluster.View, t *cluster.BackupTarget) error {
	r, openErr := openWithin(ctx, view, t, c.timing.open)
	if openErr == nil {
		defer r.Close()
	}
	var failed error
	for _, b := range slices.Collect(view.BackupsToLock(t.ID)) {
		report, err := &cluster.ReportBackupLocked{ID: b.ID, Node: c.cfg.Node, Ends: b.Protection.Ends}, openErr
		if latest, _ := c.cfg.Cluster.Latest(); err == nil {
			report.Until, err = lock(withinBackup(ctx, b), latest, r, b, view.ProtectionLeft(b), func() {})
		}
		if err != nil && failed != nil || ctx.Err() != nil {
			continue
		} else if err != nil {
			failed, report.Error = err, c.describe(view, err)
		}
		if err := loop.Commit(ctx, c.cfg.Cluster, report); err != nil && !loop.Superseded(err) {
			return errors.Join(failed, err)
		}
	}
	return failed
}
