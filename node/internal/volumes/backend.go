package volumes

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Backend stores the data of volumes and their snapshots. The data need not be in files: a caller
// names it with a Ref and gets back only what it passes on to the hypervisor or to qemu-img.
//
// Every method is idempotent, because the loop repeats a task after a crash, and none leaves
// incomplete data under a final name. A method that changes data calls the Ownership's Check, if
// there is one, just before the change becomes visible, and returns its error. Methods may be called
// concurrently for different volumes. testBackend in backend_test.go checks this contract.
type Backend interface {
	// Create creates a volume of the given size with the content of from. If the volume exists, it
	// keeps its content and only grows. Older editions of the volume are deleted. The backend lets
	// disk.Copy write under a temporary name, which it then commits or removes, or it shares the
	// source's data. Either of the two survives the removal of the other. Call it through Copy.
	Create(ctx context.Context, v Ref, from Source, bytes int64) error

	// Grow extends a volume to the given size. It never shrinks one.
	Grow(ctx context.Context, v Ref, bytes int64) error

	// Remove deletes the volume or snapshot with the given name. A missing one is not an error.
	Remove(ctx context.Context, name string, owner Ownership) error

	// Disk returns a disk with only the fields set that tell the hypervisor where the data is.
	Disk(v Ref) (virt.Disk, error)

	// Snapshot takes a snapshot of a volume and returns the format to record for it.
	Snapshot(ctx context.Context, of Ref, n SnapshotRef, live LiveCopy) (format string, err error)

	// SnapshotGroup takes snapshots of several volumes at one point in time, either all or none, and
	// returns their formats. It fails if a member is on a backend that it cannot include.
	SnapshotGroup(ctx context.Context, g Group) (formats []string, err error)

	// Read returns the content of a volume at one point in time. purpose tells concurrent readers
	// apart. After a success the caller calls release when it has finished.
	Read(ctx context.Context, v Ref, purpose string, live LiveCopy) (from Source, release func(), err error)

	// ReadSnapshot returns the content of a snapshot.
	ReadSnapshot(n SnapshotRef) (Source, error)

	// Export converts the content of the volume v to a temporary image file on this node. After
	// a success the caller calls release, which deletes the file.
	Export(ctx context.Context, v Ref, from Source, purpose, format string) (path string, release func(), err error)

	// RemoveTemporary deletes what this node's calls of Read and Export left behind in a crash. No
	// such call may be in progress.
	RemoveTemporary(v Ref)
}

// ImageCloner is a Backend that stores each Glance image once, and creates volumes as clones of it.
type ImageCloner interface {
	// CreateFromImage is Create for a volume that is not encrypted. It calls fetch, which brings the
	// image to this node, only if the backend does not have the image yet.
	CreateFromImage(ctx context.Context, v Ref, img cluster.BootImage, fetch func() (Source, error), bytes int64) error
}

// Movable is a Backend whose volumes can be copied between nodes, to follow an instance or as a
// replica. A backend that is not cluster-wide must implement it.
type Movable interface {
	Backend

	// Open opens a volume for another node to copy. It fails while a guest may write to the volume,
	// and with fs.ErrNotExist if the volume is not on this node.
	Open(v Ref) (virt.ExportedDisk, error)

	// Has reports whether this node has the complete volume.
	Has(v Ref) bool

	// Reset replaces the volume with an empty one, into which a hypervisor mirrors the data.
	Reset(ctx context.Context, v Ref, bytes int64) error

	// OpenSnapshot opens a snapshot for another node to copy. It fails with fs.ErrNotExist if the
	// complete snapshot is not on this node.
	OpenSnapshot(n SnapshotRef) (virt.ExportedDisk, error)

	// ReceiveSnapshot stores a snapshot that another node has opened, unless it is here already.
	ReceiveSnapshot(ctx context.Context, n SnapshotRef, from virt.ExportedDisk) error
}

var (
	// ErrBackendUnavailable means that the storage cannot be reached for the moment. The loop retries
	// for an hour before it marks the volume as failed.
	ErrBackendUnavailable = errors.New("volume storage is unavailable")

	// ErrNotInUse is what a LiveCopy returns when no guest has the volumes open.
	ErrNotInUse = errors.New("no guest is using the volume")
)

// Ref identifies one copy of a volume's data in a backend.
type Ref struct {
	Name    string // unique among the backend's volumes and snapshots
	Edition uint64 // increases each time the volume is reimaged
	Secret  []byte // LUKS passphrase; nil if the volume is not encrypted
	Owner   Ownership
	Reflink bool // the LiveCopy that is passed with it makes a reflink; see virt.Copy

	// Quiesce calls take while the file systems of the volume's guest are frozen, if they can be. It
	// is for a backend that takes a snapshot without a LiveCopy, and may be nil.
	Quiesce func(ctx context.Context, take func(context.Context) error) error
}

// SnapshotRef identifies a snapshot in a backend.
type SnapshotRef struct {
	Name   string
	Format string // as the backend returned it; empty until the snapshot is taken
	Owner  Ownership
}

// Ownership is this node's right to change data that other nodes can also reach. The zero value is
// for data that no other node can change.
type Ownership struct {
	// Token is unique to one assignment of an owner. It consists of letters, digits and dashes, so it
	// can be part of the name of unfinished data.
	Token string

	// Check asks the cluster whether this node is still the owner, and returns an error if not.
	Check func(context.Context) error
}

// Source is the content that a copy reads.
type Source = disk.Source

// Copy creates a volume on any backend from any source: a disk on this backend, on another one, on
// another node or in a backup. See Backend.Create, and disk.WithCopyOptions for progress and speed.
func Copy(ctx context.Context, to Backend, v Ref, from Source, bytes int64) error {
	return to.Create(disk.WithCopyOptions(ctx, disk.CopyOptions{Progress: func(done, total int64) (err error) {
		if done == 0 {
			err = failpoint.Hit(ctx, pointCopyStarted)
		}
		if done == total && err == nil {
			err = failpoint.Hit(ctx, pointCopyWritten)
		}
		return err
	}}), v, from, bytes)
}

// LiveCopy has the hypervisor copy volumes that a guest has open, one to each of the given paths,
// at one point in time. The copies have the format that virt.Copy describes. It returns ErrNotInUse
// if no guest has the volumes. A backend that can snapshot a volume in use need not call it.
type LiveCopy func(paths []string) error

// Group is a set of snapshots that must show one point in time.
type Group struct {
	Members []GroupMember
	Live    LiveCopy // takes one path for each member, in order

	// LiveAt is Live for a group with members whose backend takes the snapshots itself. Their paths
	// are empty. It calls take at the moment of the copies, unless it returns ErrNotInUse.
	LiveAt func(paths []string, take func(context.Context) error) error

	// Unchanged returns an error if a volume was attached elsewhere since the group was formed. A
	// backend that copies idle volumes one after the other calls it before it keeps the copies.
	Unchanged func() error
}

// GroupMember is one snapshot of a Group.
type GroupMember struct {
	Backend  Backend
	Volume   Ref
	Snapshot SnapshotRef
}

// Backends has the implementation of each cluster.VolumeBackend on this node.
type Backends struct {
	builtIn map[string]Backend // by name
	pools   *Pools             // may be nil
}

// named is the one place where a backend is chosen.
func (all Backends) named(name string) (Backend, error) {
	if b, ok := all.builtIn[name]; ok {
		return b, nil
	}
	if all.pools == nil {
		return nil, fmt.Errorf("%w: this node has no backend %q", ErrBackendUnavailable, name)
	}
	b, err := all.pools.backend(name)
	if err != nil {
		return nil, err
	}
	return b, nil
}

// of returns the backend that holds a volume.
func (all Backends) of(v *cluster.Volume) (Backend, error) { return all.named(v.Backend().Name()) }

// ofSnapshot returns the backend that holds a snapshot.
func (all Backends) ofSnapshot(n *cluster.VolumeSnapshot) (Backend, error) {
	return all.named(n.Backend().Name())
}

// movable returns the backend of a volume that is to be copied between nodes.
func (all Backends) movable(v *cluster.Volume) (Movable, error) {
	b, err := all.of(v)
	if err != nil {
		return nil, err
	}
	m, ok := b.(Movable)
	if !ok {
		return nil, fmt.Errorf("volume %s is on backend %q, which cannot copy it between nodes", v.ID, v.Backend().Name())
	}
	return m, nil
}
