package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// attempt is one try at taking a backup.
type attempt struct {
	*Loop
	queued   *cluster.Backup // as the loop found it
	manifest string
	started  atomic.Uint64 // the index of a view that has the attempt; 0 before

	mu       sync.Mutex
	progress cluster.BackupProgress
	advanced time.Time // when progress was last made
}

// retryable marks the failure of one attempt, after which another may succeed. The same holds
// for store.ErrOutage. Any other error fails the backup.
type retryable struct{ error }

func (r retryable) Unwrap() error { return r.error }

func (l *Loop) newAttempt(b *cluster.Backup) *attempt {
	a := &attempt{Loop: l, queued: b, manifest: string(b.ID)}
	if b.Run.Attempts > 0 {
		a.manifest += "-" + strings.ToLower(rand.Text()[:8])
	}
	return a
}

// endedIn reports whether a view shows that the attempt was abandoned.
func (a *attempt) endedIn(view *cluster.View) bool {
	if started := a.started.Load(); started == 0 || view.Index() < started {
		return false
	}
	b, ok := view.Backup(a.queued.ID)
	return !ok || b.Run.Manifest != a.manifest && b.Stored.Manifest != a.manifest
}

// run makes the attempt and reports its end. Its error concerns only the reporting.
func (a *attempt) run(ctx context.Context) error {
	id := a.queued.ID
	if orphan := a.queued.Run.Manifest; orphan != "" { // No task of this process has it.
		return loop.Propose(ctx, a.cfg.Cluster, &cluster.ReportBackup{ID: id, Manifest: orphan, Retry: true, Error: "its node was restarted"})
	}
	wait, unreachable := a.checkTarget(ctx)
	if wait {
		return nil
	}
	if err := loop.Commit(ctx, a.cfg.Cluster, &cluster.StartBackup{ID: id, Node: a.cfg.Node, Attempts: a.queued.Run.Attempts, Manifest: a.manifest}); err != nil {
		return err
	}
	view, _ := a.cfg.Cluster.Latest()
	b, ok := view.Backup(id)
	if !ok || b.Run.Manifest != a.manifest {
		return nil
	}
	a.started.Store(view.Index())
	if unreachable != nil {
		return loop.Commit(ctx, a.cfg.Cluster, a.failure(view, b, unreachable))
	}
	a.cfg.Metrics.running.Inc()
	defer a.cfg.Metrics.running.Dec()

	var content content = &backupCopy{attempt: a, view: view, backup: b}
	if !b.IsCopy() {
		disks := a.newCapture(view, b)
		defer disks.prune(ctx)
		content = &sourceContent{a, disks}
	}
	target, _ := view.BackupTarget(b.Target)
	report, err := a.supervise(a.throttled(ctx, target), timeLimit(b, target), func(ctx context.Context) (*cluster.ReportBackup, error) {
		return a.save(ctx, view, *b, content)
	})
	if ctx.Err() != nil {
		a.cfg.Metrics.attempts.WithLabelValues(resultInterrupted).Inc()
		return nil
	}
	if err != nil {
		report = a.failure(view, b, err)
	}
	if err := loop.Commit(ctx, a.cfg.Cluster, report); err != nil || !report.Done {
		return err
	}
	a.cfg.Metrics.attempts.WithLabelValues(resultCompleted).Inc()
	a.cfg.Log.Info("completed backup", "backup", id, "kind", b.Kind, "source", b.Source.ID,
		"read", report.Progress.ReadBytes, "uploaded", report.Progress.UploadedBytes)
	return failpoint.Hit(ctx, pointReported)
}

// failure logs an error and returns its report.
func (a *attempt) failure(view *cluster.View, b *cluster.Backup, err error) *cluster.ReportBackup {
	report := &cluster.ReportBackup{ID: b.ID, Manifest: a.manifest, Retry: errors.As(err, &retryable{}) || errors.Is(err, store.ErrOutage)}
	report.Error = printable.Text(err.Error(), maxErrorBytes)
	if report.Retry && b.Run.Attempts < cluster.MaxBackupAttempts {
		a.cfg.Metrics.attempts.WithLabelValues(resultInterrupted).Inc()
		a.cfg.Log.Warn("failed to take a backup, will retry", "backup", b.ID, "source", b.Source.ID, "err", err)
		return report
	}
	if !report.Retry {
		report.Error = fmt.Sprintf("The backup failed on node %s: %s.", view.HostInText(a.cfg.Node), report.Error)
	}
	a.cfg.Metrics.attempts.WithLabelValues(resultFailed).Inc()
	a.cfg.Log.Error("failed to take a backup, it goes to error", "backup", b.ID, "source", b.Source.ID, "err", err)
	return report
}

// supervise runs work, reports its progress, and ends it if it stalls or is too slow. Work that does
// not return after that, because a read hangs, is left behind.
func (a *attempt) supervise(ctx context.Context, limit time.Duration, work func(context.Context) (*cluster.ReportBackup, error)) (*cluster.ReportBackup, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer time.AfterFunc(limit, func() { cancel(fmt.Errorf("it was not complete after %v", limit)) }).Stop()
	var reporter sync.WaitGroup
	defer reporter.Wait()
	defer cancel(nil)
	a.advance(func(*cluster.BackupProgress) {})
	reporter.Go(func() { a.reportProgress(ctx) })

	type result struct {
		report *cluster.ReportBackup
		err    error
	}
	results := make(chan result, 1)
	go func() {
		report, err := work(ctx)
		results <- result{report, err}
	}()
	for {
		a.mu.Lock()
		left := a.timing.stall - time.Since(a.advanced)
		a.mu.Unlock()
		if left <= 0 {
			cancel(fmt.Errorf("it made no progress for %v; the target or the disk hangs", a.timing.stall))
		}
		select {
		case r := <-results:
			if r.err != nil {
				r.err = cmp.Or(context.Cause(ctx), r.err)
			}
			return r.report, r.err
		case <-time.After(left):
		case <-ctx.Done():
			select {
			case <-results:
			case <-time.After(a.timing.linger):
			}
			return nil, context.Cause(ctx)
		}
	}
}

// advance changes the progress, and returns it.
func (a *attempt) advance(change func(*cluster.BackupProgress)) cluster.BackupProgress {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.progress
	change(&a.progress)
	a.advanced = time.Now()
	a.cfg.Metrics.read.Add(float64(a.progress.ReadBytes - before.ReadBytes))
	a.cfg.Metrics.uploaded.Add(float64(a.progress.UploadedBytes - before.UploadedBytes))
	return a.progress
}

// reportProgress commits the progress whenever its percentage has changed, but not too often.
func (a *attempt) reportProgress(ctx context.Context) {
	for reported := 0; ; {
		if !backoff.Sleep(ctx, a.timing.progress) {
			return
		}
		a.mu.Lock()
		report := &cluster.ReportBackup{ID: a.queued.ID, Manifest: a.manifest, Progress: a.progress}
		a.mu.Unlock()
		if report.Progress.Percent != reported && loop.Propose(ctx, a.cfg.Cluster, report) == nil {
			reported = report.Progress.Percent
		}
	}
}

// confirm asks the cluster whether the attempt is still in progress. If it is, nothing has been
// allowed to write to the disks since it began, so that even a reader with no catalog never finds a
// manifest with torn content.
func (a *attempt) confirm(ctx context.Context) error {
	var view *cluster.View
	err := loop.Retry(ctx, func() (err error) {
		view, err = a.cfg.Cluster.Read(ctx)
		return err
	})
	if err == nil && a.endedIn(view) {
		err = errSuperseded
	}
	if err != nil {
		return retryable{err}
	}
	return hit(ctx, pointConfirmed)
}

// hit passes a failpoint, whose error ends only the attempt.
func hit(ctx context.Context, point string) error {
	if err := failpoint.Hit(ctx, point); err != nil {
		return retryable{err}
	}
	return nil
}
