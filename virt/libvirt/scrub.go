package libvirt

import (
	"context"
	"errors"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.CopyReader = (*Driver)(nil)

// diskCopy implements virt.DiskCopy.
type diskCopy struct {
	localDisk
	stop func() bool
}

// OpenCopy implements virt.CopyReader.
func (d *Driver) OpenCopy(ctx context.Context, id cluster.InstanceID, which virt.ReplicaDisk, replica bool) (virt.DiskCopy, error) {
	var path string
	var err error
	if replica {
		path, err = d.replicaPath(ctx, id, which)
	} else {
		path, err = d.DiskFile(ctx, id, which.ID)
	}
	if err != nil {
		return nil, err
	}
	c, err := d.openCopy(ctx, which.ID, path)
	if err != nil {
		return nil, fmt.Errorf("open disk %s of %s: %w", which.ID, id, err)
	}
	return c, nil
}

func (d *Driver) openCopy(ctx context.Context, which virt.DiskID, path string) (*diskCopy, error) {
	// qemu-nbd runs as the file's owner, because giving the file to QEMU's user would change its mark.
	var file unix.Stat_t
	if err := unix.Stat(path, &file); err != nil {
		return nil, err
	}
	local, err := jail{uid: int(file.Uid), gid: int(file.Gid)}.openLocal(ctx, path, unlocked(which, path, d.store.cacheOf(path)))
	if err != nil {
		return nil, err
	}
	return &diskCopy{local, context.AfterFunc(ctx, func() { local.Client.Close() })}, nil
}

func (c *diskCopy) Data(ctx context.Context, within virt.Extent) ([]virt.Extent, error) {
	return c.DataWithin(ctx, within)
}

// Close does not wait for qemu-nbd, which may be stuck in a read while the guest is paused.
func (c *diskCopy) Close() error {
	c.stop()
	go c.server.Close()
	return c.Client.Close()
}

// WhileInSync implements virt.CopyReader. QEMU completes all requests when it pauses a guest, and then
// flushes the disks with their qcow2 metadata.
func (d *Driver) WhileInSync(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID, do func() error) error {
	return d.withMirrors(ctx, id, func(dom rpc.Domain) error {
		// A guest that migrates could not be resumed. It has no mirrors then, or its migration holds their lock.
		if jobs, err := d.mirrorJobs(ctx, dom); err != nil || len(jobs) == 0 {
			return errors.Join(err, fmt.Errorf("%w: the guest's disks are not mirrored", virt.ErrUnavailable))
		}
		return d.whilePaused(ctx, id, dom, func() error {
			if err := d.checkInSync(ctx, dom, disks); err != nil {
				return err
			}
			return do()
		})
	})
}

// checkInSync returns an error unless each disk of a paused guest has a mirror with nothing left to copy.
// A write that has failed, or that waits for free space, may be on one side only.
func (d *Driver) checkInSync(ctx context.Context, dom rpc.Domain, disks []virt.DiskID) error {
	var devices []struct {
		Status string `json:"io-status"`
	}
	jobs, jobsErr := d.mirrorJobs(ctx, dom)
	failed, failedErr := d.failedDisks(ctx, dom)
	if err := errors.Join(jobsErr, failedErr, d.qmp(ctx, dom, "query-block", nil, &devices)); err != nil {
		return err
	}
	for _, disk := range disks {
		if j := jobs[disk]; j.Status != jobReady || j.Done != j.Total {
			return fmt.Errorf("%w: the mirror of disk %s is not in sync", virt.ErrUnavailable, disk)
		}
	}
	for _, device := range devices {
		if len(failed) > 0 || device.Status != "" && device.Status != "ok" {
			return fmt.Errorf("%w: the guest has had an I/O error, or its disk is full", virt.ErrUnavailable)
		}
	}
	return nil
}
