package backups

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/loop"
)

// This file notices that a target has gone back in time, as a file server does that was restored.

// findMissing has the backups verified whose manifests are gone, which puts them into error. Such a target loses
// what was written last, so it is listed only if that manifest is new or gone.
func (c *collector) findMissing(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, r *Repository) error {
	var expected []*cluster.Backup
	var last *cluster.Backup
	for b := range view.Backups(cluster.BackupQuery{Target: t.ID, Status: cluster.BackupAvailable}) {
		if expected = append(expected, b); last == nil || b.Times.Finished > last.Times.Finished {
			last = b
		}
	}
	if last == nil {
		return nil
	}
	if last.ID == c.listedAfter {
		if _, err := r.Manifest(ctx, last.Stored.Manifest); !errors.Is(err, repository.ErrNotFound) {
			return err
		}
	}
	listed := map[string]bool{}
	if _, _, err := r.ListExcept(ctx, func(id string) bool { listed[id] = true; return true }); err != nil {
		return err
	}
	for _, b := range expected {
		if listed[b.Stored.Manifest] || b.Stored.VerifyRequested {
			continue
		}
		// It may have been deleted since the view was taken, and the request is then refused.
		if err := loop.Propose(ctx, c.cfg.Cluster, &cluster.VerifyBackup{ID: b.ID}); cluster.CodeOf(err) == cluster.Unavailable {
			return err
		}
	}
	c.listedAfter = last.ID
	return nil
}
