package power

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// startPatience is how long higher orders wait for guests of which none gets started.
const startPatience = 2 * time.Minute

// startup is the progress of a node that starts its pending guests. Agent.mu guards it.
type startup struct {
	next     int                                // guests below this order may start
	progress time.Time                          // when next last rose, or a guest started
	delays   []delay                            // of the guests that have started
	on       map[cluster.InstanceID]virt.Domain // as last listed
}

// delay keeps orders above its own waiting.
type delay struct {
	order int
	until time.Time
}

// MayStart implements reconcile.Power.
func (a *Agent) MayStart(view *cluster.View, in *cluster.Instance) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stop != nil || view.Shutdown() != nil || !a.informed && a.rebooted() {
		a.remember(in.ID)
		return false
	}
	_, pending := a.record.Pending[in.ID]
	return !pending || in.StartOrder() < a.start.next
}

// BeginStart implements reconcile.Power.
func (a *Agent) BeginStart(in *cluster.Instance) (finish func(error), ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stop != nil {
		return nil, false
	}
	a.starting++
	return func(err error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.starting--
		if _, pending := a.record.Pending[in.ID]; pending && err == nil && a.stop == nil {
			a.start.progress = time.Now()
			a.start.delays = append(a.start.delays, delay{in.StartOrder(), time.Now().Add(in.StartDelay())})
			delete(a.record.Pending, in.ID)
			a.unsaved = true
		}
	}, true
}

// shouldRun reports whether this node is to run an instance, which may be nil.
func (a *Agent) shouldRun(in *cluster.Instance) bool {
	return in != nil && in.Node == a.Node && in.Wanted == cluster.WantOn &&
		(in.Status.VM != cluster.VMError || in.Status.Task != cluster.TaskNone)
}

// startOrder returns the lowest order that this node has not completed. The caller holds mu.
func (a *Agent) startOrder(view *cluster.View) int {
	if a.leaving {
		return cluster.Unordered
	}
	if a.site != nil || !a.informed && a.rebooted() {
		return 0
	}
	lowest := cluster.Unordered
	for _, d := range a.start.delays {
		if time.Now().Before(d.until) {
			lowest = min(lowest, d.order)
		}
	}
	for id := range a.record.Pending {
		in, _ := view.Instance(id)
		if _, on := a.start.on[id]; !on && a.shouldRun(in) && (in.StartOrder() >= a.start.next || time.Since(a.start.progress) < startPatience+virt.MemoryTime(in.Spec.Flavor.MemoryMiB)) {
			lowest = min(lowest, in.StartOrder())
		}
	}
	return lowest
}

// releaseGuests lets the guests of the next order start, once all nodes have completed lower ones.
func (a *Agent) releaseGuests(ctx context.Context) {
	on, _ := a.domains(ctx) // The reconciler warns if the hypervisor does not answer.
	a.mu.Lock()
	view, _ := a.Cluster.Latest()
	if a.stop != nil || view.Shutdown() != nil {
		a.mu.Unlock()
		return
	}
	a.start.on = on
	for id, obeysUntil := range a.record.Pending {
		if in, ok := view.Instance(id); ok && view.AwaitsTakeoverCheck(in) { // Higher orders keep waiting for it.
			a.start.progress = time.Now()
		}
		runs := on[id].Power == virt.PowerRunning && a.starting == 0
		if in, _ := view.Instance(id); !a.shouldRun(in) || runs && time.Now().After(obeysUntil) {
			delete(a.record.Pending, id)
			a.unsaved = true
		}
	}
	order, next := a.startOrder(view), a.start.next
	a.mu.Unlock()
	if order < next {
		return
	}
	nodes := a.nodesWith(view, func(in *cluster.Instance) bool { return in.Wanted == cluster.WantOn && in.StartOrder() < order })
	awaited := a.peers.found
	first := a.peers.find(ctx, nodes, func(n *cluster.Node, p answer) bool {
		slow := view.ColdStart().Awaits(n.ID)
		if p.err != nil {
			return slow || n.Lost == nil && time.Since(p.silentSince) < startPatience
		}
		return (slow || n.Lost == nil) && p.latest.StartOrder < order
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	if first == nil && a.stop == nil {
		a.start.next, a.start.progress = order+1, time.Now()
	} else if first != nil && first.ID != awaited {
		a.Log.Info("waiting for servers with a lower start order on another host", "host", first.Name)
	}
}
