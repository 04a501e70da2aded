package virt

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/cluster"
)

// Resyncer is an optional interface of Mirrors that builds a replica from an old copy of its disks,
// so that only the blocks that differ are sent. An old copy may have any content.
type Resyncer interface {
	// KeepOldDisks sets aside the disks that RemoveDisks with the same arguments would delete.
	KeepOldDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error

	// KeepOldVolume sets aside the file of an instance's volume that is about to be deleted.
	KeepOldVolume(id cluster.InstanceID, volume DiskID, path string) error

	// OldCopies lists the disks that are set aside, by instance. An instance may have none left.
	OldCopies() (map[cluster.InstanceID][]DiskID, error)

	// DropOldCopy deletes a disk that was set aside, or with "" all that is left of the instance.
	DropOldCopy(id cluster.InstanceID, disk DiskID) error

	// Unmirrored returns, ascending, ranges of a running guest's disk that include all that Mirror
	// will not send, because a new replica already reads them from the base image.
	Unmirrored(ctx context.Context, id cluster.InstanceID, disk DiskID) ([]Extent, error)

	// ReuseOldCopy replaces a new, empty replica disk with the old copy of that disk, and reports
	// whether there was one that fits. The unmirrored ranges then read as they did in the empty disk.
	// After an error the disk is still empty. The old copy is used up in every case.
	ReuseOldCopy(ctx context.Context, id cluster.InstanceID, d ReplicaDisk, unmirrored []Extent) (bool, error)

	// ServeDifferences returns a second stream to the disk of a stream from ServeReplica. It ends
	// with that stream at the latest.
	ServeDifferences(ctx context.Context, replica net.Conn) (net.Conn, error)

	// SendDifferences wraps a stream from ServeReplica on another host. Until wanted returns false,
	// it compares large writes with the replica through the stream from ServeDifferences, and sends
	// only the blocks that differ. Closing the result closes both streams.
	SendDifferences(replica, differences net.Conn, wanted func() bool) net.Conn
}

// ReplicaLinker is an optional interface of Mirrors that turns a replica into the disks of a guest
// that moves to its host.
type ReplicaLinker interface {
	// LinkReplica makes a disk of a replica the instance's disk for another epoch too, and replaces
	// an existing one. Both are one file afterwards, which has at least minBytes.
	LinkReplica(ctx context.Context, id cluster.InstanceID, d ReplicaDisk, epoch uint64, minBytes int64) error
}

// LUKSHeaders has, for encrypted disks, the bytes of a file that come before its data.
type LUKSHeaders map[DiskID][]byte

// WriteTracker is an optional interface of Mirrors that starts the mirrors of a guest that has just
// arrived, before its replica can be reached.
type WriteTracker interface {
	// Refusers returns, for each disk of a domain, a function that works like Mirrors.Refuse for a
	// mirror that is about to start. An encrypted disk needs the header of its target, which has the
	// key that the mirror will use. The error is ErrUnsupported without it.
	Refusers(ctx context.Context, id cluster.InstanceID, disks []DiskID, headers LUKSHeaders) (map[DiskID]func(context.Context) (net.Conn, error), error)

	// TrackWrites starts mirrors that copy nothing. The guest must be paused, and must not have
	// written since its disks were equal to the targets. After an error, some mirrors may be running.
	TrackWrites(ctx context.Context, id cluster.InstanceID, sockets map[DiskID]string) error
}
