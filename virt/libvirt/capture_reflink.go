package libvirt

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// captureReflinks is Capture for copies that are reflinks. QEMU takes no part, so a mirror goes on.
// One reflink shows one moment by itself. For several, the guest is paused.
func (d *Driver) captureReflinks(ctx context.Context, id cluster.InstanceID, f deviceChange, all []copying, quiesce bool) (err error) {
	for _, c := range all {
		if !c.Reflink || c.disk.Driver.Type != string(disk.Raw) || c.disk.Source.File == "" {
			return fmt.Errorf("disk %s cannot be copied with a reflink: %w", c.Disk, virt.ErrUnsupported)
		}
	}
	if f.on && quiesce {
		thaw, quietErr := d.quiet(ctx, id, f, all)
		if quietErr != nil {
			return quietErr
		}
		defer func() { err = errors.Join(err, thaw()) }()
	}
	reflinkAll := func() error {
		for _, c := range all {
			if err := disk.Reflink(c.disk.Source.File, c.Path); err != nil {
				return err
			}
		}
		return nil
	}
	if len(all) == 1 {
		return reflinkAll()
	}
	return d.whilePaused(ctx, id, f.dom, reflinkAll)
}
