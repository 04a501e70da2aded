package reconcile

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// leasePoll is how often a crashed guest looks for the node's lease.
const leasePoll = 250 * time.Millisecond

// crashWait is the back-off before one restart. It runs on this node's clock, not on the state's.
type crashWait struct {
	boot  uint64
	until time.Time
}

// holdsCrashed reports the crash of an HA guest, and returns whether its domain must be left alone for
// now. The domain is the only record of the crash until the state has it: once it is destroyed or
// redefined, it looks like one whose guest powered it off. resumes means that the guest is started
// for another reason, such as the end of a lease, which is no crash.
func (l *Loop) holdsCrashed(view *cluster.View, in *cluster.Instance, resumes bool, now time.Time) bool {
	m, d := l.remember(in.ID), l.observed[in.ID]
	if in.RestartsAfterCrash() && !on(d) {
		if m.crash.boot != in.Boot {
			m.crash = crashWait{in.Boot, now.Add(in.Crashes.Delay())}
		}
		if !now.Before(m.crash.until) {
			return false
		}
		l.alarms[in.ID] = m.crash.until
		return true
	}
	if d.Power != virt.PowerCrashed || d.Stamp.Epoch != in.Epoch || !view.HandlesCrash(in) {
		return false
	}
	if l.Lease != nil && l.Lease.MayStart() != nil { // Until then, every protected guest counts as fenced.
		l.alarms[in.ID] = now.Add(leasePoll)
		return true
	}
	if !resumes {
		d.Stamp.Generation = in.Generation
		l.tell(in, d, m)
	}
	return !resumes
}

// untilAlarm returns the time until the next alarm, including those that the present pass has set.
func (l *Loop) untilAlarm(now time.Time) time.Duration {
	next := relistEvery
	for _, at := range l.alarms {
		if at.After(now) {
			next = min(next, at.Sub(now))
		}
	}
	return next
}
