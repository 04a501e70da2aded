package volumes

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/nbd"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Restore creates a volume's data at a new place from a raw disk, which may be smaller than the
// volume. Data that is complete there already is left alone. owner counts only on a backend that
// needs one.
func (l *Loop) Restore(ctx context.Context, vol *cluster.Volume, place uint64, from virt.ExportedDisk, owner Ownership) error {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	to, bytes := refAt(vol, place), vol.SizeGiB*bytesPerGiB
	if vol.Backend().NeedsOwner() {
		to.Owner = owner
	}
	if from.Bytes > bytes {
		return cluster.Errorf(cluster.Invalid, "the backup has %d bytes, which is more than the volume's %d GiB", from.Bytes, vol.SizeGiB)
	}
	return createFromDisk(ctx, b, to, from, bytes)
}

// HasRestored reports whether this node's own disk has a volume's complete data at a place.
func (l *Loop) HasRestored(vol *cluster.Volume, place uint64) bool {
	b, _ := l.cfg.Backends.of(vol) // Restore reports the error.
	files, ok := b.(Movable)
	return ok && files.Has(refAt(vol, place))
}

// CheckRestored returns a temporary error while the domain of a server is still the one from before
// a restore replaced its disks. The hypervisor would read the old files.
func (l *Loop) CheckRestored(ctx context.Context, in *cluster.Instance) error {
	if in.Mode.Restored == 0 || in.Node != l.cfg.Node {
		return nil
	}
	return l.checkDomain(ctx, in, func(d virt.Domain) bool { return d.Stamp.Epoch < in.Mode.Restored })
}

func createFromDisk(ctx context.Context, b Backend, to Ref, from virt.ExportedDisk, bytes int64) error {
	if files, ok := b.(Movable); ok && to.Secret == nil { // A plain file needs no qemu-img.
		from.Bytes = bytes
		return files.Receive(ctx, to, from)
	}
	server, err := nbd.Serve(from.File, from.Bytes, from.Extents)
	if err != nil {
		return err
	}
	defer server.Close() // Its error is that of a read, which the caller sees for itself.
	return b.Create(ctx, to, Source{Location: server.URI(), Format: string(disk.Raw)}, bytes)
}
