package sim

import (
	"context"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// writer is a guest on a machine. It writes to the volumes that its domain has for as long as its processors run, whatever the state says.
type writer struct {
	machine *machine
	id      cluster.InstanceID
}

// volumesOf lists the volumes that a domain has.
func volumesOf(h sim.Held) []string {
	if h.Domain.Disks == "" {
		return nil
	}
	return strings.Split(h.Domain.Disks, ",")
}

func (x writer) writes(volume string) bool {
	h, _ := x.machine.driver.Look(x.id)
	return runs(h) && slices.Contains(volumesOf(h), volume)
}

// watchWriters looks at a machine's guests whenever its hypervisor has changed anything, whoever made it. No virtual time passes before that, so two writers
// are seen however short their time is. An instance's own disks need no such look: they are on one machine, which has one domain of it.
func (m *machine) watchWriters(ctx context.Context) {
	for {
		select {
		case <-m.driver.changed:
		case <-ctx.Done():
			return
		}
		all := m.driver.LookAll()
		m.checkHardware(all)
		for _, h := range all {
			if !runs(h) {
				continue
			}
			for _, volume := range volumesOf(h) {
				m.w.written(volume, writer{m, h.Domain.ID})
			}
		}
	}
}

// written takes down who writes to a volume: the one before must have ceased to.
func (w *World) written(volume string, now writer) {
	r := w.records
	r.mu.Lock()
	defer r.mu.Unlock()
	was, ok := r.writers[volume]
	if was == now || !now.writes(volume) {
		return
	}
	r.writers[volume] = now
	w.trace("machine %d: %s writes to volume %s", now.machine.number, now.id, volume)
	if !ok {
		return
	}
	r.handovers++
	if was.writes(volume) {
		w.broken(CheckWriters, "volume %s is written by %s on machine %d and by %s on machine %d", volume, was.id, was.machine.number, now.id, now.machine.number)
	}
}
