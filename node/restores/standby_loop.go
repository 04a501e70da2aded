package restores

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/delta"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// sweepEvery is the time between two looks for indexes and staging files that are no longer needed.
	sweepEvery = 20 * time.Second

	// These are the times between two passes of the leader over a standby.
	followEvery   = time.Second
	activateEvery = 100 * time.Millisecond
)

// updater runs the updates of standbys that the state assigns to this node.
type updater struct {
	*Loop
	staging chan struct{} // has an element for each update that is fetching

	mu      sync.Mutex
	running map[string]runningUpdate // by member
}

type runningUpdate struct {
	number uint64
	cancel context.CancelFunc
}

// pass cancels the updates that have ended, and starts those that are new. Two updates of a member never overlap.
func (u *updater) pass(ctx context.Context, view *cluster.View, wg *sync.WaitGroup) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for id, r := range u.running {
		if m, ok := view.StandbyMember(id); !ok || m.Update == nil || m.Update.Number != r.number {
			r.cancel()
		}
	}
	for m := range view.StandbyUpdatesOn(u.cfg.Node) {
		if _, begun := u.running[m.ID]; begun {
			continue
		}
		own, cancel := context.WithCancel(ctx)
		u.running[m.ID] = runningUpdate{m.Update.Number, cancel}
		wg.Go(func() {
			u.update(own, m)
			<-own.Done() // Until the view shows the result, another worker would only repeat it.
			u.mu.Lock()
			delete(u.running, m.ID)
			u.mu.Unlock()
			u.wake()
		})
	}
}

// The names of the files of a member begin with its ID. None is used again once the state has moved on.
func stagingName(m *cluster.StandbyMember) string {
	return fmt.Sprint(m.ID, ".update-", m.Update.Number)
}
func indexPrefix(m *cluster.StandbyMember) string { return fmt.Sprint(m.ID, ".", m.Since, ".") }

// sweep removes the files that no member needs, until ctx ends.
func (u *updater) sweep(ctx context.Context) {
	dir := delta.Dir{Path: u.cfg.StandbyDir}
	for u.cfg.StandbyDir != "" && backoff.Sleep(ctx, sweepEvery) {
		names, err := dir.List()
		view, _ := u.cfg.Cluster.Latest()
		if names = u.obsolete(view, names); err == nil && len(names) > 0 {
			if view, err = u.cfg.Cluster.Read(ctx); err == nil { // The local view may be from before the files.
				err = dir.Forget(u.obsolete(view, names)...)
			}
		}
		if err != nil && ctx.Err() == nil {
			u.cfg.Log.Warn("failed to remove the obsolete files of standbys, will retry", "err", err)
		}
	}
}

func (u *updater) obsolete(view *cluster.View, names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		id, _, _ := strings.Cut(name, ".")
		m, ok := view.StandbyMember(id)
		return ok && m.Node == u.cfg.Node && (strings.HasPrefix(name, indexPrefix(m)) || m.Update != nil && name == stagingName(m))
	})
}

// Advancer takes the steps of a standby that are due. See restore.AdvanceStandby.
type Advancer func(*cluster.View, func(cluster.Op) (*cluster.View, error), *cluster.Standby, cluster.Time) error

// LeadStandbys advances all standbys during one term of leadership.
func LeadStandbys(ctx context.Context, c loop.Replica, advance Advancer, log *slog.Logger) {
	commit := func(op cluster.Op) (*cluster.View, error) {
		err := loop.Commit(ctx, c, op)
		view, _ := c.Latest()
		return view, err
	}
	for warned := false; ; {
		view, changed := c.Latest()
		var pause time.Duration
		var failure error
		for listed := range view.Standbys() {
			view, _ := c.Latest()
			sb, ok := view.Standby(listed.ID)
			if !ok || !sb.Follows() || view.Restored().Held() {
				continue
			}
			if sb.Activating() {
				pause = activateEvery
			} else if pause == 0 {
				pause = followEvery
			}
			if err := advance(view, commit, sb, cluster.At(time.Now())); err != nil && !loop.Superseded(err) && ctx.Err() == nil {
				failure = err
			}
		}
		if failure != nil && !warned {
			log.Warn("failed to advance a standby, will retry", "err", failure)
		}
		if warned = failure != nil; pause == 0 {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			pause = activateEvery
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}
