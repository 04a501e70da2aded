package sim

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// OpGrow is Driver.Grow.
const OpGrow Op = "grow"

var _ virt.Grower = (*Driver)(nil)

// Grow implements virt.Grower. A simulated guest takes all that it is given.
func (d *Driver) Grow(ctx context.Context, id cluster.InstanceID, from, to cluster.GuestSize) (cluster.GuestSize, error) {
	err := d.change(ctx, OpGrow, id, func(r *record, now time.Time) (bool, error) {
		if !r.up() {
			return false, virt.ErrNotRunning
		}
		r.Machine.VCPUs, r.Machine.MemoryMiB = int(to.VCPUs), to.MemoryMiB
		r.say(now, "sim: the guest has %d CPUs and %d MiB", to.VCPUs, to.MemoryMiB)
		return true, nil
	})
	if err != nil {
		return from, err
	}
	return to, nil
}

// BringOnline implements virt.Grower. A simulated guest does that by itself.
func (*Driver) BringOnline(context.Context, cluster.InstanceID, cluster.GuestSize, cluster.GuestSize) string {
	return ""
}
