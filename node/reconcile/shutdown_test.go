package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// runWith restarts the daemon with another driver in front of the simulated host.
func (w *world) runWith(driver virt.Driver) {
	w.stop()
	w.loop = New(Config{Node: here, Cluster: w.cloud, Driver: driver, Images: w.images, Log: slog.New(slog.DiscardHandler), Starts: 2})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { w.loop.Run(ctx) })
	w.stop = func() { cancel(); wg.Wait() }
}

// booting is a hypervisor whose guest misses the first presses of its power button.
type booting struct {
	*sim.Driver
	misses  int
	failure error // of the missed presses after the first

	mu      sync.Mutex
	presses []time.Time
	cut     bool // the power was cut while the guest ran
}

func (d *booting) Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error {
	if how == virt.Destroy {
		d.cutPower(id)
		return d.Driver.Stop(ctx, id, how)
	}
	d.mu.Lock()
	d.presses = append(d.presses, time.Now())
	n := len(d.presses)
	d.mu.Unlock()
	switch {
	case n > d.misses:
		return d.Driver.Stop(ctx, id, how)
	case n > 1:
		return d.failure
	}
	return nil
}

func (d *booting) Remove(ctx context.Context, id cluster.InstanceID) error {
	d.cutPower(id)
	return d.Driver.Remove(ctx, id)
}

func (d *booting) cutPower(id cluster.InstanceID) {
	held, _ := d.Look(id)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cut = d.cut || held.Domain.Power == virt.PowerRunning
}

// seen returns the presses so far, and whether the power was cut.
func (d *booting) seen() (presses int, cut bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.presses), d.cut
}

// orderlyShutdowns are the operations that ask a guest to shut down.
var orderlyShutdowns = map[string]func(w *world){
	"stop":        func(w *world) { w.must(&cluster.SetPower{ID: one, Wanted: cluster.WantOff}) },
	"soft reboot": func(w *world) { w.must(&cluster.SetPower{ID: one, Wanted: cluster.WantOn, Reboot: "SOFT"}) },
	"rescue":      func(w *world) { w.must(&cluster.RescueInstance{ID: one}) },
	"rebuild":     func(w *world) { w.must(&cluster.RebuildInstance{ID: one, Image: w.instance(one).Spec.Image}) },
	"cold migration": func(w *world) {
		w.must(&cluster.BeginMove{ID: one, Operation: "o1", What: cluster.OpMigrate})
		w.must(&cluster.PlaceMove{ID: one, Operation: "o1", Node: there})
	},
	"shelve": func(w *world) {
		w.must(&cluster.BeginCapture{ID: one, Operation: "o1", What: cluster.OpShelve, Image: cluster.Image{
			ID: "44444444-4444-4444-8444-444444444444", Owner: "p1", Name: "shelved", Status: cluster.ImageQueued, Visibility: cluster.Private}})
	},
}

// A guest that is still booting misses the power button twice. It is pressed every 10 s, so the guest
// shuts down by itself and its power is not cut.
func TestLoop_PressesThePowerButtonAgain(t *testing.T) {
	for name, begin := range orderlyShutdowns {
		in(t, func(t *testing.T, w *world) {
			d := &booting{Driver: w.sim, misses: 2}
			w.runWith(d)
			w.create(one, here)
			w.settle(5 * time.Second)
			begin(w)
			w.settle(3 * shutdownGrace)
			if len(d.presses) != 3 || d.presses[2].Sub(d.presses[0]).Round(time.Second) != 2*pressEvery || d.cut {
				t.Errorf("%s: the button was pressed at %v; the power was cut: %t", name, d.presses, d.cut)
			}
		})
	}
}

// A guest never reacts, and the repeated presses even fail. Its power is cut when its time is over,
// and the instance does not go to error.
func TestLoop_RepeatedPressesDoNotExtendTheShutdown(t *testing.T) {
	for name, begin := range orderlyShutdowns {
		in(t, func(t *testing.T, w *world) {
			d := &booting{Driver: w.sim, misses: 100, failure: errors.New("cannot acquire state change lock")}
			w.runWith(d)
			w.create(one, here)
			w.settle(5 * time.Second)
			begin(w)
			w.settle(shutdownGrace - time.Second)
			if presses, cut := d.seen(); cut || presses != 6 {
				t.Errorf("%s: before its time, %d presses; the power was cut: %t", name, presses, cut)
			}
			w.settle(2 * time.Second)
			if status := w.instance(one).Status; !d.cut || status.VM == cluster.VMError {
				t.Errorf("%s: after its time it is %+v; the power was cut: %t", name, status, d.cut)
			}
		})
	}
}

// full is a hypervisor without space for saved memory.
type full struct{ *sim.Driver }

func (full) Save(context.Context, cluster.InstanceID) error {
	return fmt.Errorf("%w: it needs 320 MiB", virt.ErrNoSpace)
}

// The host has no space for a guest's memory. The suspend fails with the reason, and the server stays active.
func TestLoop_SuspendWithoutSpaceLeavesTheServerActive(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.runWith(full{w.sim})
		w.create(one, here)
		w.settle(5 * time.Second)
		w.must(&cluster.SetPower{ID: one, Request: "req-2", Wanted: cluster.WantSaved, Action: "suspend"})
		w.settle(time.Minute)
		w.expects("after the suspend", cluster.VMActive, virt.PowerRunning)
		view, _ := w.Latest()
		actions := slices.Collect(view.Actions(one))
		if last := actions[len(actions)-1]; last.Kind != "suspend" || last.Message == "" || !strings.Contains(last.Events[0].Details, "320 MiB") {
			t.Errorf("the last action is %+v", last)
		}
	})
}

// A guest ignores its stop. A forced stop then cuts its power at once, although its settings say that
// a stop is to fail instead.
func TestLoop_ForcedStopDoesNotWaitForTheGuest(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		d := &booting{Driver: w.sim, misses: 100}
		w.runWith(d)
		w.create(one, here)
		w.settle(5 * time.Second)
		w.must(&cluster.UpdateInstance{ID: one, Metadata: &map[string]string{cluster.KeyOnShutdownTimeout: "fail"}})
		w.must(&cluster.SetPower{ID: one, Wanted: cluster.WantOff})
		w.settle(2 * time.Second)
		w.must(&cluster.SetPower{ID: one, Wanted: cluster.WantOff, Force: true})
		w.settle(2 * time.Second)
		w.expects("after the forced stop", cluster.VMStopped, virt.PowerOff)
	})
}
