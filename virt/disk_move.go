package virt

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
)

// DiskMover is an optional interface of a Driver that moves a disk of a running or paused guest to
// other storage. A guest has one move at a time. Every method can be repeated, also by the next
// process, and must be after ErrUnavailable.
type DiskMover interface {
	// CopyDisk mirrors a disk into its target, and returns when PivotDisk would need only a short
	// pause. The mirror continues until EndDiskMove, which must follow even after an error.
	CopyDisk(ctx context.Context, id cluster.InstanceID, m DiskMove) error

	// PivotDisk pauses the guest and switches it to the target. After a success, both the source and
	// the target durably hold every acknowledged write, and the disk has the target's ID. Until
	// EndDiskMove, the driver refuses to resume, start or build the domain, and Domains does not show
	// the pause. Once the domain is off, it must be built before it starts again.
	PivotDisk(ctx context.Context, id cluster.InstanceID) error

	// EndDiskMove ends the mirror, and resumes the guest if PivotDisk has paused it. switched says
	// whether the cluster has committed the target as the disk's location, and must be final. A guest
	// that has the target open although it has not is powered off.
	EndDiskMove(ctx context.Context, id cluster.InstanceID, switched bool) error

	// DiskMoves returns the ID of each move that still needs EndDiskMove.
	DiskMoves(ctx context.Context) (map[cluster.InstanceID]string, error)

	// RemoveMovedDisk deletes a disk that Build made, unless a running guest uses it. The cluster must
	// have committed a volume in its place, or a resize that replaces it. A missing disk is not an error.
	RemoveMovedDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, disk DiskID) error
}

// MirroredMover is an optional interface of a DiskMover that can keep a disk's mirror during its copy. PivotDisk
// then ends all mirrors of the guest, and WriteTracker.TrackWrites can start them again before EndDiskMove.
type MirroredMover interface {
	// MirrorsInSync returns how many mirrors PivotDisk has ended, or 0 unless their targets had every write.
	MirrorsInSync(id cluster.InstanceID) int
}

// MovedMirror is the caller's side of the mirror of a disk that a MirroredMover moves.
type MovedMirror interface {
	// Restart calls restart, which ends the mirror and starts it again on a socket while the guest is paused. If it
	// reports false without an error, it has not called that, and the mirror may be ended.
	Restart(ctx context.Context, restart func(socket string) error) (bool, error)

	// GiveUp returns nil when the mirror may be ended.
	GiveUp(ctx context.Context) error
}

// DiskMove describes the move of one disk.
type DiskMove struct {
	ID   string
	Disk DiskID
	To   Disk // a raw volume; an encrypted disk keeps its ID and its passphrase

	Bytes          int64 // the volume's size; a smaller disk grows to it at the pivot
	BytesPerSecond int64 // limits the copy of the existing data, not the guest's writes; 0: no limit

	// Create replaces the target with an empty one of exactly the given size. A block device
	// gets the size Bytes instead, because QEMU cannot extend it.
	Create func(ctx context.Context, bytes int64) error

	Mirror MovedMirror // nil: the disk's mirror may be ended

	// Progress is called whenever the copy has advanced. The total grows as the guest writes.
	Progress func(done, total int64)
}
