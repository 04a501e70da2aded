package virt

import "github.com/kilonova/kilonova/cluster"

// JobWatcher is an optional interface of Mirrors whose hypervisor reports changes by events.
type JobWatcher interface {
	// JobEvents returns a number that changes soon after a mirror of the guest has ended, paused or resumed,
	// whoever has caused that. It returns 0 while events may be lost. It does not wait.
	JobEvents(id cluster.InstanceID) uint64
}
