package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Capture writes the disks to standalone images that any tool can read. As with QEMU, incomplete
// files exist at the paths while it runs. Volumes are copied with qemu-img.
func (d *Driver) Capture(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, quiesce bool, progress func(int)) error {
	for _, c := range copies {
		if !filepath.IsAbs(c.Path) {
			return fmt.Errorf("capture %s: %q is not an absolute path", id, c.Path)
		}
	}
	taken, err := d.still(ctx, id, copies, quiesce)
	if err != nil {
		return err
	}
	lose, err := d.runWithProgress(ctx, OpCapture, func(percent int) error {
		for _, c := range copies {
			if percent > 0 {
				break
			}
			if err := os.WriteFile(c.Path, nil, 0o600); err != nil {
				return err
			}
		}
		if progress != nil {
			progress(percent)
		}
		return nil
	})
	for i := range taken {
		if err == nil {
			err = taken[i].finish(copies[i].Path)
		}
		taken[i].drop()
	}
	return answer(OpCapture, id, lose, err)
}

// taken is a whole copy of a disk at the moment of a capture, or "".
type taken string

func (t taken) finish(path string) error { return os.Rename(string(t), path) }

func (t taken) drop() {
	if t != "" {
		_ = os.Remove(string(t)) // it is there only after an error
	}
}

// still takes what is on the disks while no guest writes to any.
func (d *Driver) still(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, quiesce bool) ([]taken, error) {
	release, err := d.holdWrites(ctx, id)
	if err != nil {
		return nil, err
	}
	defer release()
	all, from := make([]taken, len(copies)), make([]virt.ExportedDisk, len(copies))
	_, err = locked(d, OpCapture, func() (struct{}, error) { return struct{}{}, d.captured(id, copies, quiesce, from) })
	for i, e := range from {
		if e.Close == nil {
			continue
		}
		if err == nil {
			all[i] = taken(copies[i].Path + ".volume")
			err = copyDisk(ctx, e, string(all[i]), copies[i].Secret != nil || copies[i].Reflink)
		}
		e.Close()
	}
	if err == nil {
		return all, nil
	}
	for i := range all {
		all[i].drop()
	}
	return nil, err
}

// captured opens the disks. The caller closes them, also after an error. The lock is held.
func (d *Driver) captured(id cluster.InstanceID, copies []virt.Copy, quiesce bool, from []virt.ExportedDisk) (err error) {
	r := d.records[id]
	for i, c := range copies {
		if from[i], err = d.openContent(id, &r, c.Disk); err != nil {
			return fmt.Errorf("capture disk %s of %s: %w", c.Disk, id, err)
		}
	}
	d.yieldToSnapshot(id)
	runs := r.Power == virt.PowerRunning || r.Power == virt.PowerPaused
	if quiet := r.Machine.Agent && r.Power == virt.PowerRunning; runs && !quiet && slices.ContainsFunc(copies, func(c virt.Copy) bool { return c.Quiesced }) {
		return fmt.Errorf("capture %s: no guest agent is responding: %w", id, virt.ErrUnsupported)
	}
	if quiesce && r.Machine.Agent && r.Power == virt.PowerRunning {
		r.say(d.cfg.Now(), "sim: file systems frozen and thawed")
		return d.put(id, r)
	}
	return nil
}

func copyDisk(ctx context.Context, from virt.ExportedDisk, to string, raw bool) (err error) {
	if err := os.Remove(to); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if !raw { // of an encrypted volume, the container itself is copied
		if from, err = disk.AsQCOW2(from); err != nil {
			return err
		}
	}
	return disk.Copy(ctx, disk.Source{Reader: from}, disk.Target{Location: to})
}

// GuestPut simulates a running guest that writes a line to the start of a volume or one of its own
// disks. The line replaces the previous one.
func (d *Driver) GuestPut(id cluster.InstanceID, which virt.DiskID, text string) error {
	release, err := d.holdWrites(context.Background(), id)
	if err != nil {
		return err
	}
	defer release()
	written := notes{Text: text + "\n"}
	return d.guestDoes(id, func(r *record) error {
		if f := r.Storage.own(which); f != nil {
			f.Notes.Text = written.Text
			return nil
		}
		i := r.Storage.volume(which)
		if i < 0 {
			return fmt.Errorf("write to disk %s: %w", which, virt.ErrNotFound)
		}
		o := openFile(r.Storage.Volumes[i].Path, os.O_RDWR)
		defer o.Close()
		return d.write(id, which, o, piece{Data: written.bytes()}, false)
	})
}
