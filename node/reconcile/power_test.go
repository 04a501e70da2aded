package reconcile

import (
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// A guest ignores the power button, and its stop is to fail. At its own time limit the action ends,
// and its power is never cut.
func TestLoop_AStopFailsInsteadOfCuttingThePower(t *testing.T) {
	for _, name := range []string{"stop", "soft reboot", "cold migration", "shelve"} {
		in(t, func(t *testing.T, w *world) {
			d := &booting{Driver: w.sim, misses: 100}
			w.runWith(d)
			w.create(one, here)
			w.settle(5 * time.Second)
			w.must(&cluster.UpdateInstance{ID: one, Metadata: &map[string]string{cluster.KeyShutdownTimeout: "95", cluster.KeyOnShutdownTimeout: "fail"}})
			orderlyShutdowns[name](w)
			if w.settle(94 * time.Second); w.instance(one).Status.Task == cluster.TaskNone {
				t.Errorf("%s: it has ended before the limit", name)
			}
			for _, wait := range []time.Duration{3 * time.Second, 5 * time.Minute} {
				w.settle(wait)
				s := w.instance(one).Status
				if _, cut := d.seen(); cut || w.power(one) != virt.PowerRunning || s.VM != cluster.VMActive || s.Task != cluster.TaskNone {
					t.Errorf("%s: the status is %+v; the power was cut: %t", name, s, cut)
				}
			}
		})
	}
}
