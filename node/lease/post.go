package lease

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// take takes in a grant, which counts from when it was asked for, and as soon as the watchdog knows of it: that would end the guests of a lease in which this daemon alone believes.
func (h *Holder) take(asked time.Duration, g cluster.Grant) error {
	return h.tell(&g, asked+g.Stop, asked+cmp.Or(g.Freeze, g.Stop))
}

// post tells the watchdog how things are.
func (h *Holder) post() error { return h.tell(nil, 0, 0) }

// mayRenew says why no lease is to be asked for: it could not be posted. The leader would take this node for well, and start nowhere else the guests that it has ended.
func (h *Holder) mayRenew() error {
	h.posting.Lock()
	mute := h.postFailed
	h.posting.Unlock()
	if !mute {
		return nil
	}
	return h.post()
}

// tell is take and post. g is nil when there is no new grant. until and short are the ends of the two leases.
func (h *Holder) tell(g *cluster.Grant, until, short time.Duration) error {
	h.posting.Lock()
	defer h.posting.Unlock()
	return h.tellLocked(g, until, short)
}

// noticeLock puts notices in order, and counts them.
type noticeLock struct {
	sync.Mutex
	begun     atomic.Uint64
	succeeded uint64 // the number of the last one that was posted, with the watchdog running
}

func (h *Holder) tellLocked(g *cluster.Grant, until, short time.Duration) (err error) {
	number := h.posting.begun.Add(1)
	defer func() {
		if err == nil {
			h.posting.succeeded = number
		}
	}()
	view, _ := h.Cluster.Latest()
	ids := h.protected(view, g != nil)
	orders, barred := h.open(view)
	h.enforce() // If this daemon hung, it learns here what the watchdog froze.
	leased, deadlines := h.short.posted()
	if leased = max(leased, short); h.Guests != nil && (g != nil || h.caughtUp()) {
		deadlines = h.nextDeadlines(view, ids, leased)
	}
	h.mu.Lock()
	grant, until := h.grant, max(h.until, until)
	if g != nil {
		grant = *g
	}
	n := Notice{
		Until: until, Grace: grant.Kill / 2, Stop: grant.Stop, Kill: grant.Kill,
		Boot: h.Boot, Device: h.Device, Instances: ids, Orders: orders, Barred: barred, Deadlines: deadlines,
	}
	h.mu.Unlock()
	err = h.Board.Post(n)
	if h.postFailed != (err != nil) {
		h.postFailed = !h.postFailed
		h.logPostResult(err)
	}
	if err != nil {
		return err
	}
	h.mu.Lock()
	if g != nil && !h.held() {
		h.Log.Info("lease acquired", "for", g.Stop)
	}
	h.until, h.grant, h.fresh = until, grant, h.fresh || g != nil
	h.posted, h.shut, h.ordered = ids, barred, orders
	h.mu.Unlock()
	h.short.set(leased, deadlines)
	h.enforce()
	if len(orders) > 0 { // what is barred is among them
		h.wake()
	}
	if !n.watches() || h.Watch == nil {
		return nil
	}
	if err := h.Watch(); err != nil { // after the posting: a watchdog that saw an empty store may have ended
		return fmt.Errorf("start the watchdog: %w", err)
	}
	return nil
}

// logPostResult logs that writing the lease file has begun to fail, or works again.
func (h *Holder) logPostResult(err error) {
	if err != nil {
		h.Log.Warn("failed to write lease file, will retry; HA instances will be stopped if the lease expires first", "err", err, "left", h.Left())
	} else {
		h.Log.Info("lease file is writable again, resuming lease renewal")
	}
}
