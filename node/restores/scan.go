package restores

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/loop"
)

var scanDelay = backoff.Policy{Min: time.Second, Max: 5 * time.Minute}

// rescanEvery is the time between two scans of a read-only target, whose owner keeps changing it.
const rescanEvery = time.Minute

// scanner compares each target with the catalog once when this node becomes its collector, and again
// when the target is changed. That covers a target that is adopted, and a cluster that was restored.
type scanner struct {
	cfg   Config
	scans map[string]scan // by the ID of the target

	renewals renewals
}

type scan struct {
	of     targetSettings
	cancel context.CancelFunc
	locks  *repository.LockCache // passes to the next scan, so that an activation does not wait for all locks
}

// targetSettings is the part of a target whose change calls for another scan.
type targetSettings struct {
	dir, owner string
	s3         cluster.BackupS3
	readOnly   bool
	adopted    bool // by another cluster, whose backups may show that it has taken servers over
	standbys   string
	unread     uint64 // see cluster.UnreadTarget.Index
}

func settingsOf(view *cluster.View, t *cluster.BackupTarget) targetSettings {
	s := targetSettings{dir: t.Dir, owner: t.OwnerToken, readOnly: t.ReadOnly, standbys: standbysOn(view, t.ID), unread: t.Unread.Index}
	s.adopted = t.Health.IsAdopted()
	if t.S3 != nil {
		s.s3 = *t.S3
	}
	return s
}

func (s *scanner) pass(ctx context.Context, view *cluster.View, wg *sync.WaitGroup) {
	locks := map[string]*repository.LockCache{}
	for id, running := range s.scans {
		if t, ok := view.BackupTarget(id); !ok || t.Collector != s.cfg.Node || settingsOf(view, t) != running.of {
			running.cancel()
			delete(s.scans, id)
			locks[id] = running.locks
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
		settings := settingsOf(view, t)
		cache := cmp.Or(locks[t.ID], new(repository.LockCache))
		s.scans[t.ID] = scan{settings, cancel, cache}
		wg.Go(func() { s.run(own, t, settings, newScanMemory(settings, cache)) })
		if !settings.readOnly {
			wg.Go(func() { s.announceHandovers(own, t) })
		}
		if settings.readOnly || settings.adopted {
			wg.Go(func() { s.watchTakeovers(own, t) })
		} else {
			wg.Go(func() { s.announceTakeovers(own, t) })
			if settings.unread != 0 {
				wg.Go(func() { s.limitWait(own, t) })
			}
		}
	}
}

// run scans a target until that has succeeded, or until ctx ends if another cluster writes to it.
func (s *scanner) run(ctx context.Context, t *cluster.BackupTarget, settings targetSettings, memory *scanMemory) {
	described := map[string]cluster.BackupID{}
	for failures := 0; ; {
		began, _ := s.cfg.Cluster.Latest()
		err, pause := s.scanAfterOutage(ctx, t, settings.unread, memory), rescanEvery
		switch {
		case ctx.Err() != nil, err == nil && !settings.readOnly && !settings.adopted && settings.standbys == "":
			return
		case err == nil:
			failures = 0
		default:
			failures++
			s.cfg.Log.Warn("failed to compare backup target with the catalog, will retry", "target", t, "err", err)
			if pause = scanDelay.After(failures); settings.unread != 0 {
				pause = min(pause, noticeEvery)
			} else if settings.readOnly {
				pause = min(pause, rescanEvery)
			}
		}
		if settings.standbys != "" {
			if err == nil {
				err = s.readHandovers(ctx, began, t)
			}
			s.describeStandbys(ctx, began, t.ID, err, memory.unread(), described)
			if pause = min(pause, standbyScanEvery); awaitsHandover(began, t.ID) {
				pause = handoverEvery
			}
		}
		backoff.Sleep(ctx, pause)
	}
}

// scan adds the backups that only the target has to the catalog, and reports those of other clusters
// that only the catalog has.
func (s *scanner) scan(ctx context.Context, target *cluster.BackupTarget, memory *scanMemory) error {
	view, _ := s.cfg.Cluster.Latest()
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return err
	}
	defer repo.Close()
	repo.UseLockCache(memory.locks)
	listed, known := map[string]bool{}, backups.ManifestsIn(view, target)
	manifests, unreadable, err := repo.ListExcept(ctx, func(id string) bool {
		listed[id] = true
		return known[id] || memory.skips(id)
	})
	if err != nil {
		return err
	}
	if view, err = s.cfg.Cluster.Read(ctx); err != nil {
		return err
	}
	for _, p := range unreadable {
		memory.refuse(p.ID, p.Err)
		s.cfg.Log.Warn("failed to read manifest on backup target, skipping it", "target", target, "manifest", p.ID, "err", p.Err)
	}
	if err := s.reportMissing(ctx, view, repo, target, listed); err != nil {
		return err
	}
	known, memory.used = backups.ManifestsIn(view, target), 0
	maps.DeleteFunc(memory.refused, func(id string, _ refusal) bool {
		return !listed[id] || known[id] || view.ManifestAbandoned(target.ID, id)
	})
	repository.FirstStoredFirst(manifests)
	repo.Repository = repo.ForMany(ctx, len(manifests))
	for _, m := range manifests { // Of several attempts at one backup, the newest comes first and wins.
		if !known[m.ID] && !view.ManifestAbandoned(target.ID, m.ID) {
			if err := s.adopt(ctx, repo, target, m.ID, memory); err != nil {
				return err
			}
		}
	}
	return nil
}

// reportMissing handles the backups that another cluster may have deleted. Those of a read-only target
// are forgotten. Elsewhere a forgotten backup would no longer stop a collection, and an unfinished copy
// of the target looks the same as a deletion. So such a backup is verified, which puts it into error.
func (s *scanner) reportMissing(ctx context.Context, view *cluster.View, repo *backups.Repository, target *cluster.BackupTarget, listed map[string]bool) error {
	for b := range view.Backups(cluster.BackupQuery{Target: target.ID}) {
		if listed[b.Stored.Manifest] || !target.ReadOnly && (!view.Inherited(b) || b.Status != cluster.BackupAvailable) {
			continue
		}
		var op cluster.Op = &cluster.VerifyBackup{ID: b.ID}
		if target.ReadOnly {
			op = &cluster.ForgetBackup{ID: b.ID}
		}
		_, err := repo.Manifest(ctx, b.Stored.Manifest)
		if errors.Is(err, repository.ErrNotFound) {
			err = s.commit(ctx, op)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adopt imports a manifest that the catalog did not know a moment ago. It reads the manifest again,
// because the catalog may just have finished deleting it.
func (s *scanner) adopt(ctx context.Context, repo *backups.Repository, target *cluster.BackupTarget, manifest string, memory *scanMemory) error {
	view, _ := s.cfg.Cluster.Latest()
	b, err := describe(ctx, view, repo, manifest)
	switch {
	case errors.Is(err, repository.ErrNotFound):
		return nil
	case cluster.CodeOf(err) == cluster.Invalid:
		memory.refuse(manifest, err)
		s.cfg.Log.Warn("failed to read description of backup, skipping it", "target", target, "manifest", manifest, "err", err)
		return nil
	case err != nil:
		return err
	}
	size, err := memory.charge(view, target.ID, b)
	if err != nil {
		return err
	}
	err = loop.Propose(ctx, s.cfg.Cluster, &cluster.ImportBackup{Target: target.ID, Backup: *b})
	if err == nil {
		memory.used += size
		delete(memory.refused, manifest)
	} else if err = s.unlessRefused(err); err == nil {
		memory.refuse(manifest, nil)
	}
	return err
}

// commit proposes a change of the catalog. A refusal only skips that change.
func (s *scanner) commit(ctx context.Context, op cluster.Op) error {
	return s.unlessRefused(loop.Propose(ctx, s.cfg.Cluster, op))
}

func (s *scanner) unlessRefused(err error) error {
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
func describe(ctx context.Context, view *cluster.View, repo *backups.Repository, manifest string) (*cluster.Backup, error) {
	m, err := repo.Manifest(ctx, manifest)
	if err != nil {
		return nil, err
	}
	b, err := cluster.DecodeBackupDescription(m.Description)
	if err != nil {
		return nil, err
	}
	if server := b.Saved.Server; server != nil { // It may come from a cluster that is newer than some nodes here.
		server.Spec.Boot.Hardware = min(server.Spec.Boot.Hardware, view.NewHardwareVersion())
		server.Spec.Scheduling.OverheadMiB = view.Settings().GuestOverheadMiB
	}
	b.Times.Lead = max(0, b.Times.Data.Sub(cluster.At(time.Now())))
	b.Stored.Manifest, b.Stored.Project, b.Stored.Disks = m.ID, cluster.ProjectID(m.Project), nil
	for _, d := range m.Disks {
		if d.Name != cluster.BackupFirmwareDisk && d.Name != cluster.BackupProjectDisk {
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
	b, err := describe(ctx, view, repo, manifest)
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "Invalid backup: %v", err)
	}
	return b, nil
}
