package restores

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/internal/backups"
)

var scanDelay = backoff.Policy{Min: time.Second, Max: 5 * time.Minute}

// scanner compares each target with the catalog once when this node becomes its collector, and again
// when the target is changed. That covers a target that is adopted, and a cluster that was restored.
type scanner struct {
	cfg   Config
	scans map[string]scan // by the ID of the target
}

type scan struct {
	of     targetSettings
	cancel context.CancelFunc
}

// targetSettings is the part of a target whose change calls for another scan.
type targetSettings struct {
	dir, owner string
	s3         cluster.BackupS3
}

func settingsOf(t *cluster.BackupTarget) targetSettings {
	s := targetSettings{dir: t.Dir, owner: t.OwnerToken}
	if t.S3 != nil {
		s.s3 = *t.S3
	}
	return s
}

func (s *scanner) pass(ctx context.Context, view *cluster.View, wg *sync.WaitGroup) {
	for id, running := range s.scans {
		if t, ok := view.BackupTarget(id); !ok || t.Collector != s.cfg.Node || settingsOf(t) != running.of {
			running.cancel()
			delete(s.scans, id)
		}
	}
	if view.Restored().Held() { // The original cluster may still be writing.
		return
	}
	for t := range view.BackupTargets() {
		if _, begun := s.scans[t.ID]; begun || t.Collector != s.cfg.Node {
			continue
		}
		own, cancel := context.WithCancel(ctx)
		if s.scans == nil {
			s.scans = map[string]scan{}
		}
		s.scans[t.ID] = scan{settingsOf(t), cancel}
		wg.Go(func() {
			for failures := 1; ; failures++ {
				err := s.scan(own, t)
				if err == nil || own.Err() != nil {
					return
				}
				s.cfg.Log.Warn("failed to compare backup target with the catalog, will retry", "target", t, "err", err)
				sleep(own, scanDelay.After(failures))
			}
		})
	}
}

// scan adds the backups that only the target has to the catalog, and forgets the inherited ones that
// only the catalog has.
func (s *scanner) scan(ctx context.Context, target *cluster.BackupTarget) error {
	view, _ := s.cfg.Cluster.Latest()
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return err
	}
	defer repo.Close()
	manifests, unreadable, err := repo.List(ctx)
	if err != nil {
		return err
	}
	if view, err = s.cfg.Cluster.Read(ctx); err != nil {
		return err
	}
	listed, known := map[string]bool{}, map[string]bool{}
	for _, p := range unreadable {
		listed[p.ID] = true
		s.cfg.Log.Warn("failed to read manifest on backup target, skipping it", "target", target, "manifest", p.ID, "err", p.Err)
	}
	for _, m := range manifests {
		listed[m.ID] = true
	}
	for _, b := range slices.Collect(view.Backups(cluster.BackupQuery{Target: target.ID})) {
		known[b.Stored.Manifest], known[b.Run.Manifest] = true, true
		if view.Inherited(b) && !listed[b.Stored.Manifest] {
			if err := s.commit(ctx, &cluster.ForgetBackup{ID: b.ID}); err != nil {
				return err
			}
		}
	}
	for _, m := range manifests { // Of several attempts at one backup, the newest comes first and wins.
		if !known[m.ID] && !view.ManifestAbandoned(target.ID, m.ID) {
			if err := s.adopt(ctx, repo, target, m.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// adopt imports a manifest that the catalog did not know a moment ago. It reads the manifest again,
// because the catalog may just have finished deleting it.
func (s *scanner) adopt(ctx context.Context, repo *backups.Repository, target *cluster.BackupTarget, manifest string) error {
	b, err := describe(ctx, repo, manifest)
	switch {
	case errors.Is(err, repository.ErrNotFound):
		return nil
	case cluster.CodeOf(err) == cluster.Invalid:
		s.cfg.Log.Warn("failed to read description of backup, skipping it", "target", target, "manifest", manifest, "err", err)
		return nil
	case err != nil:
		return err
	}
	return s.commit(ctx, &cluster.ImportBackup{Target: target.ID, Backup: *b})
}

// commit proposes a change of the catalog. A refusal only skips that change.
func (s *scanner) commit(ctx context.Context, op cluster.Op) error {
	err := propose(ctx, s.cfg.Cluster, op)
	switch cluster.CodeOf(err) {
	case cluster.Invalid, cluster.TooLarge:
		s.cfg.Log.Warn("failed to add backup to the catalog, skipping it", "err", err)
		return nil
	case cluster.Conflict, cluster.NotFound:
		return nil
	}
	return err
}

// describe returns the record in a manifest. What is stored is taken from the manifest itself.
func describe(ctx context.Context, repo *backups.Repository, manifest string) (*cluster.Backup, error) {
	m, err := repo.Manifest(ctx, manifest)
	if err != nil {
		return nil, err
	}
	b, err := cluster.DecodeBackupDescription(m.Description)
	if err != nil {
		return nil, err
	}
	b.Stored.Manifest, b.Stored.Project, b.Stored.Disks = m.ID, cluster.ProjectID(m.Project), nil
	for _, d := range m.Disks {
		if d.Name != cluster.BackupFirmwareDisk {
			b.Stored.Disks = append(b.Stored.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Size})
		}
	}
	return b, nil
}

// Describe reads the record of a backup from its manifest on a target. Its errors have codes.
func Describe(ctx context.Context, view *cluster.View, target *cluster.BackupTarget, manifest string) (*cluster.Backup, error) {
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return nil, cluster.Errorf(cluster.Conflict, "The backup target cannot be read: %v.", err)
	}
	defer repo.Close()
	b, err := describe(ctx, repo, manifest)
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "Invalid backup: %v", err)
	}
	return b, nil
}
