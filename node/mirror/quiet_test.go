package mirror

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// betweenLooks keeps the ends of a count away from the looks. Goroutines that wake at the same moment run in any order.
const betweenLooks = lookEvery / 2

// The hypervisor of a guest that does not write is seldom asked. After one write, it is asked at each look again.
func TestSender_SeldomAsksAboutAnIdleGuest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		defer w.daemon()()
		questionsIn := func(d time.Duration) int64 {
			before := w.guest.questions.Load()
			w.goOn(d)
			return w.guest.questions.Load() - before
		}
		w.goOn(betweenLooks + 3*quietFor)
		w.is("at first", cluster.ReplicaCurrent)
		if n := questionsIn(time.Minute); n < 5 || n > 6 {
			t.Errorf("the hypervisor was asked %d times in an idle minute", n)
		}
		w.guest.write()
		if n := questionsIn(4 * lookEvery); n < 3 {
			t.Errorf("the hypervisor was asked %d times in four looks after a write", n)
		}
	})
}

// JobEvents implements virt.JobWatcher.
func (g *guest) JobEvents(cluster.InstanceID) uint64 { return g.events.Load() }

// A hypervisor that sends events is asked once a minute, and at once after an event or when events may be lost.
func TestSender_AsksAfterAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		defer w.daemon()()
		w.guest.events.Store(1)
		w.goOn(betweenLooks)
		for _, next := range []uint64{2, 0} {
			w.goOn(3 * quietFor)
			before := w.guest.questions.Load()
			if w.goOn(3 * watchedFor); w.guest.questions.Load()-before > 3 {
				t.Errorf("the hypervisor was asked %d times in three idle minutes", w.guest.questions.Load()-before)
			}
			before = w.guest.questions.Load()
			w.guest.events.Store(next)
			if w.goOn(3 * lookEvery); w.guest.questions.Load()-before < 2 {
				t.Errorf("the hypervisor was not asked at each look after its number became %d", next)
			}
		}
	})
}
