package backups

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// clockKeeper advances the cluster.BackupClock by what the leader's monotonic clock has measured. It
// never counts a time twice, and leaves out what passed before this leader saw the clock.
type clockKeeper struct {
	seen  cluster.BackupClock
	since time.Time // from which the time is not yet on the clock

	proposed   time.Duration // by the last command
	proposedAt time.Time
}

// advance returns the command that is due, or nil. now must have a monotonic reading.
func (k *clockKeeper) advance(view *cluster.View, now time.Time) cluster.Op {
	clock, next, pending := view.BackupClock()
	if !pending {
		return nil
	}
	if clock != k.seen {
		k.since = now
		if k.proposed != 0 && clock.Number == k.seen.Number+1 && clock.Elapsed == k.seen.Elapsed+k.proposed {
			k.since = k.proposedAt
		}
		k.seen, k.proposed = clock, 0
	}
	passed := now.Sub(k.since)
	if passed < min(next, cluster.BackupClockStep) {
		return nil
	}
	k.proposed, k.proposedAt = passed, now
	return &cluster.AdvanceBackupClock{Number: clock.Number, By: passed}
}
