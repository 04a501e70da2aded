package sim

import (
	"context"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.DiskDiscarder = (*Driver)(nil)

// DiscardDisks implements virt.DiskDiscarder.
func (d *Driver) DiscardDisks(ctx context.Context, id cluster.InstanceID, epoch uint64) error {
	return d.do(ctx, OpRemoveDisks, func() error {
		r := d.records[id]
		left := slices.DeleteFunc(slices.Clone(r.Storage.Files), func(f file) bool { return f.Epoch == epoch })
		switch {
		case len(left) == len(r.Storage.Files):
			return nil
		case r.Defined && r.Storage.Epoch == epoch:
			return fmt.Errorf("discard the disks of %s for epoch %d: its domain uses them", id, epoch)
		case len(left) == 0 && !r.Defined:
			return d.drop(id)
		}
		r.Storage.Files = left
		return d.put(id, r)
	})
}
