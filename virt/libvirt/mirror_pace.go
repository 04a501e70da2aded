package libvirt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbdstream"
)

// mirrorBuffer is what a mirror copies at once, in requests of 1 MiB. With QEMU's default they take all
// sixteen slots of its NBD client, and the guest's writes wait for one. A smaller buffer would slow
// down raw disks, whose holes are zeroed in pieces of this size.
const mirrorBuffer = nbdstream.MostCompared

var _ virt.MirrorPacer = (*Driver)(nil)

// PaceMirrors implements virt.MirrorPacer.
func (d *Driver) PaceMirrors(ctx context.Context, id cluster.InstanceID, bytesPerSecond int64) (left int64, err error) {
	dom, err := d.needRunning(ctx, id)
	var jobs []mirrorProgress
	if err == nil {
		jobs, err = d.paceMirrors(ctx, dom, bytesPerSecond, everyDisk)
	}
	for _, j := range jobs {
		work, workErr := d.workLeft(ctx, id, j)
		left, err = left+work, errors.Join(err, workErr)
	}
	if err != nil {
		return 0, fmt.Errorf("limit the mirrors of %s: %w", id, err)
	}
	return left, nil
}

func (d *Driver) paceMirrors(ctx context.Context, dom rpc.Domain, bytesPerSecond int64, which func(virt.DiskID) bool) (jobs []mirrorProgress, err error) {
	err = d.qmp(ctx, dom, "query-block-jobs", nil, &jobs)
	jobs = slices.DeleteFunc(jobs, func(j mirrorProgress) bool {
		disk, ours := diskOfJob(j.ID)
		return !ours || !which(disk)
	})
	copying := int64(0)
	for _, j := range jobs {
		if !j.Ready {
			copying++
		}
	}
	for _, j := range jobs {
		speed := int64(0) // A disk that was complete only catches up.
		if !j.Ready && bytesPerSecond > 0 {
			speed = max(1, bytesPerSecond/copying)
		}
		if j.Speed != speed {
			err = errors.Join(err, d.qmp(ctx, dom, "block-job-set-speed", map[string]any{"device": j.ID, "speed": speed}, nil))
		}
	}
	return jobs, err
}

// isLongCopy reports whether a mirror was answered between two looks, and would need more than five further ones.
func isLongCopy(before, now map[virt.DiskID]blockJob) bool {
	for disk, j := range now {
		if was, seen := before[disk]; seen && j.Status != jobReady && j.Done > was.Done && j.Total-j.Done > 5*(j.Done-was.Done) {
			return true
		}
	}
	return false
}

// abortMirrors ends mirrors before they have copied everything. That is safe only while no write of the
// guest is in flight (see endMirror), so the guest is paused. Something must be answering the mirrors.
func (d *Driver) abortMirrors(ctx context.Context, dom rpc.Domain, which func(virt.DiskID) bool) error {
	d.log.Info("pausing guest to cancel an unfinished mirror", "domain", dom.Name)
	return d.whilePaused(ctx, instanceID(dom.UUID), dom, func() error { return d.cancelPaused(ctx, dom, which) })
}

// cancelPaused ends mirrors of a paused guest at once, and waits until they are gone. It outlasts ctx,
// because the guest must not resume meanwhile.
func (d *Driver) cancelPaused(ctx context.Context, dom rpc.Domain, which func(virt.DiskID) bool) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin)
	defer cancel()
	for {
		jobs, err := d.mirrorJobs(ctx, dom)
		remain := err != nil
		for disk, j := range jobs {
			if which(disk) { // QEMU refuses this for a job that is already ending.
				remain, err = true, d.qmp(ctx, dom, "block-job-cancel", map[string]any{"device": j.ID, "force": true}, nil)
			}
		}
		if !remain {
			return nil
		}
		if !backoff.Sleep(ctx, scanPoll) {
			return errors.Join(ctx.Err(), err)
		}
	}
}
