package power

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// follow keeps the agent and the cluster informed of each other, until ctx ends.
func (a *Agent) follow(ctx context.Context) {
	for {
		view, changed := a.Cluster.Latest()
		var err error
		if !a.informed || idOf(view.Shutdown()) != idOf(a.site) { // Only this goroutine writes them.
			view, err = a.Cluster.Read(ctx) // A node that catches up may see a shutdown that is long over.
		}
		wait := time.Second
		if err == nil {
			a.adopt(view)
			if op := a.report(view); op != nil {
				wait, changed = passEvery, nil
				if err := loop.Commit(ctx, a.Cluster, op); err != nil && ctx.Err() == nil {
					a.Log.Warn("failed to report the progress of the shutdown, will retry", "err", err)
				}
			}
		}
		if !backoff.SleepOrWake(ctx, wait, changed) {
			return
		}
	}
}

func idOf(d *cluster.Shutdown) string {
	if d == nil {
		return ""
	}
	return d.ID
}

// adopt takes over what a confirmed view says.
func (a *Agent) adopt(view *cluster.View) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.informed {
		for in := range view.InstancesOn(a.Node) {
			if a.rebooted() && (a.shouldRun(in) || in.Mode.HaltedBy != "") {
				a.remember(in.ID)
			}
		}
		a.informed, a.unsaved = true, true
		a.poke()
	}
	if a.site != nil && a.site.ID != idOf(view.Shutdown()) { // Another one may have begun already.
		a.site, a.record.Boot, a.unsaved = nil, a.Boot, true
		a.switchMode()
	}
	if a.site != nil && !a.site.PowerOff && view.Shutdown().PowerOff { // That order is newer than this boot.
		a.record.Boot, a.unsaved = a.Boot, true
	}
	if a.site = view.Shutdown(); a.site == nil {
		a.record.Boot = a.Boot
	}
	a.switchMode()
}

// ExpectsOutage reports whether the cluster is shut down, and this host has not booted since.
func (a *Agent) ExpectsOutage(view *cluster.View) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return view.Shutdown() != nil && !a.rebooted()
}

func (a *Agent) rebooted() bool { return a.record.Boot != a.Boot }

// report returns what the cluster does not know yet, or nil.
func (a *Agent) report(view *cluster.View) *cluster.ReportShutdown {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stop == nil && len(a.forced) == 0 {
		return nil
	}
	op := &cluster.ReportShutdown{Progress: cluster.NodeShutdown{Node: a.Node}, Forced: a.forced}
	news := len(a.forced) > 0
	a.forced = nil
	if s := a.stop; a.site != nil && s.status.Stopping {
		op.ID = a.site.ID
		op.Progress.Done, op.Progress.Returned = s.status.Running+s.status.Stuck == 0, a.rebooted()
		if s.force || !a.site.Force { // Otherwise the next pass may solve it.
			op.Progress.Problem = cmp.Or(s.powerOffFault, s.problem)
		}
		for id := range a.record.Pending {
			if in, ok := view.Instance(id); ok && in.Node == a.Node && in.Haltable() && s.guests[id] == nil && !s.unsettled {
				op.Stopped = append(op.Stopped, id)
			}
		}
		slices.Sort(op.Stopped)
		news = news || len(op.Stopped) > 0 || op.Progress != a.site.Progress(a.Node)
	}
	if !news {
		return nil
	}
	return op
}
