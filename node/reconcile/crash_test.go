package reconcile

import (
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

func (w *world) createHA() {
	w.create(one, here)
	w.settle(5 * time.Second)
	w.must(&cluster.UpdateInstance{ID: one, Metadata: &map[string]string{cluster.KeyHA: "true"}})
	w.settle(5 * time.Second)
}

func (w *world) crashGuest() {
	w.t.Helper()
	if err := w.sim.CrashGuest(one); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) runsAfter(d time.Duration, want bool) {
	w.t.Helper()
	if w.settle(d); (w.power(one) == virt.PowerRunning) != want {
		w.t.Fatalf("the guest is %v, and its status is %+v", w.power(one), w.instance(one).Status)
	}
}

// The first crash is restarted at once and the second after 5 s. Ten quiet minutes begin a new count,
// and a stop ends the wait for a restart.
func TestLoop_RestartsACrashedHAGuestWithBackOff(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.createHA()
		w.crashGuest()
		w.runsAfter(2*time.Second, true)
		w.crashGuest()
		w.runsAfter(4*time.Second, false)
		w.runsAfter(3*time.Second, true)
		w.settle(10 * time.Minute)
		w.crashGuest()
		w.runsAfter(2*time.Second, true)
		w.crashGuest()
		w.runsAfter(time.Second, false)
		w.must(&cluster.SetPower{ID: one, Wanted: cluster.WantOff})
		w.runsAfter(time.Minute, false)
		if s := w.instance(one).Status; s.VM != cluster.VMStopped || s.Task != cluster.TaskNone {
			t.Errorf("its status is %+v", s)
		}
	})
}

// The host cannot start the crashed guest, as when it is out of memory. The server must not go to
// error, from which it would neither recover nor fail over.
func TestLoop_RetriesARefusedRestart(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.createHA()
		w.sim.SetFault(sim.OpStart, sim.Fault{FailRate: 1})
		w.crashGuest()
		w.runsAfter(5*time.Minute, false)
		if s := w.instance(one).Status; s.VM != cluster.VMActive || !strings.Contains(s.Note, "restart failed") {
			t.Errorf("its status is %+v", s)
		}
		w.sim.SetFault(sim.OpStart, sim.Fault{})
		w.runsAfter(time.Minute, true)
	})
}

// lateLease is a lease that a new daemon gets only after a while.
type lateLease struct {
	fencing
	from time.Time
}

func (l lateLease) Fenced(*cluster.Instance) bool { return time.Now().Before(l.from) }

func (l lateLease) MayStart() error {
	if l.Fenced(nil) {
		return cluster.Errorf(cluster.Unavailable, "this node holds no lease")
	}
	return nil
}

// QEMU dies while the daemon is down. The next daemon restarts it, and counts a crash unless the
// watchdog killed it.
func TestLoop_RestartsAGuestThatDiedWithoutTheDaemon(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		in(t, func(t *testing.T, w *world) {
			w.createHA()
			w.stop()
			w.crashGuest()
			if w.lease = (lateLease{from: time.Now().Add(3 * time.Second)}); fenced {
				w.lease = fencing{}
			}
			w.start("boot-1", "boot-1")
			w.runsAfter(5*time.Second, true)
			if c := w.instance(one).Crashes; (c == nil) != fenced {
				t.Errorf("fenced: %t, crashes: %+v", fenced, c)
			}
		})
	}
}
