package operate

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// halve brings a live migration from n1 to n2 to where the guest goes on at n2, and writes there, while half of its memory is yet to come.
func (w *world) halve() {
	w.t.Helper()
	w.hosts[n1].sim.SetFault(sim.OpMigrate, sim.Fault{Slow: 10 * time.Minute, Restless: true, At: 50})
	w.begin(cluster.OpLive, n2)
	w.settle(10 * time.Minute)
	w.must(&cluster.SignalMove{ID: one, Operation: op1, Signal: cluster.SignalForce})
	w.settle(time.Minute)
	if here, there := w.power(n1), w.power(n2); here != virt.PowerPaused || there != virt.PowerRunning {
		w.t.Fatalf("the guest is %v at its source, and %v at its destination", here, there)
	}
	if err := w.hosts[n2].sim.GuestWrite(one, "written on n2"); err != nil {
		w.t.Fatal(err)
	}
}

// A guest whose migration is forced runs at its destination while the rest of its memory follows. Nobody takes it for settled meanwhile, and it is too late to abort.
func TestPostCopy_TheGuestGoesOnThere(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.halve()
		w.must(&cluster.SignalMove{ID: one, Operation: op1, Signal: cluster.SignalAbort})
		w.settle(time.Minute)
		if got := w.instance(); got.Node != n1 || got.Op == nil {
			t.Errorf("on %s, %+v", got.Node, got.Op)
		}
		w.settle(10 * time.Minute)
		w.alive(n2, virt.PowerRunning)
	})
}

// Somebody dies while a guest runs at its destination and needs its source. It is started anew, once, with all that it ever wrote; only when its destination is given up
// for good does it go back to the disks that it left.
func TestPostCopy_WhoeverDiesOneGuestIsLeft(t *testing.T) {
	const both = "written on n1\nwritten on n2\n"
	for name, c := range map[string]struct {
		harm  func(w *world)
		on    cluster.NodeID
		wrote string
	}{
		"the source's daemon":      {func(w *world) { w.hosts[n1].stop(); w.hosts[n1].start() }, n2, both},
		"the destination's daemon": {func(w *world) { w.hosts[n2].stop(); w.hosts[n2].start() }, n2, both},
		"the source": {func(w *world) {
			w.hosts[n1].die()
			w.settle(time.Hour)
			w.hosts[n1].rise()
		}, n2, both},
		"the destination": {func(w *world) {
			w.hosts[n2].die()
			w.settle(time.Hour)
			w.hosts[n2].rise()
		}, n2, both},
		"both": {func(w *world) {
			w.hosts[n1].die()
			w.hosts[n2].die()
			w.hosts[n1].rise()
			w.settle(time.Hour)
			w.hosts[n2].rise()
		}, n2, both},
		"the source, which is given up": {func(w *world) {
			w.hosts[n1].die()
			w.must(&cluster.BeginMove{ID: one, Operation: "o2", What: cluster.OpEvacuate})
			w.settle(time.Hour)
			w.expect("evacuated", n2, cluster.VMActive, virt.PowerRunning)
			w.hosts[n1].rise()
		}, n2, both},
		"the destination, which is given up": {func(w *world) {
			w.hosts[n2].die()
			w.must(&cluster.SetNodeService{ID: n2, Service: cluster.ServiceState{ForcedDown: true}})
			w.settle(time.Hour)
			w.must(&cluster.StopAwaiting{Node: n2, Asked: true}) // as the leader does, who hears nothing of it
			w.settle(time.Minute)
			w.expect("given up", n1, cluster.VMActive, virt.PowerRunning)
			w.hosts[n2].rise()
		}, n1, "written on n1\n"},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, func(t *testing.T, w *world) {
				w.halve()
				c.harm(w)
				w.settle(10 * time.Minute)
				w.expect(name+" died", c.on, cluster.VMActive, virt.PowerRunning)
				held, _ := w.hosts[c.on].sim.Look(one)
				if held.Boot != 2 || held.Wrote != c.wrote || held.Domain.Torn {
					t.Errorf("it is in boot %d, with %q on its disk: %+v", held.Boot, held.Wrote, held.Domain)
				}
				for id, h := range w.hosts {
					if held, there := h.sim.Look(one); id != c.on && there && (held.Defined || held.Disks) {
						t.Errorf("left on %s: %+v", id, held)
					}
				}
			})
		})
	}
}

// The guest runs at its destination, where the last answer was lost and nothing can be found out any more, and an operator takes that node for dead. It lives: the
// guest starts anew at its source when the destination has cleared it, and not before.
func TestPostCopy_ADestinationThatOnlySeemsDeadClearsFirst(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.hosts[n2].sim.SetFault(sim.OpLand, sim.Fault{Lose: 1})
		w.halve()
		for _, op := range []sim.Op{sim.OpDomains, sim.OpRemove} {
			w.hosts[n2].sim.SetFault(op, sim.Fault{FailRate: 1})
		}
		w.settle(time.Minute)
		w.must(&cluster.SetNodeService{ID: n2, Service: cluster.ServiceState{ForcedDown: true}})
		w.settle(time.Hour)
		if here, there := w.power(n1), w.power(n2); here == virt.PowerRunning || there != virt.PowerRunning {
			t.Errorf("the guest is %v at its source, and %v at its destination", here, there)
		}
		for _, op := range []sim.Op{sim.OpDomains, sim.OpRemove} {
			w.hosts[n2].sim.SetFault(op, sim.Fault{})
		}
		w.settle(10 * time.Minute)
		w.expect("cleared", n1, cluster.VMActive, virt.PowerRunning)
		if there := w.power(n2); there != virt.PowerUnknown {
			t.Errorf("it is %v at its destination, too", there)
		}
	})
}

// Its newest disks may be at either end, so nothing is kept for later of a guest whose migration was forced.
func TestPostCopy_IsNotDeletedSoftly(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.halve()
		softly := &cluster.DeleteInstance{ID: one, Reclaim: cluster.At(time.Now().Add(24 * time.Hour))}
		err := loop.Propose(t.Context(), w, softly)
		if cluster.CodeOf(err) != cluster.Conflict {
			t.Errorf("it is deleted softly: %v", err)
		}
		w.settle(20 * time.Minute)
		w.alive(n2, virt.PowerRunning)
	})
}

// waiting is a hypervisor that does not notice that no more memory comes.
type waiting struct{ Hypervisor }

func (waiting) Domains(context.Context) ([]virt.Domain, error) {
	return []virt.Domain{{ID: one, Stamp: virt.Stamp{Instance: one, Epoch: 2}, Power: virt.PowerRunning, Moving: true}}, nil
}

// A guest runs at its destination, and nobody can tell yet whether all of its memory will be there. It must not be taken for one that never arrived.
func TestPostCopy_WhatIsNotSettledIsNotSaid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDestination(DestinationConfig{Node: n2, Driver: waiting{}, Log: slog.New(slog.DiscardHandler)})
		defer d.Close()
		a, err := d.Settled(t.Context(), &cluster.Instance{ID: one, Op: &cluster.Operation{Move: &cluster.Move{Epoch: 2}}})
		if cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("it says %+v (%v)", a, err)
		}
	})
}

// The destination fails to resume a guest that has left its source in post-copy. The disks were
// copied before that, so the guest reboots there with everything that it wrote.
func TestPostCopy_AGuestThatNeverResumesKeepsItsDisks(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.hosts[n1].sim.SetFault(sim.OpMigrate, sim.Fault{Restless: true, At: 50})
		w.hosts[n2].sim.SetFault(sim.OpLand, sim.Fault{FailRate: 1})
		w.begin(cluster.OpLive, n2)
		w.settle(30 * time.Second)
		w.must(&cluster.SignalMove{ID: one, Operation: op1, Signal: cluster.SignalForce})
		w.settle(10 * time.Minute)
		w.expect("rebooted", n2, cluster.VMActive, virt.PowerRunning)
		if got := w.disk(n2); got != "written on n1\n" {
			t.Errorf("the disk holds %q", got)
		}
	})
}
