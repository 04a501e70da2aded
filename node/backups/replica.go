package backups

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// openReplicaDisk opens this node's replica of one of a stopped server's own disks. Apply ends the
// attempt before anything can write to that replica again.
func (c *capture) openReplicaDisk(ctx context.Context, d cluster.PlannedDisk) error {
	if c.cfg.Replicas == nil {
		return fmt.Errorf("%w: the hypervisor cannot read a replica", virt.ErrUnsupported)
	}
	from := c.plan.Replica
	disk, err := c.cfg.Replicas.OpenCopy(ctx, from.Instance, virt.ReplicaDisk{ID: virt.DiskID(d.Name), Epoch: from.Epoch}, true)
	if err != nil {
		return err
	}
	c.onClose(func() { _ = disk.Close() })
	data, err := disk.Data(ctx, virt.Extent{Length: disk.Size()})
	if err != nil {
		return fmt.Errorf("map the replica of disk %s: %w", d.Name, err)
	}
	c.add(d.Name, virt.DiskReader{ReaderAt: disk, Size: disk.Size(), Data: data})
	return nil
}
