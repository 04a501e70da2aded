package node

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/node/reconcile"
)

// killingLease is the lease of a node whose guests are processes.
type killingLease struct{ *lease.Holder }

// Kill ends a guest without libvirt.
func (killingLease) Kill(id cluster.InstanceID) error { return lease.KillGuest(procDir, id) }

// guestLease returns the lease as the reconciler uses it.
func (n *node) guestLease(h *lease.Holder) reconcile.Lease {
	if n.cfg.Hypervisor.Simulated() {
		return h
	}
	return killingLease{h}
}
