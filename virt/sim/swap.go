package sim

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.WriteTracker = (*Driver)(nil)

// Refusers implements virt.WriteTracker.
func (d *Driver) Refusers(_ context.Context, _ cluster.InstanceID, disks []virt.DiskID) (map[virt.DiskID]func(context.Context) (net.Conn, error), error) {
	all := map[virt.DiskID]func(context.Context) (net.Conn, error){}
	for _, disk := range disks {
		all[disk] = d.Refuse
	}
	return all, nil
}

// TrackWrites implements virt.WriteTracker. A simulated mirror always sends the whole disk.
func (d *Driver) TrackWrites(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	return d.Mirror(ctx, id, sockets)
}
