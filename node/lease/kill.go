package lease

import (
	"errors"

	"github.com/kilonova/kilonova/cluster"
)

// KillGuest sends SIGKILL to the QEMU of an instance, if it has one. proc is where procfs is mounted.
// The guest then no longer runs, although the process stays until its pending I/O has ended.
func KillGuest(proc string, id cluster.InstanceID) error {
	running, err := processes(proc, []cluster.InstanceID{id})
	for _, p := range running {
		err = errors.Join(err, p.kill())
	}
	return err
}
