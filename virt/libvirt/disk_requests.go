package libvirt

import (
	"context"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.DiskTimer = (*Driver)(nil)

// DiskRequests implements virt.DiskTimer.
func (d *Driver) DiskRequests(ctx context.Context) (map[cluster.InstanceID]virt.Requests, error) {
	if d.usageCalls.Load() > 0 { // The samples of usage come first.
		return nil, fmt.Errorf("%w: statistics are being read", virt.ErrUnavailable)
	}
	records, err := d.monitorRecords(ctx, rpc.DomainStatsBlock)
	all := map[cluster.InstanceID]virt.Requests{}
	for _, r := range records {
		var sum virt.Requests
		for _, disk := range usageOf(r, domainView{}, nil).Disks {
			for _, kind := range []virt.Requests{disk.Reads, disk.Writes, disk.Flushes} {
				sum.Count, sum.Time = sum.Count+kind.Count, sum.Time+kind.Time
			}
		}
		all[instanceID(r.Dom.UUID)] = sum
	}
	return all, err
}
