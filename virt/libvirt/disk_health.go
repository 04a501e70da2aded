package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

var _ virt.DiskKeeper = (*Driver)(nil)

// OwnDiskFile implements virt.DiskKeeper.
func (d *Driver) OwnDiskFile(id cluster.InstanceID, epoch uint64, which virt.DiskID) (path, format string, err error) {
	at, err := d.store.at(id)
	if err != nil {
		return "", "", err
	}
	if !madePattern.MatchString(string(which)) {
		return "", "", fmt.Errorf("%q is not one of an instance's own disks", which)
	}
	return at.disk(epoch, which), formatOf(which), nil
}

// OwnDisks lists the own disks that this host has of an instance, by epoch.
func (d *Driver) OwnDisks(id cluster.InstanceID) (map[uint64][]virt.DiskID, error) {
	at, err := d.store.at(id)
	if err != nil {
		return nil, err
	}
	epochs, err := at.epochs()
	all := map[uint64][]virt.DiskID{}
	for _, epoch := range epochs {
		entries, readErr := os.ReadDir(at.disks(epoch))
		if !errors.Is(readErr, fs.ErrNotExist) {
			err = errors.Join(err, readErr)
		}
		for _, e := range entries {
			if name, ours := strings.CutPrefix(e.Name(), diskPrefix); ours && madePattern.MatchString(name) {
				all[epoch] = append(all[epoch], virt.DiskID(name))
			}
		}
	}
	return all, err
}

// SaveDisk implements virt.DiskKeeper.
func (d *Driver) SaveDisk(id cluster.InstanceID, epoch uint64, which virt.DiskID, path string) error {
	from, _, err := d.OwnDiskFile(id, epoch, which)
	if err != nil {
		return err
	}
	return disk.LinkOrCopy(from, path)
}

// RestoreDisk implements virt.DiskKeeper.
func (d *Driver) RestoreDisk(id cluster.InstanceID, epoch uint64, which virt.DiskID, path string) error {
	to, _, err := d.OwnDiskFile(id, epoch, which)
	if err != nil {
		return err
	}
	at, _ := d.store.at(id)
	if err := errors.Join(at.make(epoch), durable.SyncDir(at.dir), durable.SyncDir(d.store.root)); err != nil {
		return err
	}
	return disk.LinkOrCopy(path, to)
}

// FailedDisks implements virt.DiskKeeper.
func (d *Driver) FailedDisks(ctx context.Context, id cluster.InstanceID, thorough bool) ([]virt.DiskID, error) {
	due, passed := d.jobs.checkDue(id)
	if _, heard := d.crash.failed.Load(id); !heard && !(thorough && due) || d.cfg.mock() {
		return nil, nil
	}
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return nil, err
	}
	failed, err := d.failedDisks(ctx, dom)
	if err == nil && len(failed) == 0 {
		passed()
	}
	return failed, err
}

// failedDisks reads QEMU's counts of the errors that it has passed on to the guest. After ENOSPC, QEMU
// pauses the guest instead, and it counts a guest's malformed requests separately.
func (d *Driver) failedDisks(ctx context.Context, dom rpc.Domain) (failed []virt.DiskID, err error) {
	var disks []struct {
		Device string `json:"qdev"`
		Stats  struct {
			Reads   int64 `json:"failed_rd_operations"`
			Writes  int64 `json:"failed_wr_operations"`
			Flushes int64 `json:"failed_flush_operations"`
		} `json:"stats"`
	}
	moved, err := d.movedDisks(ctx, dom)
	if err != nil {
		return nil, err
	}
	err = d.qmp(ctx, dom, "query-blockstats", nil, &disks)
	for _, one := range disks {
		if one.Stats.Reads+one.Stats.Writes+one.Stats.Flushes > 0 {
			alias, _, _ := strings.Cut(strings.TrimPrefix(one.Device, peripherals+"/"), "/")
			failed = append(failed, moved.diskOf(alias))
		}
	}
	return failed, err
}
