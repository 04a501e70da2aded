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

// taken is what was on a disk at the moment of a capture.
type taken struct {
	own  *file  // nil: it is a volume
	temp string // a whole copy of the volume
}

func (t *taken) finish(path string) error {
	if t.own != nil {
		return writeWhole(path, encodeQCOW2(t.own.Notes, t.own.Bytes, ""))
	}
	return os.Rename(t.temp, path)
}

func (t *taken) drop() {
	if t.temp != "" {
		_ = os.Remove(t.temp) // it is there only after an error
	}
}

// still takes what is on the disks while no guest writes to any.
func (d *Driver) still(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, quiesce bool) ([]taken, error) {
	defer d.holdWrites()()
	all := make([]taken, len(copies))
	from, err := locked(d, OpCapture, func() ([]string, error) { return d.captured(id, copies, quiesce, all) })
	for i, path := range from {
		if err != nil || path == "" {
			continue
		}
		all[i].temp = copies[i].Path + ".volume"
		err = copyVolume(ctx, path, all[i].temp, copies[i].Secret != nil || copies[i].Reflink)
	}
	if err == nil {
		return all, nil
	}
	for i := range all {
		all[i].drop()
	}
	return nil, err
}

// captured reads the instance's own disks, and gives the paths of those that are volumes. The lock is held.
func (d *Driver) captured(id cluster.InstanceID, copies []virt.Copy, quiesce bool, all []taken) (from []string, err error) {
	r := d.records[id]
	from = make([]string, len(copies))
	for i, c := range copies {
		all[i].own = r.Storage.own(c.Disk)
		if all[i].own != nil {
			continue
		}
		n := r.Storage.volume(c.Disk)
		if n < 0 || !r.Defined {
			return nil, fmt.Errorf("capture disk %s of %s: %w", c.Disk, id, virt.ErrNotFound)
		}
		from[i] = r.Storage.Volumes[n].Path
	}
	d.yieldToSnapshot(id)
	runs := r.Power == virt.PowerRunning || r.Power == virt.PowerPaused
	if quiet := r.Machine.Agent && r.Power == virt.PowerRunning; runs && !quiet && slices.ContainsFunc(copies, func(c virt.Copy) bool { return c.Quiesced }) {
		return nil, fmt.Errorf("capture %s: no guest agent is responding: %w", id, virt.ErrUnsupported)
	}
	if quiesce && r.Machine.Agent && r.Power == virt.PowerRunning {
		r.say(d.cfg.Now(), "sim: file systems frozen and thawed")
		return from, d.put(id, r)
	}
	return from, nil
}

func copyVolume(ctx context.Context, from, to string, raw bool) error {
	if err := os.Remove(to); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if raw { // of an encrypted volume, the container itself is copied
		return disk.Convert(ctx, from, disk.Raw, to, disk.Raw)
	}
	return disk.Convert(ctx, from, disk.Raw, to, disk.QCOW2)
}

// GuestPut simulates a running guest that writes a line to the start of a volume or one of its own
// disks. The line replaces the previous one.
func (d *Driver) GuestPut(id cluster.InstanceID, which virt.DiskID, text string) error {
	defer d.holdWrites()()
	written := notes{Text: text + "\n"}
	volume := ""
	err := d.guestDoes(id, func(r *record) error {
		if f := r.Storage.own(which); f != nil {
			f.Notes.Text = written.Text
			return nil
		}
		i := r.Storage.volume(which)
		if i < 0 {
			return fmt.Errorf("write to disk %s: %w", which, virt.ErrNotFound)
		}
		volume = r.Storage.Volumes[i].Path
		return nil
	})
	if err != nil || volume == "" {
		return err
	}
	f, err := os.OpenFile(volume, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(written.bytes(), 0)
	d.wakeMirrors(id)
	return errors.Join(err, f.Close())
}
