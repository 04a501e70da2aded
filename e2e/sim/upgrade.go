package sim

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// guestOverheadMiB is the memory that each guest reserves besides its flavor's in a run with replicas.
const guestOverheadMiB = 64

// commands returns the command set of the machine's program.
func (m *machine) commands() uint32 {
	if m.former.Load() {
		return cluster.MinCommandVersion
	}
	return cluster.CommandVersion
}

// firstSettings returns the settings with which the cluster is created.
func (w *World) firstSettings() cluster.Settings {
	if w.cfg.Replicas {
		return cluster.Settings{Lease: freezingLease, GuestOverheadMiB: guestOverheadMiB}
	}
	return cluster.Settings{Lease: quickLease}
}

// upgrade restarts the daemon of the former release as today's.
func (w *World) upgrade(ctx context.Context) {
	for _, m := range w.machines {
		if m.former.Load() {
			w.trace("machine %d is upgraded", m.number)
			m.stop()
			m.former.Store(false)
			m.start(ctx)
		}
	}
}

// scheduleUpgrade upgrades the node of the former release among the faults of a round.
func (n *nemesis) scheduleUpgrade(ctx context.Context, within time.Duration) {
	n.scheduleRepair(0, within, func() { n.w.upgrade(ctx) })
}
