package bmcfence

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/bmc"
)

const (
	tick        = 250 * time.Millisecond
	orderWindow = sessionLimit // for sending a power-off, from before its fence is proposed
	orderHold   = time.Minute  // orderWindow, and the time that the network and the BMC may take
)

type leader struct {
	Config
	term   cluster.TermID
	leases *LeaseGate
	began  time.Time

	// resumed is when the term began or fencing was last suspended. Earlier silence does not count.
	resumed atomic.Pointer[time.Time]
}

// visits is what the leader remembers of one BMC. Whoever sets busy owns the other fields.
type visits struct {
	busy     atomic.Bool
	last     time.Time
	failedAt time.Time // of the last power-off that did not work
}

// RunLeader fences silent hosts during one term, whose BeginTerm must be committed. A slow BMC delays
// the reading of no other.
func RunLeader(ctx context.Context, c Config, term cluster.TermID, leases *LeaseGate) {
	var wg sync.WaitGroup
	defer wg.Wait()
	l := &leader{Config: c, term: term, leases: leases, began: time.Now()}
	l.resumed.Store(&l.began)
	all := map[cluster.NodeID]*visits{}
	for backoff.Sleep(ctx, tick) {
		view, _ := c.Cluster.Latest()
		if suspended(view) {
			l.resumed.Store(new(time.Now()))
		}
		for b := range view.BMCs() {
			if all[b.Node] == nil {
				all[b.Node] = &visits{}
			}
			if v := all[b.Node]; !v.busy.Load() && l.due(view, b, v) {
				v.busy.Store(true)
				wg.Go(func() {
					l.visit(ctx, b.Node, v)
					v.last = time.Now()
					v.busy.Store(false)
				})
			}
		}
	}
}

func (l *leader) due(view *cluster.View, b *cluster.BMC, v *visits) bool {
	silence := l.leases.silence(b.Node, l.began)
	switch {
	case b.Fence.Open():
		return true
	case b.Node == l.Self:
		return false
	case missedRenewal(view, silence):
		return time.Since(v.last) >= readEvery(b.Reading, silence)
	}
	return b.Reading.Status == cluster.BMCOff && time.Since(v.last) >= 10*time.Second // The host is back.
}

func (l *leader) silence(b *cluster.BMC) time.Duration {
	return l.leases.silence(b.Node, *l.resumed.Load())
}

// visit reads a BMC, and fences its host if that is due.
func (l *leader) visit(ctx context.Context, node cluster.NodeID, v *visits) {
	view, _ := l.Cluster.Latest()
	b, ok := view.BMC(node)
	if !ok {
		return
	}
	if b.Fence.Open() { // An earlier attempt has left it, and its order may still arrive.
		if !b.Fence.PowerOff || backoff.Sleep(ctx, orderHold) {
			l.propose(ctx, b, &cluster.EndBMCFence{Node: node, ID: b.Fence.ID})
		}
		return
	}
	r, _ := l.Read(ctx, view, b)
	if r.Status == cluster.BMCOn && b.Reading.Problem != "" && time.Since(v.failedAt) < recheckEvery {
		return // A BMC that answers has not thereby learned to cut the power.
	}
	l.report(ctx, b, r)
	switch view, _ = l.Cluster.Latest(); {
	case r.Status == cluster.BMCOff && mayConfirm(view, b, l.silence(b)):
		r = l.fence(ctx, view, b, false)
	case r.Status == cluster.BMCOn && mayPowerOff(view, b, l.silence(b), time.Now()):
		if r = l.fence(ctx, view, b, true); r.Problem != "" && r.Status != cluster.BMCUnreachable {
			v.failedAt = time.Now()
		}
	}
	l.report(ctx, b, r)
}

// report stores a reading if it is news.
func (l *leader) report(ctx context.Context, b *cluster.BMC, r cluster.BMCReading) {
	view, _ := l.Cluster.Latest()
	if now, ok := view.BMC(b.Node); ok && r.Status != "" && r.Status != now.Reading.Status {
		l.propose(ctx, b, &cluster.ReportBMC{Node: b.Node, Revision: b.Revision, Reading: r})
	}
}

// fence makes one attempt. It returns the zero reading if the fence could not be opened.
func (l *leader) fence(ctx context.Context, view *cluster.View, b *cluster.BMC, powerOff bool) cluster.BMCReading {
	window, cancel := context.WithTimeout(ctx, orderWindow)
	defer cancel()
	f := cluster.BMCFence{ID: rand.Text(), PowerOff: powerOff}
	if !l.propose(ctx, b, &cluster.BeginBMCFence{Node: b.Node, Revision: b.Revision, Term: l.term, Fence: f}) {
		return cluster.BMCReading{}
	}
	ordered := false
	r := l.session(window, view, b, func(s bmc.Session, state *bmc.State) error {
		if !powerOff || state.Off {
			return nil
		}
		now, err := l.Cluster.Read(window)
		if ordered = err == nil && now.Term() == l.term && mayPowerOff(now, b, l.silence(b), time.Now()); !ordered {
			return nil
		}
		l.Log.Warn("powering off a silent host through its BMC", "node", b.Node)
		return s.SetPower(false)
	})
	if ordered && r.Problem == "" {
		r = l.awaitOff(ctx, view, b)
	}
	if off := r.Status == cluster.BMCOff; off || !ordered {
		view, _ = l.Cluster.Latest()
		l.propose(ctx, b, &cluster.EndBMCFence{Node: b.Node, ID: f.ID, Off: off && mayConfirm(view, b, l.silence(b))})
	}
	return r
}

func (l *leader) awaitOff(ctx context.Context, view *cluster.View, b *cluster.BMC) cluster.BMCReading {
	for began := time.Now(); time.Since(began) < sessionLimit && backoff.Sleep(ctx, time.Second); {
		if r, _ := l.Read(ctx, view, b); r.Status != cluster.BMCOn {
			return r
		}
	}
	return l.failure(errors.New("it accepted the power-off, but the host is still on"))
}
