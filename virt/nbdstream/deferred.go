package nbdstream

import (
	"context"
	"net"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

const (
	// deferredCookie is set, with ownCookie, in the cookies of requests that the replica may answer before
	// it has synced them.
	deferredCookie = 1 << 62

	// The replica is synced when no write has come for idleQuiet. For a guest that has flushed within
	// flushingFor, flushingQuiet is enough, because its next flush is probably on its way.
	idleQuiet     = 100 * time.Millisecond
	flushingQuiet = time.Millisecond
	flushingFor   = 100 * time.Millisecond
)

// IsDeferred reports whether the request with this cookie may be answered before it is synced.
func IsDeferred(cookie uint64) bool {
	return cookie&(ownCookie|deferredCookie) == ownCookie|deferredCookie
}

// deferral is the part of an Ahead that syncs the replica when the guest flushes. Only early copies are
// deferred, so a guest whose flushes the Ahead does not see has every write synced. Writes are known by
// their numbers, which are the low bits of their cookies.
type deferral struct {
	on     bool
	last   uint64 // the newest deferred write
	synced uint64 // those up to this one are durable
	wanted uint64 // a flush waits for those up to this one

	cookie uint64 // of the sync in flight, or 0
	covers uint64 // what synced becomes with its reply

	// A guest's flush reaches the local disk first. So that both disks sync at once, the replica begins as
	// soon as the guest has written as much as between its two flushes before last: a journal alternates.
	since   int // writes since the last flush
	between [2]int
	flushed time.Time

	quiet bool // the timer has run out since the last write
	timer *time.Timer
	wake  chan struct{} // nil until there is a goroutine that sends the syncs
}

// Defer says whether the replica may answer further early copies before it has synced them. The caller must then
// call Flush for each flush of the guest.
func (a *Ahead) Defer(on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	d := &a.deferral
	if d.on = on; on && d.wake == nil && !a.closed {
		d.wake = make(chan struct{}, 1)
		d.timer = time.AfterFunc(idleQuiet, func() {
			a.mu.Lock()
			defer a.mu.Unlock()
			d.quiet = true
			a.wakeSyncer()
		})
		a.syncer.Go(a.sendSyncs)
	}
}

// Unsynced reports whether the replica has not confirmed the sync of some early copy.
func (a *Ahead) Unsynced() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.deferral.synced < a.deferral.last
}

// Flush returns nil when all early copies so far are durable on the replica. That includes those in flight,
// because a hypervisor may skip the next flush if it has written nothing more to its own disk.
func (a *Ahead) Flush(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	d := &a.deferral
	if d.since > 0 {
		d.between, d.since, d.flushed = [2]int{d.between[1], d.since}, 0, time.Now()
	}
	needed := d.last
	if d.synced >= needed {
		return nil
	}
	defer context.AfterFunc(ctx, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.answered.Broadcast()
	})()
	d.wanted = needed
	for a.wakeSyncer(); d.synced < needed; a.answered.Wait() {
		if a.closed {
			return net.ErrClosed
		} else if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// nextCookie returns the cookie of a new early copy. The lock is held.
func (a *Ahead) nextCookie() uint64 {
	a.cookies++
	d := &a.deferral
	if !d.on {
		return ownCookie | a.cookies
	}
	d.last, d.quiet = a.cookies, false
	d.since++
	return ownCookie | deferredCookie | a.cookies
}

// stored returns the number up to which the replica has answered all deferred writes. The lock is held.
func (a *Ahead) stored() uint64 {
	for _, w := range a.held { // Early copies are in the order of their numbers.
		if w.isEarly() && IsDeferred(w.cookie) && w.reply == nil {
			return w.cookie&^(ownCookie|deferredCookie) - 1
		}
	}
	return a.deferral.last
}

// syncDue reports whether a sync is to be sent now. The lock is held.
func (a *Ahead) syncDue() bool {
	d := &a.deferral
	if d.cookie != 0 || d.synced >= d.last {
		return false
	}
	stored := a.stored()
	return d.wanted > d.synced && stored >= d.wanted || stored == d.last && (d.quiet || d.since == d.between[0])
}

// wakeSyncer has a sync sent if one is due, or if the connection is closed lets its goroutine end. The lock is held.
func (a *Ahead) wakeSyncer() {
	if a.closed || a.syncDue() {
		select {
		case a.deferral.wake <- struct{}{}:
		default:
		}
	}
}

// deferredAnswered follows the reply to a deferred write. The lock is held.
func (a *Ahead) deferredAnswered() {
	d := &a.deferral
	if time.Since(d.flushed) < flushingFor && d.since < 2*max(d.between[0], d.between[1]) {
		d.timer.Reset(flushingQuiet)
	} else {
		d.timer.Reset(idleQuiet)
	}
	a.wakeSyncer()
}

// syncAnswered takes the reply to a sync. The lock is held.
func (a *Ahead) syncAnswered(m message) error {
	if m.isError() || !m.endsReply() {
		return errReply
	}
	d := &a.deferral
	d.cookie, d.synced = 0, d.covers
	a.answered.Broadcast()
	a.wakeSyncer()
	return nil
}

// sendSyncs has a goroutine of its own, because the one that reads replies must never wait for the replica.
func (a *Ahead) sendSyncs() {
	d := &a.deferral
	defer d.timer.Stop()
	for range d.wake {
		var request message
		a.mu.Lock()
		closed := a.closed
		if !closed && a.syncDue() {
			a.cookies++
			d.cookie, d.covers = ownCookie|deferredCookie|a.cookies, a.stored()
			request = appendRequest(nil, a.magic, wire.CmdFlush, d.cookie, virt.Extent{})
		}
		a.mu.Unlock()
		if closed {
			return
		} else if a.send(request) != nil {
			a.fail()
		}
	}
}
