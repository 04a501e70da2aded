package power

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	// skew is how much later than this node a peer may begin to shut down. With NUT's defaults, the
	// host with the UPS follows the others by up to 10 s.
	skew = 15 * time.Second

	// settleTime follows the last guest, so that the nodes record their replicas as clean and report
	// while there is a quorum.
	settleTime = 4 * time.Second
)

// peerStopsFirst reports whether another node is shutting down guests of a higher order, or may be
// about to.
func (a *Agent) peerStopsFirst(ctx context.Context, view *cluster.View, s *shutdown, order int) bool {
	nodes := a.nodesWith(view, func(in *cluster.Instance) bool { return in.KeepsHostUp() && in.StartOrder() > order })
	return a.peers.find(ctx, nodes, func(n *cluster.Node, p answer) bool {
		if status, ok := p.shutdown(s.began); ok {
			return status.StopOrder > order
		}
		return n.Lost == nil && time.Since(s.began) < skew
	}) != nil
}

// leave decides whether the host may go down, and powers it off if the cluster's shutdown says so.
func (a *Agent) leave(ctx context.Context, view *cluster.View, s *shutdown) {
	a.mu.Lock()
	powerOff := !a.leaving && a.site != nil && a.site.PowerOff && !a.rebooted() && a.PowerOff != nil
	due := (a.leaving || powerOff) && s.status.Running == 0 && (s.force || s.status.Stuck == 0)
	a.mu.Unlock()
	var needy *cluster.Node
	if due && s.clearSince.IsZero() { // Only this goroutine writes it.
		needy = a.needyPeer(ctx, view, s)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !due || a.stop != s:
		s.clearSince = time.Time{}
	case needy != nil:
		s.waitsFor = "the guests of " + needy.Name + ", which may need this host"
	case s.clearSince.IsZero():
		s.clearSince, s.waitsFor = time.Now(), "the last reports"
	case time.Since(s.clearSince) >= settleTime:
		if s.waitsFor = ""; powerOff && !s.poweringOff {
			s.poweringOff = true
			a.calls.Go(func() { a.powerOff(ctx, s) })
		}
	}
}

// needyPeer returns a node that is shutting guests down, or has guests that depend on other nodes
// and may be about to. It returns nil if there is none.
func (a *Agent) needyPeer(ctx context.Context, view *cluster.View, s *shutdown) *cluster.Node {
	return a.peers.find(ctx, a.nodesWith(view, nil), func(n *cluster.Node, p answer) bool {
		if status, ok := p.shutdown(s.began); ok {
			return status.Running > 0 || status.Stuck > 0 && !s.force
		}
		if n.Lost != nil || time.Since(s.began) >= skew {
			return false
		}
		if site := view.Shutdown(); site != nil {
			return !site.Progress(n.ID).Done
		}
		for in := range view.ProtectedOn(n.ID) {
			if in.KeepsHostUp() {
				return true
			}
		}
		return false
	})
}

func (a *Agent) powerOff(ctx context.Context, s *shutdown) {
	a.Log.Info("all guests are off, powering the host off")
	if err := a.PowerOff(ctx); err != nil && ctx.Err() == nil {
		a.Log.Error("failed to power the host off, it stays on", "err", err)
		a.mu.Lock()
		defer a.mu.Unlock()
		s.powerOffFault = brief("The host could not be powered off: " + err.Error())
	}
}
