package restores

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/loop"
)

// This file writes this cluster's takeovers to its own targets, and reads those of other clusters.

const (
	announceEvery = time.Second
	noticeEvery   = 10 * time.Second

	// ownTargetWait is how long servers wait after an outage for a target that nobody is known to have
	// adopted. It has a limit, because the target may be served by one of them.
	ownTargetWait = 30 * time.Second

	noticesAtOnce = 256     // in one command
	maxTakeovers  = 1 << 32 // A reclaim must be able to exceed the count.
)

// listedTakeover is an entry of a target's list of takeovers. An entry without a server gives the
// maximum age of the project's standby, for the standby in the other direction. Earlier releases
// ignore it, as they do any server that they do not have.
type listedTakeover struct {
	cluster.TakeoverNotice
	MaxAgeSeconds int64 `json:"max_age_seconds,omitempty"`
}

// takeoverList returns what this cluster lists on its targets.
func takeoverList(view *cluster.View) (list []listedTakeover) {
	for _, n := range view.TakeoverNotices() {
		list = append(list, listedTakeover{TakeoverNotice: n})
	}
	for sb := range view.Standbys() {
		list = append(list, listedTakeover{cluster.TakeoverNotice{Project: sb.Project}, int64(sb.MaxAge / time.Second)})
	}
	return list
}

// ListedMaxAge returns the maximum age, in seconds, of a project's standby in the cluster that writes
// to a target. It is 0 if that cluster lists none.
func ListedMaxAge(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, p cluster.ProjectID) (int64, error) {
	repo, err := backups.Open(ctx, view, t)
	if err != nil {
		return 0, err
	}
	defer repo.Close()
	all, err := listedTakeovers(ctx, repo)
	for _, entry := range all {
		if entry.Project == p && entry.Server == "" {
			return entry.MaxAgeSeconds, nil
		}
	}
	return 0, err
}

// readTakeovers reports the takeovers that another cluster lists on a target.
func (s *scanner) readTakeovers(ctx context.Context, target *cluster.BackupTarget) error {
	view, _ := s.cfg.Cluster.Latest()
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return err
	}
	defer repo.Close()
	all, err := listedTakeovers(ctx, repo)
	if err != nil {
		return err
	}
	view, _ = s.cfg.Cluster.Latest()
	if now, ok := view.BackupTarget(target.ID); !ok || now.Policy.IgnoreTakeovers {
		return nil
	}
	var news []cluster.TakeoverNotice
	for _, entry := range all {
		if entry.Takeovers <= maxTakeovers && view.IsNews(entry.TakeoverNotice) {
			news = append(news, entry.TakeoverNotice)
		}
	}
	for some := range slices.Chunk(news, noticesAtOnce) {
		if err := loop.Propose(ctx, s.cfg.Cluster, &cluster.NoticeTakeovers{Notices: some}); err != nil {
			return err
		}
	}
	return nil
}

func listedTakeovers(ctx context.Context, repo *backups.Repository) (all []listedTakeover, err error) {
	data, err := repo.Takeovers(ctx)
	if err != nil || len(data) == 0 {
		return nil, err
	}
	if err := json.Unmarshal(data, &all); err != nil {
		return nil, fmt.Errorf("the list of takeovers is %w: %w", repository.ErrDamaged, err)
	}
	return all, nil
}

// watchTakeovers reads a target's takeovers until ctx ends. Its scans report the same failures.
func (s *scanner) watchTakeovers(ctx context.Context, target *cluster.BackupTarget) {
	for backoff.Sleep(ctx, noticeEvery) {
		_ = s.readTakeovers(ctx, target)
	}
}

// announceTakeovers keeps the list on one of this cluster's targets up to date, until ctx ends.
func (s *scanner) announceTakeovers(ctx context.Context, target *cluster.BackupTarget) {
	var written []listedTakeover
	for known, failures := false, 0; backoff.Sleep(ctx, announceEvery); {
		view, changed := s.cfg.Cluster.Latest()
		if list := takeoverList(view); len(list)+len(written) > 0 || hasOtherSite(view) {
			if !known || !slices.Equal(list, written) {
				err := writeTakeovers(ctx, view, target, list)
				if written, known = list, err == nil; err != nil {
					if failures++; failures == 1 && ctx.Err() == nil {
						s.cfg.Log.Warn("failed to list this cluster's takeovers on backup target, will retry", "target", target, "err", err)
					}
					backoff.Sleep(ctx, retryDelay.After(failures))
					continue
				}
			}
		}
		failures = 0
		backoff.SleepOrWake(ctx, time.Hour, changed)
	}
}

// hasOtherSite reports whether a cluster can take servers over, or reclaim them.
func hasOtherSite(view *cluster.View) bool {
	for range view.Standbys() {
		return true
	}
	return slices.ContainsFunc(slices.Collect(view.BackupTargets()), func(t *cluster.BackupTarget) bool { return t.ReadOnly })
}

func writeTakeovers(ctx context.Context, view *cluster.View, target *cluster.BackupTarget, list []listedTakeover) error {
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return err
	}
	defer repo.Close()
	if present, err := listedTakeovers(ctx, repo); !errors.Is(err, repository.ErrDamaged) && (err != nil || slices.Equal(present, list)) {
		return err
	}
	data, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return repo.WriteTakeovers(ctx, data)
}

// scanAfterOutage scans a target. If servers wait for that since the outage with an index, it lets them start.
// The list of takeovers is not enough for that, because a cluster of 0.5.0 writes none.
func (s *scanner) scanAfterOutage(ctx context.Context, target *cluster.BackupTarget, outage uint64, memory *scanMemory) error {
	if outage == 0 {
		return s.scan(ctx, target, memory)
	}
	if !target.ReadOnly {
		if err := s.checkOwner(ctx, target); err == nil { // The end of the wait causes another scan.
			return s.endWait(ctx, &cluster.EndTakeoverWait{Target: target.ID, Index: outage})
		} else if !errors.Is(err, repository.ErrNotOwner) {
			return err
		}
	}
	unread := s.readTakeovers(ctx, target)
	if unread != nil && !errors.Is(unread, repository.ErrDamaged) { // A damaged list must not hide the backups.
		return unread
	}
	if err := cmp.Or(s.scan(ctx, target, memory), unread, memory.unread()); err != nil {
		return err
	}
	return s.endWait(ctx, &cluster.EndTakeoverWait{Target: target.ID, Index: outage})
}

func (s *scanner) checkOwner(ctx context.Context, target *cluster.BackupTarget) error {
	view, _ := s.cfg.Cluster.Latest()
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return err
	}
	defer repo.Close()
	return repo.CheckOwner(ctx)
}

func (s *scanner) endWait(ctx context.Context, op *cluster.EndTakeoverWait) error {
	if err := loop.Propose(ctx, s.cfg.Cluster, op); !loop.Superseded(err) {
		return err
	}
	return nil
}

// limitWait lets the servers start that wait for one of this cluster's own targets, unless ctx ends first.
func (s *scanner) limitWait(ctx context.Context, target *cluster.BackupTarget) {
	for pause := ownTargetWait; backoff.Sleep(ctx, pause); pause = announceEvery {
		if s.endWait(ctx, &cluster.EndTakeoverWait{Target: target.ID, Index: target.Unread.Index, Overdue: true}) == nil {
			return
		}
	}
}
