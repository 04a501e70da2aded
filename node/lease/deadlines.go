package lease

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// frozenObserver is a Hypervisor that must know which guests are frozen.
type frozenObserver interface {
	GuestFrozen(id cluster.InstanceID, kill func() error)
	GuestResumed(id cluster.InstanceID)
}

// shortLease is a Holder's state of the guests that it freezes.
type shortLease struct {
	mu        sync.Mutex
	until     time.Duration // While it lasts, this node's view has every failover from this node.
	deadlines []Deadline    // as the watchdog knows them, by ID; never changed in place
	freezer   Freezer
	resumed   int // with longest, what the cluster has not been told yet
	longest   time.Duration
}

func (s *shortLease) posted() (until time.Duration, deadlines []Deadline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.until, s.deadlines
}

func (s *shortLease) set(until time.Duration, deadlines []Deadline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until, s.deadlines = until, deadlines
}

func findDeadline(all []Deadline, id cluster.InstanceID) (Deadline, bool) {
	i, ok := slices.BinarySearchFunc(all, id, func(d Deadline, id cluster.InstanceID) int { return cmp.Compare(d.ID, id) })
	if !ok {
		return Deadline{ID: id}, false
	}
	return all[i], true
}

// Frozen reports whether an instance's guest is frozen because its lease has expired.
func (h *Holder) Frozen(id cluster.InstanceID) bool {
	h.short.mu.Lock()
	defer h.short.mu.Unlock()
	_, frozen := h.short.freezer.frozen[id]
	return frozen
}

// heldShort reports whether this node holds the short lease now.
func (h *Holder) heldShort() bool {
	until, _ := h.short.posted()
	return h.Clock() < until
}

// nextDeadlines returns the deadlines for the next notice, in which the short lease lasts until
// leased. The view must not be older than the state of a grant. A deadline whose lease has expired
// is never just dropped: it is extended, or it stays until its guest is gone.
func (h *Holder) nextDeadlines(view *cluster.View, protected []cluster.InstanceID, leased time.Duration) []Deadline {
	_, old := h.short.posted()
	self, member := view.Node(h.Node)
	ids, now := slices.Clone(protected), h.Clock()
	for _, d := range old {
		ids = append(ids, d.ID)
	}
	slices.Sort(ids)
	taken := h.killTakenOver(view, old, now)
	var next []Deadline
	for _, id := range slices.Compact(ids) {
		d, had := findDeadline(old, id)
		dying, wasTaken := taken[id]
		if dying || had && (!member || view.WasRemoved(h.Node)) {
			d.PowerOff = true
			next = append(next, d)
			continue
		}
		in, ok := view.Instance(id)
		if !member || !ok || in.Node != h.Node {
			continue
		}
		if wasTaken {
			d, had = Deadline{ID: id}, false
		}
		h.mu.Lock()
		owed := in.Freezes() || had && (now >= d.Leased || h.isReporting(id, view))
		h.mu.Unlock()
		d.Epoch, d.PowerOff = in.Epoch, !view.Freezable(in)
		if !owed && (d.PowerOff || !slices.Contains(protected, id)) {
			continue
		}
		if self.Lost == nil && (!in.GivenUp() || in.Op.Move.SourceRuns) {
			d.Leased = max(d.Leased, leased)
		}
		if now < d.Until && !d.PowerOff { // A promise resumes no guest.
			d.Until = max(d.Until, h.promises.received(id, in.Epoch))
		}
		d.Until = max(d.Until, d.Leased)
		next = append(next, d)
	}
	return next
}

// killTakenOver kills the guests whose instances got another node or epoch while they had no lease.
// It returns those instances, each with whether its process may still exist.
func (h *Holder) killTakenOver(view *cluster.View, deadlines []Deadline, now time.Duration) map[cluster.InstanceID]bool {
	var ids []cluster.InstanceID
	for _, d := range deadlines {
		if in, ok := view.Instance(d.ID); now >= d.Leased && (!ok || in.Node != h.Node || in.Epoch != d.Epoch) {
			ids = append(ids, d.ID)
		}
	}
	found, err := signal(h.Guests, ids, unix.SIGKILL)
	if err != nil {
		h.Log.Warn("failed to kill frozen guests that were taken over, will retry", "err", err)
	} else if len(found) > 0 {
		h.Log.Warn("killed frozen guests, because their instances were taken over", "instances", found)
	}
	taken := map[cluster.InstanceID]bool{}
	for _, id := range ids {
		taken[id] = err != nil || slices.Contains(found, id)
	}
	return taken
}

// enforce freezes and resumes guests as the last notice says. It returns the time until it is needed again.
func (h *Holder) enforce() time.Duration {
	s := &h.short
	s.mu.Lock()
	now, wait := h.Clock(), fenceAtMost
	c, err := s.freezer.Enforce(s.deadlines, now)
	s.resumed, s.longest = s.resumed+c.Resumed, max(s.longest, c.Longest)
	for _, d := range s.deadlines {
		if left := d.Until - now; left > 0 {
			wait = min(wait, max(left, time.Millisecond))
		} else {
			wait = min(wait, fenceEvery)
		}
	}
	if observer, ok := h.Driver.(frozenObserver); ok {
		for _, id := range c.Frozen {
			observer.GuestFrozen(id, func() error {
				_, err := h.Guests.SignalGuests([]cluster.InstanceID{id}, unix.SIGKILL)
				return err
			})
		}
		for _, id := range c.Ended {
			observer.GuestResumed(id)
		}
	}
	s.mu.Unlock()
	if err != nil {
		h.Log.Warn("failed to freeze or resume HA guests, will retry", "err", err)
	}
	if len(c.Frozen) > 0 {
		h.Log.Warn("lease expired, froze HA guests until this node has a lease again", "instances", len(c.Frozen))
	}
	if c.Resumed > 0 {
		h.Log.Info("resumed frozen guests", "instances", c.Resumed, "frozen_for", c.Longest.Round(time.Millisecond))
	}
	return wait
}

// freeze enforces the deadlines until ctx ends.
func (h *Holder) freeze(ctx context.Context) {
	for backoff.Sleep(ctx, h.enforce()) {
	}
}

// keep cancels the failovers from this node that have no new node yet, and reports resumed guests.
func (h *Holder) keep(ctx context.Context) error {
	view, _ := h.Cluster.Latest()
	if h.Guests == nil || !h.heldShort() {
		return nil
	}
	h.short.mu.Lock()
	op := &cluster.KeepInstances{Node: h.Node, Resumed: h.short.resumed, Frozen: h.short.longest.Round(watchEvery)}
	deadlines := h.short.deadlines
	h.short.mu.Unlock()
	var spared []cluster.InstanceID
	waiting := false
	for in := range view.ProtectedOn(h.Node) {
		if !in.AwaitsFailover() {
			continue
		}
		waiting = true
		if d, ok := findDeadline(deadlines, in.ID); ok && !d.PowerOff {
			spared = append(spared, in.ID)
		}
	}
	if !waiting && op.Resumed == 0 {
		return nil
	}
	var err error
	if op.Alive, err = signal(h.Guests, spared, 0); err == nil {
		err = loop.Propose(ctx, h.Cluster, op)
	}
	if err != nil {
		return fmt.Errorf("report the guests that this node keeps: %w", err)
	}
	h.short.mu.Lock()
	h.short.resumed, h.short.longest = h.short.resumed-op.Resumed, 0
	h.short.mu.Unlock()
	return h.post()
}

// declineEarlyFailover gives the next daemon until lease-dead to come up. The guests are still frozen
// when the short lease expires, and that daemon confirms it again.
func (h *Holder) declineEarlyFailover(ctx context.Context) error {
	view, _ := h.Cluster.Latest()
	op := &cluster.ProtectInstances{Node: h.Node}
	for in := range view.ProtectedOn(h.Node) {
		if in.Freezes() {
			op.Guards = append(op.Guards, cluster.Protection{ID: in.ID, Epoch: in.Epoch})
		}
	}
	if len(op.Guards) == 0 {
		return nil
	}
	return loop.Propose(ctx, h.Cluster, op)
}
