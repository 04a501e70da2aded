package guest

import (
	"fmt"
	"slices"
)

// Span bounds the number of the last record in a state of a disk, such as a snapshot.
type Span struct{ Floor, Ceiling int }

// Rollback is a request to give a disk an older state. It lets one boot find that state, and later
// boots must find what that one wrote.
type Rollback struct {
	logs *WriteLogs
	log  *WriteLog
	to   Span
	from int // the number of boots that were heard before the request

	done  bool
	until int // the number of boots that were heard before Done
	count int // what the last of those had written by then
}

// RollBack notes that a disk may be rolled back. Call it before the request is sent.
func (t *WriteLogs) RollBack(of string, to Span) *Rollback {
	t.mu.Lock()
	defer t.mu.Unlock()
	log := t.log(of)
	r := &Rollback{logs: t, log: log, to: to, from: len(log.order)}
	log.rollbacks = append(log.rollbacks, r)
	return r
}

// Cancel notes that the request was refused.
func (r *Rollback) Cancel() {
	r.logs.mu.Lock()
	defer r.logs.mu.Unlock()
	r.log.rollbacks = slices.DeleteFunc(r.log.rollbacks, func(o *Rollback) bool { return o == r })
}

// Done notes that the rollback has succeeded, so the guest must continue from the older state. The
// consoles must have been heard since it ended.
func (r *Rollback) Done() {
	r.logs.mu.Lock()
	defer r.logs.mu.Unlock()
	if r.done, r.until = true, len(r.log.order); r.until > 0 {
		r.count = r.log.order[r.until-1].count
	}
}

// mayPrecede reports whether the boot with an index can be the first one after the rollback.
func (r *Rollback) mayPrecede(boot int) bool {
	if r.done && boot == r.until {
		return boot == 0 || r.log.order[boot-1].count == r.count
	}
	return boot >= r.from && (!r.done || boot < r.until)
}

// admits reports whether a boot can have started from a state.
func (s Span) admits(b *heard) bool {
	if b.Number == 0 { // Its beginning was not heard.
		return b.count > s.Floor
	}
	return s.Floor <= b.Found && b.Found <= s.Ceiling
}

// Span bounds the last record that is known to be on a disk now. The bounds differ while no boot has
// shown the result of a rollback.
func (t *WriteLogs) Span(of string) Span {
	t.mu.Lock()
	defer t.mu.Unlock()
	log := t.all[of]
	if log == nil {
		return Span{}
	}
	h := log.replay()
	s := Span{h.present().last, h.present().last}
	for _, r := range h.unused {
		if r.mayPrecede(len(log.order)) {
			s = Span{min(s.Floor, r.to.Floor), max(s.Ceiling, r.to.Ceiling)}
		}
	}
	return s
}

// timeline is the boots between two rollbacks.
type timeline struct {
	boots []*heard
	floor int // what each of them must find
	last  int // the highest record
}

// diskHistory is a write log, divided at its rollbacks.
type diskHistory struct {
	timelines []*timeline
	unused    []*Rollback // those that have excused no boot
	unseen    []*Rollback // those whose result no boot has found
}

func (h *diskHistory) present() *timeline { return h.timelines[len(h.timelines)-1] }

// replay begins a new timeline at each boot that went back to the state of an unused rollback.
func (t *WriteLog) replay() *diskHistory {
	h := &diskHistory{timelines: []*timeline{{}}, unused: slices.Clone(t.rollbacks), unseen: slices.Clone(t.rollbacks)}
	for i, b := range t.order {
		for at, r := range slices.Backward(h.unused) {
			if !r.mayPrecede(i) || !r.to.admits(b) {
				continue
			}
			// Of several rollbacks without a boot between them, only one can be seen.
			h.unseen = slices.DeleteFunc(h.unseen, func(o *Rollback) bool { return o.mayPrecede(i) })
			if b.Found < h.present().last {
				h.timelines = append(h.timelines, &timeline{floor: r.to.Floor, last: r.to.Floor})
				h.unused = slices.Delete(h.unused, at, at+1)
			}
			break
		}
		now := h.present()
		now.boots, now.last = append(now.boots, b), max(now.last, b.count)
	}
	return h
}

// ineffective lists the successful rollbacks after which the guest continued from another state.
func (h *diskHistory) ineffective() (all []string) {
	for _, r := range h.unseen {
		if !r.mayPrecede(len(r.log.order)) {
			all = append(all, fmt.Sprintf("a rollback to between records %d and %d succeeded, but the guest did not continue from there",
				r.to.Floor, r.to.Ceiling))
		}
	}
	return all
}
