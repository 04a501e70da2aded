package cluster

import (
	"fmt"
	"time"
)

// Crashes in a row are those that each follow the one before within crashWindow. The first is
// restarted at once, the second after crashDelay, and each further one after twice as long.
const (
	crashWindow      = 10 * time.Minute
	crashDelay       = 5 * time.Second
	maxCrashRestarts = 5
)

// Crashes counts the crashes in a row of an HA instance's guest.
// Instance.Clone shares it: replace it, never write into it.
type Crashes struct {
	Count int    `json:"count"`
	Last  Time   `json:"last"`
	Boot  uint64 `json:"boot"` // the Instance.Boot of the restart after the last crash
}

// Delay returns how long the instance's node waits before it restarts the guest.
func (c *Crashes) Delay() time.Duration {
	if c.Count < 2 {
		return 0
	}
	return crashDelay << (c.Count - 2)
}

// RestartsAfterCrash reports whether the instance's task is the restart of a crashed guest.
func (i *Instance) RestartsAfterCrash() bool {
	return i.Crashes != nil && i.Crashes.Boot == i.Boot && i.Status.Task == TaskRebootHard
}

// HandlesCrash reports whether a report of PowerCrashed would now count as a crash of an HA
// instance. Otherwise it means the same as PowerShutdown.
func (v *View) HandlesCrash(in *Instance) bool { return tablesOf(v).handlesCrash(in) }

func (t *tables) handlesCrash(in *Instance) bool {
	wanted, hold := in.Desired()
	return wanted == WantOn && !hold && in.Op == nil && in.Status.VM == VMActive && in.Status.Task == TaskNone &&
		in.HA() && t.allKnow(commandSet16)
}

// crashed begins a hard reboot of a crashed guest, so that the start passes the usual checks of its
// disks and its replica. After too many crashes it puts the instance in error instead.
func (s instanceState) crashed(in *Instance) {
	now := s.t.meta.Time
	c := &Crashes{Count: 1, Last: now}
	if was := in.Crashes; was != nil && now.Std().Sub(was.Last.Std()) < crashWindow {
		c.Count += was.Count
	}
	in.Crashes, in.Status.Power = c, PowerCrashed
	if c.Count > maxCrashRestarts {
		why := fmt.Sprintf("The guest crashed %d times in a row and is no longer restarted. "+
			"Check its console log, and start it with a hard reboot.", c.Count)
		in.Status.VM, in.Status.Note = VMError, ""
		in.Status.Fault = &Fault{Code: faultCode, Message: why, Created: now}
		s.saveInstance(in)
		return
	}
	s.powerOnAgain(in)
	c.Boot, in.Status.Task = in.Boot, TaskRebootHard
	when := "at once"
	if c.Delay() > 0 {
		when = "after " + c.Delay().String()
	}
	in.Status.Note = fmt.Sprintf("The guest crashed. Restart %d of %d follows %s.", c.Count, maxCrashRestarts, when)
	s.began(in, &hardRebootTransition, By{})
	s.event().announceInstance(in, "server.crashed", true, in.Status.Note)
	s.saveInstance(in)
}
