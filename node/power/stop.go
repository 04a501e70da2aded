package power

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

const (
	pressEvery     = 10 * time.Second // A guest that is still booting misses the power button.
	destroyTimeout = time.Minute      // Then a guest that cannot be powered off is given up.
	maxProblem     = 200              // bytes; the state keeps a problem of this length whole
)

// shutdown is the progress of a node that stops its guests. Agent.mu guards it.
type shutdown struct {
	began     time.Time
	guests    map[cluster.InstanceID]*guest // those that are on; nil before the first pass
	unsettled bool                          // guests may lack one that is being started
	force     bool
	status    peer.PowerStatus
	problem   string
	waitsFor  string // "": the host may go down

	clearSince    time.Time // since when no guest has needed the host
	poweringOff   bool
	powerOffFault string
}

// guest is one that has yet to go off.
type guest struct {
	in     *cluster.Instance
	limit  time.Duration
	moving bool
	turn   time.Time // when its time began to run
	cut    time.Time // when its power was first cut
	next   time.Time // of the next call to the hypervisor
	busy   bool      // a call is under way
}

// late reports whether the guest has had its time. A paused one would not use it.
func (g *guest) late() bool {
	return !g.turn.IsZero() && (time.Since(g.turn) >= g.limit || g.in.Wanted == cluster.WantPaused)
}

// spared reports whether the guest's power must not be cut.
func (g *guest) spared(force bool) bool {
	return !force && (g.in.KeepsPower() || g.in.Wanted == cluster.WantPaused)
}

// stuck reports whether waiting for the guest is of no further use.
func (g *guest) stuck(force bool) bool {
	return g.late() && g.spared(force) || !g.cut.IsZero() && time.Since(g.cut) >= destroyTimeout+virt.MemoryTime(g.in.Spec.Flavor.MemoryMiB)
}

// stopGuests makes one pass of a shutdown.
func (a *Agent) stopGuests(ctx context.Context, s *shutdown) {
	a.mu.Lock()
	unsettled := a.starting > 0
	a.mu.Unlock()
	on, err := a.domains(ctx)
	view, _ := a.Cluster.Latest()

	a.mu.Lock()
	s.unsettled, s.force = unsettled, a.leaving || a.site != nil && a.site.Force
	if err != nil && s.guests == nil {
		a.Log.Warn("failed to list domains, shutting down the guests that the cluster knows of", "err", err)
		for in := range view.InstancesOn(a.Node) {
			if in.KeepsHostUp() && !a.rebooted() {
				on[in.ID] = virt.Domain{}
			}
		}
	}
	if err == nil || s.guests == nil {
		a.track(s, view, on)
	}
	a.summarize(s)
	status := s.status
	a.mu.Unlock()

	order := status.StopOrder
	if status.Running > 0 && a.peerStopsFirst(ctx, view, s, order) {
		order++
	}
	a.save()
	a.mu.Lock()
	for _, g := range s.guests {
		if a.stop == s {
			a.attend(ctx, s, g, order)
		}
	}
	a.mu.Unlock()
	a.leave(ctx, view, s)
}

// track updates the guests from a listing.
func (a *Agent) track(s *shutdown, view *cluster.View, on map[cluster.InstanceID]virt.Domain) {
	if s.guests == nil {
		s.guests = map[cluster.InstanceID]*guest{}
	}
	maps.DeleteFunc(s.guests, func(id cluster.InstanceID, g *guest) bool { _, ok := on[id]; return !ok && !g.busy })
	for id, d := range on {
		in, ok := view.Instance(id)
		if !ok { // Without a quorum, the view of a daemon that has just started is old.
			in = &cluster.Instance{ID: id, Spec: cluster.Spec{Name: string(id)}}
		}
		if s.guests[id] == nil {
			s.guests[id] = &guest{}
		}
		g := s.guests[id]
		g.in, g.limit, g.moving = in, in.ShutdownTimeout(a.Timeout), d.Moving
		a.remember(id)
	}
}

// summarize works out what peers and the cluster are told.
func (a *Agent) summarize(s *shutdown) {
	var running, stuck []string
	s.status, s.problem = peer.PowerStatus{Stopping: true}, ""
	for _, g := range s.guests {
		if g.stuck(s.force) {
			stuck = append(stuck, g.in.Spec.Name)
			continue
		}
		running = append(running, g.in.Spec.Name)
		// Any member can choose a long time limit, which must not use up the battery of lower orders.
		if !s.force || g.turn.IsZero() || time.Since(g.turn) < a.Timeout {
			s.status.StopOrder = max(s.status.StopOrder, g.in.StartOrder())
		}
	}
	if s.unsettled {
		running = append(running, "a guest that is starting")
	}
	s.status.Running, s.status.Stuck = len(running), len(stuck)
	slices.Sort(running)
	slices.Sort(stuck)
	if len(running) > 0 {
		s.waitsFor = brief("these servers to shut down: " + strings.Join(running, ", "))
	} else if len(stuck) > 0 {
		s.problem = brief("These servers are paused or did not shut down in time, and are still on: " + strings.Join(stuck, ", "))
	}
}

func brief(text string) string {
	if text = cluster.OneLine(text); len(text) > maxProblem {
		return strings.ToValidUTF8(text[:maxProblem], "") + "..."
	}
	return text
}

// attend presses a guest's power button or cuts its power, if that is due. Guests from the given
// order up have their turn.
func (a *Agent) attend(ctx context.Context, s *shutdown, g *guest, order int) {
	id, now, how := g.in.ID, time.Now(), virt.Shutdown
	if g.in.Wanted == cluster.WantPaused && !g.turn.IsZero() {
		g.turn = now // It gets its whole time if it is unpaused.
	}
	if g.turn.IsZero() {
		// A guest that obeyed after its migration would seem to have powered itself off.
		if g.in.StartOrder() < order || g.moving && now.Sub(s.began) < a.Timeout {
			return
		}
		g.turn = now
	}
	if g.late() && !g.spared(s.force) {
		if how = virt.Destroy; g.cut.IsZero() {
			a.Log.Warn("guest did not shut down in time, cutting its power", "instance", id, "limit", g.limit)
			g.cut, g.next = now, now
		}
	}
	if g.busy || now.Before(g.next) {
		return
	}
	g.busy, g.next = true, now.Add(pressEvery)
	a.record.Pending[id], a.unsaved = now.Add(2*max(g.limit, a.Timeout)), true
	a.calls.Go(func() {
		timeout := callTimeout
		if how == virt.Destroy { // libvirt waits for QEMU to exit before it kills it.
			timeout = destroyTimeout
		}
		bounded, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		err := a.Driver.Stop(bounded, id, how)
		a.mu.Lock()
		defer a.mu.Unlock()
		if g.busy = false; err != nil && ctx.Err() == nil {
			a.Log.Warn("failed to stop guest, will retry", "instance", id, "err", err)
		} else if err == nil && how == virt.Destroy {
			a.forced = append(a.forced, id)
			delete(s.guests, id)
		}
	})
}
