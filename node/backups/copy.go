package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/loop"
)

// backupCopy is the content of a copy. It reads the original's target, and no guest.
type backupCopy struct {
	*attempt
	view   *cluster.View
	backup *cluster.Backup
}

func (c *backupCopy) write(ctx context.Context, w *repository.Writer, stored *cluster.StoredBackup) (*cluster.SavedProject, error) {
	original, ok := c.view.Backup(c.backup.Source.Original)
	if !ok {
		return nil, errors.New("the backup to copy was deleted")
	}
	target, _ := c.view.BackupTarget(original.Target)
	from, err := openWithin(ctx, c.view, target, c.timing.open)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	m, err := from.Manifest(ctx, original.Stored.Manifest)
	if err != nil {
		return nil, err
	}
	if original.Stored.DescriptionDamaged {
		m.Disks = slices.DeleteFunc(m.Disks, func(d repository.Disk) bool { return d.Name == cluster.BackupProjectDisk })
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	passed := false
	err = w.CopyDisks(ctx, from.Repository, m, func(p repository.Progress) {
		c.advance(func(sum *cluster.BackupProgress) {
			*sum = cluster.BackupProgress{Percent: int(100 * p.Done / max(p.Total, 1)), ReadBytes: p.Read, UploadedBytes: p.Uploaded}
		})
		if !passed && p.Uploaded > 0 {
			passed = true
			if err := hit(ctx, pointCopying); err != nil {
				cancel(err)
			}
		}
	})
	if errors.Is(err, repository.ErrDamaged) { // The verification marks the original, which is then not copied again.
		if err := loop.Propose(ctx, c.cfg.Cluster, &cluster.VerifyBackup{ID: original.ID}); err != nil {
			c.cfg.Log.Warn("failed to request the verification of a damaged backup, the next copy will retry", "backup", original.ID, "err", err)
		}
		return nil, fmt.Errorf("the backup to copy is %w", repository.ErrDamaged)
	} else if err != nil {
		return nil, err
	}
	stored.Disks, stored.Quiesced = original.Stored.Disks, original.Stored.Quiesced
	return cluster.DecodeSavedProject(m.Description)
}
