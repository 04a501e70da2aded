package volumes

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Restore creates a volume's data at a new place from a disk, which may be smaller than the
// volume. Data that is complete there already is left alone. owner counts only on a backend that
// needs one.
func (l *Loop) Restore(ctx context.Context, vol *cluster.Volume, place uint64, from Source, owner Ownership) error {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	to, bytes := refAt(vol, place), vol.SizeGiB*bytesPerGiB
	if vol.Backend().NeedsOwner() {
		to.Owner = owner
	}
	if from.Reader.Bytes > bytes {
		return cluster.Errorf(cluster.Invalid, "the backup has %d bytes, which is more than the volume's %d GiB", from.Reader.Bytes, vol.SizeGiB)
	}
	return Copy(ctx, b, to, from, bytes)
}

// RestoredDisk tells the hypervisor where the data is that Restore creates at a place.
func (l *Loop) RestoredDisk(vol *cluster.Volume, place uint64) (virt.Disk, error) {
	d, err := l.disk(vol, refAt(vol, place))
	d.ID = virt.DiskID(vol.ID)
	return d, err
}

// UndoRestore deletes what Restore has created at a place that the volume does not have yet.
func (l *Loop) UndoRestore(ctx context.Context, vol *cluster.Volume, place uint64, owner Ownership) error {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	if !vol.Backend().NeedsOwner() {
		owner = Ownership{}
	}
	return b.Remove(ctx, vol.FolderAt(place), owner)
}

// overlaidPlace returns the place that a volume is being restored to while its server runs from the backup.
func overlaidPlace(view *cluster.View, in *cluster.Instance, v *cluster.Volume) (uint64, bool) {
	if r, ok := view.BackupRestore(in.Mode.Overlay); ok {
		for _, d := range r.Volumes {
			if d.Volume == v.ID {
				return d.Place, true
			}
		}
	}
	return 0, false
}

// CheckRestored returns a temporary error while the domain of a server is still the one from before
// a restore replaced its disks. The hypervisor would read the old files.
func (l *Loop) CheckRestored(ctx context.Context, in *cluster.Instance) error {
	if in.Mode.Restored == 0 || in.Node != l.cfg.Node {
		return nil
	}
	return l.checkDomain(ctx, in, func(d virt.Domain) bool { return d.Stamp.Epoch < in.Mode.Restored })
}

// Location returns the path or the URI of a volume's data, for an import.
func (l *Loop) Location(vol *cluster.Volume) (string, error) {
	b, err := l.cfg.Backends.of(vol)
	if err == nil {
		err = b.MapForImport(refOf(vol))
	}
	if err != nil {
		return "", err
	}
	d, err := b.Disk(refOf(vol))
	return d.Path, err
}
