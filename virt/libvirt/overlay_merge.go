package libvirt

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// The merge of an overlay is a disk move that copies only the top layer, into a disk that has the rest
// already. qemu-img merges an overlay that no guest has open.
//
// A merge that fails may leave writes in the disk that the overlay loses in a crash, because the guest had
// not flushed them. They would appear under the guest after the next merge, so the disk is written again.

// CompleteDisk implements virt.Overlays.
func (d *Driver) CompleteDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, c virt.Completion) error {
	if err := d.completeDisk(ctx, id, epoch, c); err != nil {
		return fmt.Errorf("complete disk %s of %s: %w", c.Disk.ID, id, err)
	}
	return nil
}

func (d *Driver) completeDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, c virt.Completion) error {
	at, err := d.store.at(id)
	if err == nil {
		err = d.endOverlayMerge(ctx, id)
	}
	if err != nil {
		return err
	}
	o := at.overlay(epoch, c.Disk.ID)
	pending, err := pendingOverlays(virt.Guest{DiskEpoch: epoch, Overlays: []virt.DiskID{c.Disk.ID}}, at)
	if err != nil {
		return err
	}
	if len(pending) == 0 {
		return o.finish()
	}
	again, err := exists(o.merging())
	written := false
	if c.Disk.Path == "" && err == nil {
		c.Disk.Path, c.Disk.Format = at.disk(epoch, c.Disk.ID), formatOf(c.Disk.ID)
		written, err = exists(c.Disk.Path)
	}
	if err == nil && (again || !written) {
		err = c.Write(ctx, again)
	}
	if err != nil {
		return err
	}
	err = d.mergeOverlay(ctx, id, o, c)
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), mergeEndTimeout)
	defer cancel()
	return errors.Join(err, d.endOverlayMerge(ending, id))
}

// mergeOverlay must be followed by endOverlayMerge.
func (d *Driver) mergeOverlay(ctx context.Context, id cluster.InstanceID, o overlayFile, c virt.Completion) error {
	open, err := d.beginOverlayMerge(ctx, id, o, c.Disk.ID)
	if err == nil {
		err = durable.Replace(o.merging(), nil)
	}
	if err != nil {
		return err
	}
	if !open {
		return d.mergeIdleOverlay(ctx, o, c)
	}
	m, err := d.openMove(ctx, id)
	if err != nil {
		return err
	}
	m.Overlay = o
	err = m.copyOrOutpace(ctx, virt.DiskMove{ID: o.moveID(), Disk: c.Disk.ID, To: c.Disk, Bytes: c.Bytes,
		Create: func(context.Context, int64) error { return nil }, Progress: func(_, _ int64) {}})
	if err == nil {
		err = m.hold(ctx)
	}
	if err == nil {
		err = m.pivot(context.WithoutCancel(ctx))
	}
	return err
}

func (o overlayFile) moveID() string { return "merge of " + string(o) }

// beginOverlayMerge reports whether the guest has an overlay open. If not, it keeps the guest from starting.
func (d *Driver) beginOverlayMerge(ctx context.Context, id cluster.InstanceID, o overlayFile, which virt.DiskID) (open bool, err error) {
	done, err := d.nicLocks.take(ctx, id) // A start holds it.
	if err != nil {
		return false, err
	}
	defer done()
	f, err := d.fit(ctx, id)
	if err != nil && !errors.Is(err, virt.ErrNotFound) {
		return false, err
	}
	if has, _ := f.live.disk(which); has.Source.File == string(o) {
		if f.on {
			return true, nil
		}
		if saved, err := d.hasSaved(ctx, f.dom); err != nil || saved {
			return false, errors.Join(err, fmt.Errorf("%w: the guest's saved memory needs the overlay", virt.ErrUnavailable))
		}
	}
	return false, d.store.beginMove(id, moveRecord{ID: o.moveID(), Disk: which, Overlay: o, Switching: true})
}

func (d *Driver) mergeIdleOverlay(ctx context.Context, o overlayFile, c virt.Completion) error {
	into := c.Disk.Path
	if c.Disk.Block {
		layers, release, err := d.openBlock(ctx, into, virt.BlockUse{Write: true})
		if err != nil {
			return err
		}
		defer release()
		into = layers[0]
	}
	if err := disk.CommitOverlay(ctx, string(o), into, disk.Format(c.Disk.Format), c.Bytes); err != nil {
		return err
	}
	return o.finish()
}

// finish records that the disk has taken the overlay's place, and deletes that. It can be repeated.
func (o overlayFile) finish() error {
	merged, err := exists(o.merged())
	if err == nil && merged {
		err = durable.SyncDir(filepath.Dir(string(o)))
	} else if err == nil {
		err = durable.Rename(o.merging(), o.merged())
	}
	if err != nil {
		return err
	}
	return removeFile(string(o))
}

// endOverlayMerge ends the instance's merge, if it has one. A guest that has switched to the disk resumes
// only once that is recorded, or its next start would return to the overlay.
func (d *Driver) endOverlayMerge(ctx context.Context, id cluster.InstanceID) error {
	if r, err := d.store.moveOf(id); err != nil || r.Overlay == "" {
		return err
	}
	m, err := d.openMove(ctx, id)
	if live := m.Device != ""; err == nil && live {
		err = m.endOverlay(ctx)
	}
	if err == nil || errors.Is(err, virt.ErrNotRunning) {
		err = d.store.endMove(id, m.ID)
	}
	if err != nil {
		return fmt.Errorf("end the merge of an overlay of %s: %w", id, err)
	}
	d.pauses.switched.Delete(id)
	d.views.forget(id)
	d.emit(virt.Event{ID: id})
	return nil
}

func (m *diskMove) endOverlay(ctx context.Context) error {
	switched, err := false, m.cancel(ctx)
	if err == nil && m.Switching {
		switched, err = m.targetOpen(ctx)
	}
	if err == nil && switched {
		err = m.Overlay.finish()
	}
	if err == nil {
		err = m.end(ctx, switched)
	}
	if err == nil && switched {
		_, err = m.layersAfterJob(ctx)
	}
	return err
}
