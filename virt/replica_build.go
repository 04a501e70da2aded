package virt

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/cluster"
)

// MirrorPacer is an optional interface of Mirrors that measures and limits what they copy in the
// background. The guest's own writes are never limited.
type MirrorPacer interface {
	// PaceMirrors limits the mirrors of a running guest to bytesPerSecond together, or with 0 lifts the
	// limit. It returns the bytes that they have yet to copy. Call it regularly, so that the share of a
	// disk that is complete goes to the others.
	PaceMirrors(ctx context.Context, id cluster.InstanceID, bytesPerSecond int64) (left int64, err error)
}

// StoppedSender is an optional interface of Mirrors that fills the replica of a guest that is off.
type StoppedSender interface {
	// OpenStopped opens a disk of a domain. It takes no lock, so that the guest can start at any time.
	// What was sent is valid only if the disk's DiskMark has not changed since OpenStopped returned.
	OpenStopped(ctx context.Context, id cluster.InstanceID, disk DiskID) (StoppedDisk, error)
}

// StoppedDisk is a disk that is being sent to its replica.
type StoppedDisk interface {
	// Send durably writes what Mirror would to a stream from ServeReplica, with the disk.CopyOptions of
	// ctx. A Resyncer also needs the stream from ServeDifferences. The caller closes both, also when ctx
	// ends. After an error, the next call continues near the same place.
	Send(ctx context.Context, replica, differences net.Conn) error

	// Left returns the bytes that remain. It may be called during Send.
	Left() int64

	Close() error
}

// MirrorGrower is an optional interface of Mirrors that extends a disk and its replica together.
type MirrorGrower interface {
	// GrowMirrored extends a running guest's disk whose mirror is in sync, and continues the mirror
	// without a copy. The next connection to the socket must reach a disk of the new size. After an
	// error the target may lack writes, even if a mirror is running.
	GrowMirrored(ctx context.Context, id cluster.InstanceID, disk DiskID, bytes int64, socket string) error

	// GrowReplica extends a disk of a replica that is not a volume, unless it has that size. No stream
	// to it may be open.
	GrowReplica(ctx context.Context, id cluster.InstanceID, d ReplicaDisk, bytes int64) error
}

// DiskTimer is a Driver that tells how long its guests wait for their disks.
type DiskTimer interface {
	// DiskRequests counts the reads, writes and flushes of each running guest since its start. It leaves
	// out a guest that is busy with another operation.
	DiskRequests(ctx context.Context) (map[cluster.InstanceID]Requests, error)
}
