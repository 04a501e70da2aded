package libvirt

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.DiskDiscarder = (*Driver)(nil)

// DiscardDisks implements virt.DiskDiscarder.
func (d *Driver) DiscardDisks(ctx context.Context, id cluster.InstanceID, epoch uint64) error {
	if err := d.discardDisks(ctx, id, epoch); err != nil {
		return fmt.Errorf("discard the disks of %s for epoch %d: %w", id, epoch, err)
	}
	return nil
}

func (d *Driver) discardDisks(ctx context.Context, id cluster.InstanceID, epoch uint64) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if there, err := exists(at.disks(epoch)); err != nil || !there {
		return err
	}
	used, _, err := d.usedFiles(ctx, id)
	if err != nil {
		return err
	}
	for path := range used {
		if filepath.Dir(path) == at.disks(epoch) {
			return fmt.Errorf("its domain uses %s", path)
		}
	}
	return d.store.remove(at.disks(epoch))
}
