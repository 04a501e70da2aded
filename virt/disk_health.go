package virt

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
)

// ErrDamaged means that a disk cannot be opened or mapped because of its file.
var ErrDamaged = errors.New("the disk is damaged")

// DiskKeeper is an optional interface of Mirrors that lets a node check an instance's own disks, and
// save them outside the driver's directories. It does not handle volumes, except in FailedDisks.
type DiskKeeper interface {
	// OwnDiskFile returns where the disk of an epoch belongs, whether or not it exists, and its format.
	// The path is "" if the disk is not a file.
	OwnDiskFile(id cluster.InstanceID, epoch uint64, disk DiskID) (path, format string, err error)

	// SaveDisk durably stores a disk at path, which may become a hard link to the disk's file. The error
	// wraps fs.ErrNotExist if there is no such disk.
	SaveDisk(id cluster.InstanceID, epoch uint64, disk DiskID, path string) error

	// RestoreDisk makes what SaveDisk has stored the disk of an epoch that no domain uses.
	RestoreDisk(id cluster.InstanceID, epoch uint64, disk DiskID, path string) error

	// FailedDisks returns the disks on which a running guest has had an I/O error. A full file system
	// does not count. Without thorough it relies on the hypervisor's events, and usually asks nothing.
	FailedDisks(ctx context.Context, id cluster.InstanceID, thorough bool) ([]DiskID, error)
}
