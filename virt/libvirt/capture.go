package libvirt

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

var _ virt.MomentCapturer = (*Driver)(nil)

// Capture implements virt.Disks. It writes what OpenBackup reads to files.
func (d *Driver) Capture(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, quiesce bool, progress func(int)) error {
	if err := d.capture(ctx, id, copies, virt.BackupRequest{Quiesce: quiesce, Atomic: true}, progress); err != nil {
		return fmt.Errorf("capture %d disks of %s: %w", len(copies), id, err)
	}
	return nil
}

// CaptureAt implements virt.MomentCapturer.
func (d *Driver) CaptureAt(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, m virt.Moment) error {
	r := virt.BackupRequest{Quiesce: true, RequireQuiesce: m.Quiesced, Atomic: true, Checkpoints: 1}
	if m.Pause {
		r.Checkpoints++
	}
	taken := false
	r.AtMoment = func(ctx context.Context) error { taken = true; return m.Do(ctx) }
	err := d.capture(ctx, id, copies, r, nil)
	if taken && errors.Is(err, virt.ErrNotFound) {
		return fmt.Errorf("%w: the domain of %s was removed meanwhile", virt.ErrUnavailable, id)
	}
	return err
}

func (d *Driver) capture(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, r virt.BackupRequest, progress func(int)) error {
	var read []virt.Copy
	for _, c := range copies {
		r.RequireQuiesce = r.RequireQuiesce || c.Quiesced
		if !plainPath(c.Path) {
			return fmt.Errorf("%q: want an absolute path", c.Path)
		} else if !c.Reflink {
			read, r.Disks = append(read, c), append(r.Disks, virt.BackupDisk{ID: c.Disk, Secret: c.Secret})
		} else if err := d.addReflink(ctx, id, c, &r); err != nil {
			return err
		}
	}
	r.Snapshot = true
	opened, err := d.openBackup(ctx, id, r)
	if err != nil {
		return err
	}
	defer func() { _ = opened.Close() }() // A failed cleanup is retried.
	var reported time.Time
	for i, c := range read {
		options := disk.CopyOptions{Gentle: true, Progress: func(done, total int64) error {
			if progress != nil && (done == total || time.Since(reported) > jobPoll) {
				progress((100*i + int(100*done/max(total, 1))) / len(read))
				reported = time.Now()
			}
			return nil
		}}
		if err := writeCopy(disk.WithCopyOptions(ctx, options), opened.Disks[i], c); err != nil {
			return err
		}
	}
	return nil
}

// addReflink adds the reflink of a raw disk to what a request does at its moment.
func (d *Driver) addReflink(ctx context.Context, id cluster.InstanceID, c virt.Copy, r *virt.BackupRequest) error {
	if formatOf(c.Disk) != string(disk.Raw) {
		return fmt.Errorf("disk %s cannot be copied with a reflink: %w", c.Disk, virt.ErrUnsupported)
	}
	path, err := d.DiskFile(ctx, id, c.Disk)
	others := r.AtMoment
	r.Checkpoints++
	r.AtMoment = func(ctx context.Context) error {
		if err := disk.Reflink(path, c.Path); err != nil || others == nil {
			return err
		}
		return others(ctx)
	}
	return err
}

func writeCopy(ctx context.Context, from virt.DiskReader, c virt.Copy) error {
	content, err := disk.SourceOf(from), removeFile(c.Path)
	if err == nil && c.Secret == nil {
		content.Reader, err = disk.AsQCOW2(content.Reader)
	}
	if err != nil {
		return err
	}
	return disk.Copy(ctx, content, disk.Target{Location: c.Path, Secret: c.Secret})
}
