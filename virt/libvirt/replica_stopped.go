package libvirt

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/internal/resync"
)

var _ virt.StoppedSender = (*Driver)(nil)

// OpenStopped implements virt.StoppedSender. An encrypted volume is sent as it is stored, with its header.
func (d *Driver) OpenStopped(ctx context.Context, id cluster.InstanceID, which virt.DiskID) (s virt.StoppedDisk, err error) {
	path, err := d.DiskFile(ctx, id, which)
	if err != nil {
		return nil, err
	}
	local, err := d.openLocal(ctx, which, path, unlocked(which, path, "writeback")) // That changes the file's mark.
	if err != nil {
		return nil, fmt.Errorf("open disk %s of %s: %w", which, id, err)
	}
	own := []virt.Extent{{Length: local.Size()}}
	if formatOf(which) == string(disk.QCOW2) {
		own, err = d.mapRanges(ctx, path, true)
	}
	if err == nil {
		s, err = resync.Stopped(ctx, local, own)
	}
	if after, markErr := markOf(path); err == nil && (markErr != nil || after != local.before) {
		err = errors.Join(markErr, errors.New("it was changed while it was being mapped"))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open disk %s of %s: %w", which, id, err), local.Close())
	}
	return s, nil
}
