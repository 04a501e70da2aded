package sim

import (
	"context"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// freezingLease is the lease of a run with replicas. Frozen guests fail over after 5.65 s.
var freezingLease = cluster.Lease{Stop: 8 * time.Second, Kill: 2 * time.Second, Dead: 12 * time.Second, Freeze: 4 * time.Second}

// needQEMU are the calls that fail for a frozen guest.
var needQEMU = []sim.Op{
	sim.OpPause, sim.OpUnpause, sim.OpSave, sim.OpAttachNIC, sim.OpDetachNIC, sim.OpAttachDisk, sim.OpDetachDisk,
	sim.OpCapture, sim.OpMigrate,
}

// runs reports whether a guest's processors run. The domain of a frozen guest is listed as running, too.
func runs(h sim.Held) bool { return h.Domain.Power == virt.PowerRunning && !h.Frozen }

func (d *driver) frozen(id cluster.InstanceID) bool {
	h, _ := d.Look(id)
	return h.Frozen
}

// Mirrored implements virt.Mirrors.
func (d *driver) Mirrored(ctx context.Context, id cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	if !d.w.idle.Load() && d.frozen(id) {
		return nil, virt.ErrFrozen
	}
	return d.Driver.Mirrored(ctx, id)
}

// SignalGuests implements lease.Guests, and checks each guest that it resumes or kills.
func (d *driver) SignalGuests(ids []cluster.InstanceID, s syscall.Signal) ([]cluster.InstanceID, error) {
	for _, id := range ids {
		switch h, _ := d.Look(id); {
		case s == syscall.SIGSTOP && up(h) && !h.Frozen:
			d.w.trace("machine %d: %s is frozen", d.machine.number, id)
		case s == syscall.SIGCONT && h.Frozen:
			d.w.trace("machine %d: %s resumes", d.machine.number, id)
			d.w.resumed(d.machine, h)
		case s == syscall.SIGKILL && up(h):
			d.w.trace("machine %d: %s is killed", d.machine.number, id)
			d.w.forgotten(d.machine, h, time.Now())
		}
	}
	return d.Driver.SignalGuests(ids, s)
}

// resumed checks that no failover has taken a frozen guest's instance, whether or not its new guest runs.
func (w *World) resumed(m *machine, h sim.Held) {
	w.records.mu.Lock()
	defer w.records.mu.Unlock()
	w.records.resumes++
	s := h.Domain.Stamp
	took := func(c committedPeriod) bool { return c.failedOver && c.epoch > s.Epoch }
	if slices.ContainsFunc(w.records.committedPeriods[s.Instance], took) {
		w.broken(CheckResume, "machine %d resumes %s in epoch %d, which has failed over", m.number, s.Instance, s.Epoch)
	}
}

// watchdogFreezer is the real watchdog's Freezer, with a lock because starts also call the watchdog.
type watchdogFreezer struct {
	sync.Mutex
	lease.Freezer
}

// enforceDeadlines freezes and resumes guests as the watchdog does.
func (m *machine) enforceDeadlines(n lease.Notice) {
	m.mu.Lock()
	f := m.leaseState.freezer
	m.mu.Unlock()
	f.Lock()
	defer f.Unlock()
	if _, err := f.Enforce(n.Deadlines, m.uptime()); err != nil {
		panic("sim: records in memory cannot fail: " + err.Error())
	}
}

// firstExpiry returns when a notice first needs its watchdog.
func firstExpiry(n *lease.Notice) time.Duration {
	first := n.Until + n.Grace
	for _, d := range n.Deadlines {
		first = min(first, d.Until)
	}
	return first
}

// AskPromises implements lease.Peers.
func (x *wire) AskPromises(ctx context.Context, node cluster.NodeID, asked []cluster.Protection) ([]cluster.Protection, error) {
	d, err := x.reach(ctx, node, &peer.Move{})
	if err != nil {
		return nil, err
	}
	promise := d.lease.Promise
	if x.w.cfg.Bug == BugBrokenPromise {
		promise = d.promiseAndForget
	}
	given := promise(x.d.machine.id, asked)
	x.w.trace("machine %d promises %v", d.machine.number, given)
	if !(&access{w: x.w, d: x.d}).hop(ctx, d, "promise") {
		return nil, errLost
	}
	return given, nil
}
