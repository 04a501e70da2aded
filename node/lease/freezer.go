package lease

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// Guests reaches the processes of guests, also while their hypervisor hangs.
type Guests interface {
	// SignalGuests sends SIGSTOP, SIGCONT, SIGKILL or the null signal to the guests of instances. It
	// returns the instances that have one.
	SignalGuests(ids []cluster.InstanceID, s unix.Signal) ([]cluster.InstanceID, error)
}

// Deadline is the time at which a guest is frozen. Its times are by the host's Clock.
type Deadline struct {
	ID     cluster.InstanceID `json:"id"`
	Epoch  uint64             `json:"epoch"`
	Leased time.Duration      `json:"leased"` // the end of the last short lease under which it was this node's
	Until  time.Duration      `json:"until"`  // Leased, or the later end of a promise from its replica's node

	// PowerOff means that the guest is no longer freezable, so it also ends with the long lease.
	PowerOff bool `json:"power_off,omitempty"`
}

// PoweredOff returns the instances whose guests are powered off when the long lease expires.
func (n *Notice) PoweredOff() []cluster.InstanceID {
	spared := make(map[cluster.InstanceID]bool, len(n.Deadlines))
	for _, d := range n.Deadlines {
		spared[d.ID] = !d.PowerOff
	}
	return slices.DeleteFunc(slices.Clone(n.Instances), func(id cluster.InstanceID) bool { return spared[id] })
}

// Freezer enforces deadlines. The daemon and the watchdog each have one, so either is enough. Each
// resumes what it froze, so a signal that crosses a renewal leaves no guest frozen. A Freezer is not
// safe for concurrent use.
type Freezer struct {
	Guests Guests
	Store  Notices

	frozen map[cluster.InstanceID]time.Duration // the deadline that each has passed
}

// Changes is what one call of Enforce changed.
type Changes struct {
	Frozen  []cluster.InstanceID
	Ended   []cluster.InstanceID // no longer frozen: resumed, or gone
	Resumed int
	Longest time.Duration // for which a resumed guest was frozen
}

// Enforce freezes the guests whose deadlines have passed, and resumes the others that it has frozen.
// It kills a guest that it cannot freeze.
func (f *Freezer) Enforce(deadlines []Deadline, now time.Duration) (c Changes, err error) {
	var due, free []cluster.InstanceID
	since := map[cluster.InstanceID]time.Duration{}
	for _, d := range deadlines {
		if now >= d.Until {
			due, since[d.ID] = append(due, d.ID), d.Until
		}
	}
	stopped, err := f.freeze(due)
	next := map[cluster.InstanceID]time.Duration{}
	for _, id := range stopped {
		if _, was := f.frozen[id]; !was {
			c.Frozen = append(c.Frozen, id)
		}
		next[id] = since[id]
	}
	for id := range f.frozen {
		if _, expired := since[id]; !expired {
			free = append(free, id)
		}
	}
	slices.Sort(free)
	resumed, resumeErr := signal(f.Guests, free, unix.SIGCONT)
	for _, id := range resumed {
		c.Resumed, c.Longest = c.Resumed+1, max(c.Longest, now-f.frozen[id])
	}
	err = errors.Join(err, resumeErr)
	for id, at := range f.frozen {
		if _, still := next[id]; still || err != nil {
			next[id] = at
		} else {
			c.Ended = append(c.Ended, id)
		}
	}
	f.frozen = next
	return c, err
}

func (f *Freezer) freeze(ids []cluster.InstanceID) ([]cluster.InstanceID, error) {
	found, err := signal(f.Guests, ids, unix.SIGSTOP)
	if err == nil {
		return found, nil
	}
	for _, id := range found {
		one := []cluster.InstanceID{id}
		if _, again := f.Guests.SignalGuests(one, unix.SIGSTOP); again != nil {
			recordErr := f.Store.Fence(one)
			_, killErr := f.Guests.SignalGuests(one, unix.SIGKILL)
			err = errors.Join(err, recordErr, killErr)
		}
	}
	return found, err
}

// signal spares the search for processes if there is no instance to look for.
func signal(g Guests, ids []cluster.InstanceID, s unix.Signal) ([]cluster.InstanceID, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	return g.SignalGuests(ids, s)
}
