package libvirt

import (
	"sync"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// crashes remembers which crashed domains were stopped since. libvirt itself calls a domain whose QEMU died
// "crashed" until its next start, whatever is done to it, so a caller who wants it to be plainly off would
// never see that. After a restart of the node the set is empty, and one more Stop fills it.
type crashes struct {
	mu      sync.Mutex
	stopped map[cluster.InstanceID]bool

	signalled sync.Map // of the IDs of guests whose QEMU got a signal to exit
	failed    sync.Map // of the IDs of guests that could not read or write a disk since they were started
	frozen    sync.Map // see GuestFrozen
}

func (c *crashes) set(id cluster.InstanceID, stopped bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !stopped {
		delete(c.stopped, id)
		c.signalled.Delete(id)
		return
	}
	if c.stopped == nil {
		c.stopped = map[cluster.InstanceID]bool{}
	}
	c.stopped[id] = true
}

// settle turns the crashed state of a domain that was stopped since into plain off.
func (c *crashes) settle(dom *virt.Domain) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if dom.Power == virt.PowerCrashed && c.stopped[dom.ID] {
		dom.Power = virt.PowerOff
	}
}

// observe notes who ended a guest. After SIGTERM, as from kill or earlyoom, QEMU exits in good order, and
// only this event tells that apart from a guest that powered itself off.
func (c *crashes) observe(e rpc.DomainEventLifecycleMsg) {
	switch id := instanceID(e.Dom.UUID); rpc.DomainEventType(e.Event) {
	case rpc.DomainEventShutdown:
		if rpc.DomainEventShutdownDetailType(e.Detail) == rpc.DomainEventShutdownHost {
			c.signalled.Store(id, true)
		}
	case rpc.DomainEventStarted, rpc.DomainEventUndefined:
		c.signalled.Delete(id)
	}
}

// terminated reports whether a domain is off because something other than libvirt signalled its QEMU.
func (c *crashes) terminated(r domainState) bool {
	_, signalled := c.signalled.Load(instanceID(r.dom.UUID))
	return signalled && r.state == rpc.DomainShutoff && rpc.DomainShutoffReason(r.reason) == rpc.DomainShutoffShutdown
}
