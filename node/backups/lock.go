package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// An attempt locks its backup before that becomes available. The collector locks the backups whose
// protection was set or extended later, and those that were protected before the target had Object Lock.

// lock locks those of a backup's objects that no earlier lock covers, and returns the end of the lock.
func lock(ctx context.Context, view *cluster.View, r *Repository, b *cluster.Backup, o repository.LockOptions) (cluster.Time, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var once sync.Once
	progress := o.Progress
	o.Progress = func() {
		progress()
		once.Do(func() {
			if err := hit(ctx, pointLocking); err != nil {
				cancel(err)
			}
		})
	}
	for _, other := range view.LockedBackups(b) {
		o.Locked = append(o.Locked, repository.LockedBackup{ID: other.Stored.Manifest, Until: other.Protection.LockedUntil.Std()})
	}
	until, err := r.Lock(ctx, b.Stored.Manifest, o)
	if err != nil || until.IsZero() {
		return 0, err
	}
	return cluster.At(until), hit(ctx, pointLocked)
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
	earlier := c.lockPasses
	c.lockPasses = map[string]*repository.LockPass{}
	for _, b := range slices.Collect(view.BackupsToLock(t.ID)) {
		report, err := &cluster.ReportBackupLocked{ID: b.ID, Node: c.cfg.Node, Ends: b.Protection.Ends}, openErr
		key := cmp.Or(t.S3, &cluster.BackupS3{}).URL + " " + b.Stored.Manifest
		pass := cmp.Or(earlier[key], &repository.LockPass{})
		if err == nil {
			report.Until, err = c.lockBackup(withinBackup(ctx, b), r, b, pass)
		}
		if err != nil {
			c.lockPasses[key] = pass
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

// lockBackup locks what is left of a backup, and marks it as damaged if something is lost. No retry
// brings that back. If a later backup does, the next verification has this one locked again.
func (c *collector) lockBackup(ctx context.Context, r *Repository, b *cluster.Backup, pass *repository.LockPass) (cluster.Time, error) {
	view, _ := c.cfg.Cluster.Latest()
	until, err := lock(ctx, view, r, b, repository.LockOptions{For: view.ProtectionLeft(b), Pass: pass, Progress: func() {}})
	if err != nil || pass.Damage == nil {
		return until, err
	}
	damage := printable.Text(pass.Damage.Error(), maxErrorBytes)
	c.cfg.Log.Error("found a damaged backup while locking it, it goes to error", "backup", b.ID, "err", damage)
	return until, loop.Commit(ctx, c.cfg.Cluster, &cluster.ReportBackupVerified{ID: b.ID, Node: c.cfg.Node, Damage: damage})
}
