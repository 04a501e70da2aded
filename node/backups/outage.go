package backups

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/store"
)

// A backup begins an attempt only when its target answers. Until then it uses none of its attempts
// and does not hold up the backups to other targets.

// outage records that a target could not be opened, for a reason that may pass.
type outage struct {
	since, checked time.Time
	err            error
}

func (l *Loop) outageOf(target string) (outage, bool) {
	stored, _ := l.outages.Load(target)
	o, ok := stored.(outage)
	return o, ok
}

// outlasts reports whether a backup has waited long enough for the end of the outage.
func (l *Loop) outlasts(o outage, b *cluster.Backup) bool {
	return min(o.checked.Sub(o.since), o.checked.Sub(b.Times.Created.Std())) >= l.timing.outage
}

// waitsForTarget reports whether it is too early to try a backup's target again. One backup at a time
// tries a target that is down.
func (l *Loop) waitsForTarget(b *cluster.Backup) bool {
	o, down := l.outageOf(b.Target)
	if !down || b.Run.Manifest != "" || l.outlasts(o, b) {
		return false
	}
	for _, j := range l.jobs {
		if j.attempt.queued.Target == b.Target && j.attempt.started.Load() == 0 {
			return true
		}
	}
	return time.Since(o.checked) < l.timing.probeFaulty
}

// checkTarget reports whether the backup should wait for its target, or else the error with which it
// has waited too long. Other faults of the target are left for the attempt to find.
func (a *attempt) checkTarget(ctx context.Context) (wait bool, err error) {
	view, _ := a.cfg.Cluster.Latest()
	t, ok := view.BackupTarget(a.queued.Target)
	if !ok {
		return false, nil
	}
	o, down := a.outageOf(t.ID)
	if !down || !a.outlasts(o, a.queued) || time.Since(o.checked) > a.timing.probeFaulty {
		r, err := openWithin(ctx, view, t, a.timing.open)
		if err == nil {
			r.Close()
		}
		if !errors.Is(err, store.ErrOutage) {
			a.outages.Delete(t.ID)
			return false, nil
		}
		if now := time.Now(); !down || now.Sub(o.checked) > a.timing.outage+a.timing.open+a.timing.probeFaulty {
			o.since = now
			a.cfg.Log.Warn("failed to reach a backup target, its backups wait for it", "target", t.Name, "err", err)
		}
		o.checked, o.err = time.Now(), err
		a.outages.Store(t.ID, o)
	}
	if !a.outlasts(o, a.queued) {
		return true, nil
	}
	return false, fmt.Errorf("it waited %v for its target: %v", a.timing.outage, o.err)
}
