package sim

import (
	"syscall"

	"github.com/kilonova/kilonova/cluster"
)

// SignalGuests does to guests what SIGSTOP, SIGCONT and SIGKILL do to QEMU, and returns the instances
// that have a guest. As with libvirt, a frozen guest's domain is still listed as running. Faults of
// the hypervisor do not affect it.
func (d *Driver) SignalGuests(ids []cluster.InstanceID, s syscall.Signal) (found []cluster.InstanceID, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range ids {
		r, ok := d.records[id]
		if !ok || !r.up() {
			continue
		}
		found = append(found, id)
		switch {
		case s == syscall.SIGKILL:
			r.crash(killed, d.cfg.Now())
		case s == syscall.SIGSTOP && !r.Frozen, s == syscall.SIGCONT && r.Frozen:
			r.Frozen = !r.Frozen
		default:
			continue
		}
		if err := d.put(id, r); err != nil {
			return found, err
		}
	}
	return found, nil
}
