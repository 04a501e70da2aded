package volumes

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Checkpointer is a Backend that can keep a volume's content of one moment for a backup, whether or
// not a guest has the volume, and can tell what changed between two such checkpoints. Backups of its
// volumes do not read through the hypervisor.
//
// A checkpoint has a series and a name. Both consist of letters, digits, dots, dashes and
// underscores, and a name is never used for two moments. Checkpoints are no snapshots of the volume
// service: they must not hinder any operation on the volume, and are deleted with it.
type Checkpointer interface {
	// Checkpoint keeps the present content. A guest may be frozen or paused meanwhile, so it must be
	// quick. It is called concurrently for the volumes of one server.
	Checkpoint(ctx context.Context, v Ref, series, name string) error

	// ReadCheckpoint returns the content of a checkpoint. since is the name of an earlier checkpoint
	// of the series, or empty. It is no error if that one is gone.
	ReadCheckpoint(ctx context.Context, v Ref, series, name, since string) (CheckpointContent, error)

	// PruneCheckpoints deletes the checkpoints of a series for which keep returns false.
	PruneCheckpoints(ctx context.Context, v Ref, series string, keep func(name string) bool) error
}

// CheckpointContent is the content of a checkpoint. Its offsets are those that the guest sees, so
// they do not include the header of a LUKS container.
type CheckpointContent struct {
	Source Source

	// Data covers everything that is not zero, ascending. It counts only if DataKnown is set.
	// Otherwise QEMU is asked.
	Data      []virt.Extent
	DataKnown bool

	// Changed covers everything that was written or discarded since the earlier checkpoint,
	// ascending. It counts only if ChangesKnown is set.
	Changed      []virt.Extent
	ChangesKnown bool
}

// Checkpoints returns the backend of a volume if it is a Checkpointer, or else nil.
func (l *Loop) Checkpoints(v *cluster.Volume) (Checkpointer, Ref, error) {
	b, err := l.cfg.Backends.of(v)
	c, _ := b.(Checkpointer)
	return c, refOf(v), err
}

// ReadIdle returns the content of a disk of a backup that no guest writes to: a snapshot, an image
// or a volume. After a success the caller calls release when it has finished.
func (l *Loop) ReadIdle(ctx context.Context, view *cluster.View, d cluster.PlannedDisk) (from Source, release func(), err error) {
	release = func() {}
	var b Backend
	switch {
	case d.Image != nil:
		// A root disk may be larger than its flavor says, so only a volume's size limits the image.
		holder := &cluster.Volume{SizeGiB: 1 << 31, Source: &cluster.VolumeSource{
			Image: d.Image.Image, Root: d.Image.Root, Format: d.Image.Format, Container: d.Image.Container,
		}}
		if d.Volume != nil {
			holder.SizeGiB = d.Bytes / bytesPerGiB
		}
		from, err = l.baseImage(ctx, view, holder)
		return from, release, err
	case d.Snapshot != nil:
		if b, err = l.cfg.Backends.ofSnapshot(d.Snapshot); err == nil {
			from, err = b.ReadSnapshot(SnapshotRef{Name: string(d.Snapshot.ID), Format: d.Snapshot.File.Format})
			from.Encrypted = d.Snapshot.Secret != nil
		}
		if err != nil {
			return from, release, err
		}
		return from.Acquired(ctx)
	case d.Volume == nil:
		return from, release, errors.New("only the hypervisor can read a server's own disk")
	}
	if b, err = l.cfg.Backends.of(d.Volume); err != nil {
		return from, release, err
	}
	return readIdle(ctx, b, refOf(d.Volume))
}
