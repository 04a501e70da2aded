package libvirt

import (
	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// GuestFrozen tells the driver that a guest's QEMU process is stopped. Calls that need QEMU then fail
// with virt.ErrFrozen, because each would occupy one of libvirtd's few workers. Powering the guest
// off uses kill, since libvirt waits 10 s for a stopped process to obey SIGTERM.
func (d *Driver) GuestFrozen(id cluster.InstanceID, kill func() error) {
	d.crash.frozen.Store(id, kill)
}

// GuestResumed undoes GuestFrozen, and has the guest's clock set.
func (d *Driver) GuestResumed(id cluster.InstanceID) {
	d.crash.frozen.Delete(id)
	d.clocks.behind(id)
}

func (d *Driver) checkNotFrozen(id cluster.InstanceID) error {
	if _, frozen := d.crash.frozen.Load(id); frozen {
		return virt.ErrFrozen
	}
	return nil
}

// killFrozen kills a domain's QEMU if it is frozen.
func (d *Driver) killFrozen(dom rpc.Domain) error {
	kill, frozen := d.crash.frozen.Load(instanceID(dom.UUID))
	if !frozen {
		return nil
	}
	return kill.(func() error)()
}
