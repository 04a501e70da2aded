package mirror

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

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
		w.goOn(3 * quietFor)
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
