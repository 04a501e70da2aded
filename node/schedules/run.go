package schedules

import (
	"context"
	"log/slog"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// maxWait limits how late a run is after the wall clock has jumped, which timers do not notice.
	maxWait = time.Minute

	// restAfterWork lets the backups that complete meanwhile share one pass of the retention. A pass
	// reads all backups of its schedule, so one that takes long rests for restFactor times as long, up to retryDelay.
	restAfterWork = 250 * time.Millisecond
	restFactor    = 200

	// retryDelay follows a command that failed.
	retryDelay = 5 * time.Second
)

// Run runs the schedules until ctx ends. Call it on the leader.
func Run(ctx context.Context, c loop.Replica, log *slog.Logger) {
	var corrected time.Time
	for {
		if time.Since(corrected) >= maxWait {
			corrected = time.Now()
			correct(ctx, c, corrected, log)
		}
		view, changed := c.Latest()
		wait, worked := pass(ctx, c, view, time.Now(), log)
		if worked {
			changed = nil
		}
		if !backoff.SleepOrWake(ctx, wait, changed) {
			return
		}
	}
}

// correct brings forward the next runs that are too far off.
func correct(ctx context.Context, c loop.Replica, now time.Time, log *slog.Logger) {
	view, _ := c.Latest()
	for _, op := range corrections(view, now) {
		_, err := loop.Submit(ctx, c, cluster.Command{Time: cluster.At(now), Op: op})
		if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
			log.Warn("failed to correct the next run of a backup schedule, will retry", "err", err)
			return
		}
	}
}

// pass does the work that is due at a time, and returns how long to wait for the next pass.
func pass(ctx context.Context, c loop.Replica, view *cluster.View, now time.Time, log *slog.Logger) (wait time.Duration, worked bool) {
	if view.Restored().Held() {
		return maxWait, false
	}
	rest := restAfterWork
	wait = maxWait
	for s := range view.BackupSchedulesDue() {
		if !s.Run.Open && s.Unpruned == 0 && s.Due() > cluster.At(now) {
			wait = min(wait, s.Due().Std().Sub(now))
			break
		}
		worked = true
		began := time.Now()
		ops := plan(view, s, now)
		if !s.Run.Open {
			rest = max(rest, min(restFactor*time.Since(began), retryDelay))
		}
		for _, op := range ops {
			_, err := loop.Submit(ctx, c, cluster.Command{Time: cluster.At(now), Op: op})
			if err == nil {
				continue
			}
			if !loop.Superseded(err) && ctx.Err() == nil {
				log.Warn("failed to run backup schedule, will retry", "schedule", s.ID, "name", s.Name, "err", err)
				rest = retryDelay
			}
			break
		}
	}
	if worked {
		return rest, true
	}
	return wait, false
}
