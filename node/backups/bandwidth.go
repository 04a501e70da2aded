package backups

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
)

// throttled returns a context whose transfers share this node's limit for the target.
func (l *Loop) throttled(ctx context.Context, t *cluster.BackupTarget) context.Context {
	limiter, _ := l.limits.LoadOrStore(t.ID, rate.NewLimiter(bandwidthOf(t), repository.MaxTransfer))
	return repository.WithThrottle(ctx, limiter.(*rate.Limiter))
}

// followLimits applies changed limits, also to the transfers that are under way.
func (l *Loop) followLimits(view *cluster.View) {
	l.limits.Range(func(id, value any) bool {
		if t, ok := view.BackupTarget(id.(string)); !ok {
			l.limits.Delete(id)
		} else if limiter := value.(*rate.Limiter); limiter.Limit() != bandwidthOf(t) {
			limiter.SetLimit(bandwidthOf(t))
		}
		return true
	})
}

func bandwidthOf(t *cluster.BackupTarget) rate.Limit {
	if t.Policy.Bandwidth == 0 {
		return rate.Inf
	}
	return rate.Limit(t.Policy.Bandwidth)
}

// timeLimit returns how long an attempt may take. It may have to share a limited bandwidth with the
// node's other backups and copies, and with a verification.
func timeLimit(b *cluster.Backup, t *cluster.BackupTarget) time.Duration {
	speed := int64(minBytesPerSecond)
	if t.Policy.Bandwidth != 0 {
		speed = min(speed, t.Policy.Bandwidth/(2*maxBackups+1))
	}
	return time.Hour + time.Duration(min(b.Bytes(), repository.MaxDiskSize)/speed)*time.Second
}
