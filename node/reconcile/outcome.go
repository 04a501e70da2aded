package reconcile

import (
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// outcome is what a worker did, for the loop to remember.
type outcome struct {
	id            cluster.InstanceID
	in            *cluster.Instance
	domain        *virt.Domain // as it is now; nil: there is none
	known         bool         // domain is known; else the loop keeps what it had
	started       bool
	goes          bool // it stood still, and was let go on
	half          bool // its start with its copy broke off: it may stand still
	forgot        bool // it was started from nothing, and was to go on from its memory
	asked         bool // the guest was asked to shut down
	unheard       bool // it could not be asked
	stopFailed    bool // its stop was declined, so it stays off if it obeys after all
	volumesSynced bool // its volumes were seen to, which says nothing of the instance
	gone          *virt.Stamp
	warning       string // of a live resize
	failed        virt.ActionKind
	err           error
}

// finish takes in what a worker did.
func (l *Loop) finish(o outcome) {
	m := l.remember(o.id)
	m.busy, m.fetching = false, nil
	l.touch(o.id)
	if o.volumesSynced {
		m.volumesSynced = time.Now()
	} else if o.err == nil {
		m.attempts, m.refusals = 0, 0
	}
	l.dirty[o.id] = struct{}{}
	if o.known {
		l.observe(o)
		if l.Changed != nil {
			l.Changed()
		}
	}
	m.press(&o, time.Now())
	if o.warning != "" {
		m.resized = resizeWarning{o.in.Generation, o.warning}
	}
	if o.started || o.goes {
		if m.half {
			m.half, m.asked, m.doubted = false, time.Time{}, time.Now().Add(lateAtMost) // who was asked to go off has gone
		}
		delete(l.resume, o.id)
		l.settled()
		l.runsAgain(o.id)
	}
	if o.started {
		m.boot, m.asked, m.pressAt = o.in.Boot, time.Time{}, time.Time{}
		if o.forgot {
			m.forgot = o.in.Generation
		}
		awaitsDevices := o.in.Mode.Cards || o.in.Mode.GrowsFrom != nil || o.in.Mode.FormerMedia != nil
		if r := running(o.in); !awaitsDevices || o.domain.Stamp.Generation == r.Generation { // else it has not all its cards yet, and is told of when it has
			l.outbox.put(m.excused(r))
		}
	}
	if o.gone != nil {
		l.runsAgain(o.id) // elsewhere
		l.buried[o.id] = o.gone.Epoch
		l.outbox.put(cluster.InstanceReport{ID: o.id, Epoch: o.gone.Epoch, Gone: true})
	}
	if o.err != nil && !errors.Is(o.err, errNotOurs) {
		l.failed(o, m)
	}
}

// fenced tells whether a guest that is off is so because this node lost its lease or has shut it down.
func (l *Loop) fenced(in *cluster.Instance) bool {
	wanted, _ := in.Desired() // what an operation stops is off in its name
	return wanted == cluster.WantOn && (l.Lease != nil && l.Lease.Fenced(in) || l.Power != nil && l.Power.Pending(in.ID) && !on(l.observed[in.ID]))
}

func (l *Loop) stopPending(view *cluster.View, id cluster.InstanceID) bool {
	in, ok := view.Instance(id)
	return ok && l.StopPending != nil && l.StopPending(in)
}

func (l *Loop) runsAgain(id cluster.InstanceID) {
	if l.Lease != nil {
		l.Lease.Started(id)
	}
}

func (l *Loop) observe(o outcome) {
	if o.domain == nil {
		delete(l.observed, o.id)
		return
	}
	d := *o.domain
	old := l.observed[o.id]
	d.Name = old.Name
	if d.Disks == "" && d.NICs == "" {
		d.Disks, d.NICs = old.Disks, old.NICs
	}
	l.observed[o.id] = d
	if d.Power != virt.PowerRunning {
		m := l.remember(o.id)
		m.asked, m.pressAt = time.Time{}, time.Time{}
	}
}

// failed decides whether to try again. What the hypervisor or the cluster could not answer says nothing about
// the instance, and is tried for ever; what it refused is tried a few times and then told to the user.
func (l *Loop) failed(o outcome, m *memory) {
	pool, blocked := l.poolBlockingMove(o)
	unsure := errors.Is(o.err, virt.ErrUnavailable) || cluster.CodeOf(o.err) == cluster.Unavailable && !blocked
	m.attempts++
	m.unready = errors.As(o.err, new(unready))
	wait := backoff.Policy{Min: retryAfter, Max: retryAtMost}.After(m.attempts)
	if unsure {
		wait = min(wait, unsureAtMost)
	} else {
		m.refusals++
	}
	m.retryAt = time.Now().Add(wait)
	deleted := o.in == nil || o.in.Wanted == cluster.WantDeleted
	message := "instance action failed, will retry"
	if !deleted && !unsure && m.refusals >= maxAttempts {
		message = "instance action failed repeatedly, reporting the error to the cluster"
	}
	l.Log.Warn(message, "action", o.failed, "instance", o.id, "attempt", m.attempts, "again_in", wait, "err", o.err)
	if errors.Is(o.err, virt.ErrUnavailable) {
		l.hint(virt.Event{ID: o.id}) // it may have been done all the same
	}
	m.half = m.half || o.half
	mayBePaused := o.failed == virt.ActionStart && errors.Is(o.err, virt.ErrUnavailable) // A start can have several steps.
	if o.half || mayBePaused || errors.Is(o.err, virt.ErrNotRunning) || errors.Is(o.err, virt.ErrNotFound) {
		m.since = l.begun + 1 // what is known of it is an old picture: by that, one that stands still would be started, which changes nothing
	}
	if deleted {
		return
	}
	if unsure {
		if m.attempts == maxAttempts && !on(l.observed[o.id]) { // a report with a note says that there is no guest
			l.outbox.put(cluster.InstanceReport{ID: o.id, Generation: o.in.Generation, Epoch: o.in.Epoch, Step: "waiting: " + o.err.Error()})
		}
		return
	}
	if m.refusals < maxAttempts {
		return
	}
	if o.in.RestartsAfterCrash() { // In error it would no longer fail over, and its host may be about to die.
		l.outbox.put(cluster.InstanceReport{ID: o.id, Generation: o.in.Generation, Epoch: o.in.Epoch,
			Step: "The guest crashed. Its restart failed and is retried: " + o.err.Error()})
		return
	}
	m.attempts, m.refusals = 0, 0
	why := fmt.Sprintf("Build of instance %s aborted: the hypervisor could not %s it.", o.id, o.failed)
	if lost := new(virt.HardwareError); errors.As(o.err, &lost) {
		why = "The server cannot start, because " + lost.Reason + ". Stop and start it to claim other hardware."
	} else if blocked {
		why = "The move cannot finish, because the host cannot use the pool " + pool.Name() + "."
	}
	l.outbox.put(cluster.InstanceReport{
		ID: o.id, Generation: o.in.Generation, Epoch: o.in.Epoch, Power: cluster.PowerNoState, Error: why, Detail: o.err.Error(),
	})
}

// poolBlockingMove returns the failed pool for which the last step of a resize or a cold migration is waiting. That
// step must fail instead, because the server can neither fail over nor be recovered until the move has ended.
func (l *Loop) poolBlockingMove(o outcome) (cluster.VolumeBackend, bool) {
	if o.in == nil || cluster.CodeOf(o.err) != cluster.Unavailable || on(l.observed[o.id]) {
		return cluster.VolumeBackend{}, false
	}
	view, _ := l.Cluster.Latest()
	task := o.in.Status.Task
	pool, failed := view.FailedPool(o.in)
	return pool, failed && view.AllKnow(cluster.CommandSet20) && (task == cluster.TaskResizeFinish || task == cluster.TaskResizeRevert)
}
