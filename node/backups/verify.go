package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// A target is verified in rounds, each of which reads every chunk once. A round starts with each of
// the target's intervals, counted from its creation, and with each request to verify the target. In
// between, the first verification of a backup reads only the chunks that the round has not read.

func (c *collector) verifyDue(view *cluster.View, t *cluster.BackupTarget) (bool, cluster.Time) {
	for b := range view.BackupsToVerify(t.ID) {
		return true, max(b.Times.Updated, t.Health.VerifyRequested)
	}
	every := min(c.timing.verify, time.Duration(t.VerifyInterval())*day)
	if view.VerifyFault(t) != "" {
		every = min(every, day)
	}
	return t.Health.VerifyRequested != 0 || every > 0 && overdue(t, t.Health.LastVerified, every), t.Health.VerifyRequested
}

// roundOf returns the start of a target's current round.
func roundOf(t *cluster.BackupTarget, now time.Time) cluster.Time {
	if t.Health.VerifyRequested != 0 {
		return t.Health.VerifyRequested
	}
	interval := time.Duration(cmp.Or(t.VerifyInterval(), cluster.DefaultVerifyDays)) * day
	return cluster.At(now.Add(-max(now.Sub(t.Created.Std()), 0) % interval))
}

// needsVerification reports whether a round has yet to verify a backup. One that was damaged or could
// not be read is due again sooner, because the fault may have passed.
func needsVerification(b *cluster.Backup, round cluster.Time, now time.Time) bool {
	last := max(b.Times.Verified, b.Stored.Unreadable)
	faulty := b.Stored.Damaged || b.Stored.DescriptionDamaged || b.Stored.Unreadable != 0
	return b.Verifiable() && (last == 0 || last < round || faulty && now.Sub(last.Std()) > day/2)
}

// doubted reports whether a request to verify a backup is a repeated one, or follows a failed restore.
// All its chunks are then read.
func doubted(b *cluster.Backup) bool {
	return b.Times.Verified != 0 || b.Stored.Unreadable != 0 || b.Fault != ""
}

// verify checks one batch of backups: those that a user has asked for, or else those that the round
// has yet to check. The state records each result, so a run survives a restart.
func (c *collector) verify(ctx context.Context, view *cluster.View, t *cluster.BackupTarget) error {
	now := time.Now()
	round := roundOf(t, now)
	options := repository.VerifyOptions{Round: round.Std()}
	if view.AllKnow(cluster.CommandSet20) {
		options.Dispensable = cluster.BackupProjectDisk
	}
	due := slices.Collect(view.BackupsToVerify(t.ID))
	if slices.ContainsFunc(due, doubted) {
		options.Round = time.Time{}
	}
	if len(due) == 0 {
		for b := range view.Backups(cluster.BackupQuery{Target: t.ID}) {
			if needsVerification(b, round, now) {
				due = append(due, b)
			}
		}
		if len(due) == 0 {
			return c.report(ctx, t, cluster.ReportBackupTarget{Verified: cmp.Or(t.Health.VerifyRequested, cluster.At(now))})
		}
	}
	slices.SortStableFunc(due, func(a, b *cluster.Backup) int { return cmp.Compare(a.Source.ID, b.Source.ID) })
	due = due[:min(len(due), verifyBatch)]
	for _, b := range due {
		options.IDs = append(options.IDs, b.Stored.Manifest)
	}
	// A target that cannot be opened is reported by the probe, and its requests stay pending.
	return c.with(ctx, view, t, func(r *Repository) error {
		result, failure := r.Verify(ctx, options)
		if err := cmp.Or(ctx.Err(), failpoint.Hit(ctx, pointVerified)); err != nil {
			return err
		}
		latest, _ := c.cfg.Cluster.Latest()
		if next, ok := latest.BackupTarget(t.ID); !options.Round.IsZero() && (!ok || next.Health.VerifyRequested != t.Health.VerifyRequested) {
			return nil // A new request must not be answered with chunks that were skipped.
		}
		if result.MarkErr != nil {
			c.cfg.Log.Warn("failed to mark damaged chunks, new backups may use them until the next verification", "err", result.MarkErr)
		}
		return c.reportVerified(ctx, latest, t, due, verification{result, failure})
	})
}

// verification is the outcome of repository.Verify.
type verification struct {
	repository.VerifyReport
	failure error
}

func problemOf(problems []repository.Problem, b *cluster.Backup) error {
	if i := slices.IndexFunc(problems, func(p repository.Problem) bool { return p.ID == b.Stored.Manifest }); i >= 0 {
		return problems[i].Err
	}
	return nil
}

// summary returns the kind of a store's error as a sentence. The error itself has it after a long path,
// where an event cuts it off.
func summary(err error) string {
	for _, kind := range []error{store.ErrArchived, store.ErrDenied, store.ErrUnavailable} {
		if errors.Is(err, kind) {
			return kind.Error() + ". On "
		}
	}
	return ""
}

func (c *collector) reportVerified(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, backups []*cluster.Backup, v verification) error {
	for _, b := range backups {
		report := &cluster.ReportBackupVerified{ID: b.ID, Node: c.cfg.Node}
		damage, unreadable := problemOf(v.Damaged, b), cmp.Or(v.failure, problemOf(v.Archived, b))
		if t.ReadOnly && errors.Is(damage, repository.ErrNotFound) { // Its owner has deleted it.
			damage, unreadable = nil, damage
		}
		switch {
		case unreadable != nil:
			report.Unreadable = summary(unreadable) + c.describe(view, unreadable)
		case damage != nil:
			report.Damage = printable.Text(damage.Error(), maxErrorBytes)
		}
		if partial := problemOf(v.Partial, b); partial != nil {
			c.cfg.Log.Warn("found a damaged description of a project, the backup's disks stay available", "backup", b.ID, "err", partial)
			report.DescriptionDamaged = true
		}
		switch err := loop.Commit(ctx, c.cfg.Cluster, report); {
		case loop.Superseded(err):
		case err != nil:
			return err
		case damage != nil:
			c.cfg.Log.Error("found a damaged backup, it goes to error", "backup", b.ID, "err", report.Damage)
		case unreadable != nil:
			c.cfg.Log.Warn("failed to read a backup for its verification, its target is degraded", "backup", b.ID, "err", unreadable)
		}
	}
	return nil
}
