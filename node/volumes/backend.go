package volumes

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/sanpools"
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

	// GrowDevice extends the host's device of a volume, if it has one, before its guest is told to grow it.
	GrowDevice(ctx context.Context, v Ref, bytes int64) error

	// MapForImport makes the path in Disk writable for an import, if the volume needs a device for that.
	MapForImport(v Ref) error

	// Remove deletes the volume or snapshot with the given name. A missing one is not an error.
	Remove(ctx context.Context, name string, owner Ownership) error

	// List returns the name and the edition of each complete volume. It may list snapshots too.
	List(ctx context.Context) ([]Ref, error)

	// FindDamage opens a volume that may be in use, and returns what is wrong with it, or "". An error
	// says nothing about the volume.
	FindDamage(ctx context.Context, v Ref, bytes int64) (string, error)

	// Disk returns a disk with only the fields set that tell the hypervisor where the data is.
	Disk(v Ref) (virt.Disk, error)

	// InstantCopy prepares a copy of a volume for a Moment. It returns nil if the volume is in use and
	// only its guest's hypervisor can read it at one point in time. keep allows the backend to add a layer.
	InstantCopy(ctx context.Context, v Ref, inUse, keep bool) (*InstantCopy, error)

	// KeepSnapshot stores what a Moment has of one of this backend's volumes as a raw snapshot, unless
	// that exists. secret is the volume's passphrase, or nil.
	KeepSnapshot(ctx context.Context, n SnapshotRef, from Source, secret []byte) error

	// FindSnapshot returns the format of a complete snapshot, or "" if there is none.
	FindSnapshot(ctx context.Context, name string) (format string, err error)

	// ReadSnapshot returns the content of a snapshot.
	ReadSnapshot(n SnapshotRef) (Source, error)

	// Export converts the content of the volume v to a temporary image file on this node. After
	// a success the caller calls release, which deletes the file.
	Export(ctx context.Context, v Ref, from Source, purpose, format string) (path string, release func(), err error)

	// RemoveTemporary deletes what this node's calls of Export left behind in a crash. No
	// such call may be in progress.
	RemoveTemporary(v Ref)
}

// noDevices is part of each Backend whose volumes QEMU opens without a block device of the host.
type noDevices struct{}

func (noDevices) GrowDevice(context.Context, Ref, int64) error { return nil }
func (noDevices) MapForImport(Ref) error                       { return nil }

// imageCloner is a Backend that stores each Glance image once, and creates volumes as clones of it.
type imageCloner interface {
	// CreateFromImage is Create for a volume that is not encrypted. It calls fetch, which brings the
	// image to this node, only if the backend does not have the image yet.
	CreateFromImage(ctx context.Context, v Ref, img cluster.BootImage, fetch func() (Source, error), bytes int64) error
}

// movable is a Backend whose volumes can be copied between nodes, to follow an instance or as a
// replica. A backend that is not cluster-wide must implement it.
type movable interface {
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

// ErrBackendUnavailable means that the storage cannot be reached for the moment. The loop retries
// for an hour before it marks the volume as failed.
var ErrBackendUnavailable = errors.New("volume storage is unavailable")

// Ref identifies one copy of a volume's data in a backend.
type Ref struct {
	Name    string // unique among the backend's volumes and snapshots
	Edition uint64 // increases each time the volume is reimaged
	Secret  []byte // LUKS passphrase; nil if the volume is not encrypted
	Flat    bool   // several guests may share it, so it gets no qcow2 layers
	Owner   Ownership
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

// Backends has the implementation of each cluster.VolumeBackend on this node.
type Backends struct {
	builtIn  map[string]Backend                  // by name
	pools    *pools                              // may be nil
	finders  []func(name string) (Backend, bool) // one for each kind of StoragePool
	sanPools *sanpools.Pools                     // may be nil
}

// named is the one place where a backend is chosen.
func (all Backends) named(name string) (Backend, error) {
	if b, ok := all.builtIn[name]; ok {
		return b, nil
	}
	for _, find := range all.finders {
		if b, ok := find(name); ok {
			return b, nil
		}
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
func (all Backends) movable(v *cluster.Volume) (movable, error) {
	b, err := all.of(v)
	if err != nil {
		return nil, err
	}
	m, ok := b.(movable)
	if !ok {
		return nil, fmt.Errorf("volume %s is on backend %q, which cannot copy it between nodes", v.ID, v.Backend().Name())
	}
	return m, nil
}
