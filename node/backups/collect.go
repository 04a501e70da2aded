package backups

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/failpoint"
)

func (c *collector) collectDue(view *cluster.View, t *cluster.BackupTarget) (bool, cluster.Time) {
	if deleting, _ := c.deleteDue(view, t); t.ReadOnly || deleting && t.Health.Fault == "" {
		return false, t.Health.CollectRequested // The user expects the space of those backups back.
	}
	// Counted from the end of the last collection, the next one finds its unused chunks a day old.
	periodic := overdue(t, max(t.Health.LastCollected, c.collected), c.timing.collect)
	return c.recollectDue() || periodic || t.Health.CollectRequested != 0, t.Health.CollectRequested
}

func (c *collector) recollectDue() bool {
	return !c.recollectAt.IsZero() && time.Now().After(c.recollectAt)
}

// catalogOf returns what a view knows of a target's repository. A damaged backup counts too, because
// its manifest may come back.
func catalogOf(view *cluster.View, target string) repository.Catalog {
	c := repository.Catalog{Writing: map[string]string{}}
	for b := range view.Backups(cluster.BackupQuery{Target: target}) {
		if b.Verifiable() {
			c.Complete = append(c.Complete, b.Stored.Manifest)
		} else if b.Run.Manifest != "" {
			c.Writing[b.Run.Manifest] = string(manifestProject(view, b))
		}
	}
	for b := range view.Backups(cluster.BackupQuery{Target: target, Status: cluster.BackupDeleted}) {
		c.Complete = append(c.Complete, b.Stored.Manifest)
	}
	return c
}

// collectOptions ties a collection to the cluster's current state.
func (c *collector) collectOptions(t *cluster.BackupTarget) repository.CollectOptions {
	current := func(ctx context.Context) (*cluster.View, error) {
		view, err := c.cfg.Cluster.Read(ctx)
		if err != nil {
			return nil, err
		}
		if target, ok := view.BackupTarget(t.ID); !ok || target.Collector != c.cfg.Node {
			return nil, errSuperseded
		}
		return view, nil
	}
	o := repository.CollectOptions{
		Confirm: func(ctx context.Context) error {
			if _, err := current(ctx); err != nil {
				return err
			}
			return failpoint.Hit(ctx, pointCollecting)
		},
		Catalog: func(ctx context.Context) (repository.Catalog, error) {
			view, err := current(ctx)
			if err != nil {
				return repository.Catalog{}, err
			}
			return catalogOf(view, t.ID), nil
		},
	}
	if !t.Health.CollectNow {
		o.Wait = c.timing.unused
	}
	if c.recollectDue() { // A project with frequent backups may never be without one.
		o.AwaitBackups = c.timing.turn
	}
	return o
}

// collect deletes the chunks that no manifest in the repository uses, whether or not the catalog knows
// the manifest. It deletes nothing while a backup in the catalog has no manifest.
func (c *collector) collect(ctx context.Context, view *cluster.View, t *cluster.BackupTarget) error {
	report := cluster.ReportBackupTarget{Collected: max(cluster.At(time.Now()), t.Health.CollectRequested)}
	var result repository.CollectReport
	err := c.with(ctx, view, t, func(r *Repository) (err error) {
		result, err = r.Collect(ctx, c.collectOptions(t))
		if err == nil {
			report.WaitingBytes, report.Versioned = result.WaitingBytes+result.DeferredBytes, store.Versioned(ctx, r.store)
		}
		return err
	})
	if err = cmp.Or(err, failpoint.Hit(ctx, pointCollected)); err != nil {
		c.recollectAt = time.Now() // The duty's delay comes first.
		return errors.Join(err, c.report(ctx, t, cluster.ReportBackupTarget{Collected: report.Collected, CollectError: c.describe(view, err)}))
	}
	if c.collected, c.recollectAt = cluster.At(time.Now()), (time.Time{}); result.DeferredBytes > 0 {
		c.recollectAt = time.Now().Add(c.timing.recollect)
	}
	report.StoredBytes, report.FreedBytes = result.StoredBytes, result.DeletedBytes
	return c.report(ctx, t, report)
}
