package sim

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// formerCommands is the command set of 0.3.0, which freezes no guest.
const formerCommands = 15

// guestOverheadMiB is the memory that each guest reserves besides its flavor's in a run with replicas.
const guestOverheadMiB = 64

// commands returns the command set of the machine's program.
func (m *machine) commands() uint32 {
	if m.former.Load() {
		return formerCommands
	}
	return cluster.CommandVersion
}

// firstSettings returns the settings with which the cluster is created.
func (w *World) firstSettings() cluster.Settings {
	if w.cfg.Replicas && !w.cfg.Upgrade {
		return cluster.Settings{Lease: freezingLease, GuestOverheadMiB: guestOverheadMiB}
	}
	return cluster.Settings{Lease: quickLease}
}

// upgrade restarts the daemon of the former release as today's. It reports whether there was one.
func (w *World) upgrade(ctx context.Context) bool {
	for _, m := range w.machines {
		if m.former.Load() {
			w.trace("machine %d is upgraded", m.number)
			m.stop()
			m.former.Store(false)
			m.start(ctx)
			return true
		}
	}
	return false
}

// chooseShortLease has an operator turn the new settings on, as soon as all nodes know them.
func (w *World) chooseShortLease(ctx context.Context) {
	for pause(ctx, time.Second) {
		view, d := w.ledger.latest(), w.machines[0].running()
		if d == nil || !view.AllKnow(cluster.FreezeCommands) {
			continue
		}
		s := view.Settings()
		s.Lease, s.GuestOverheadMiB = freezingLease, guestOverheadMiB
		a := access{w: w, d: d}
		if _, err := a.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: &cluster.PutSettings{Settings: s}}); err == nil {
			return
		}
	}
}

// scheduleUpgrade upgrades the node of the former release among the faults of a round.
func (n *nemesis) scheduleUpgrade(ctx context.Context, within time.Duration) {
	n.scheduleRepair(0, within, func() {
		if n.w.upgrade(ctx) {
			n.side.Go(func() { n.w.chooseShortLease(ctx) })
		}
	})
}
