package virt

import (
	"context"
	"errors"
)

// ErrCopiesDiffer means that blocks which the guest has discarded may have been zeroed in only one copy of a disk.
var ErrCopiesDiffer = errors.New("the freeing of discarded blocks was interrupted")

// SpaceReclaimer is an optional interface of a WriteRecorder and AheadSender whose mirrors ignore discards.
type SpaceReclaimer interface {
	// ReclaimSpace zeroes and frees some blocks that a running guest has discarded, in the disks and in their current
	// replica. It returns within about a second if the replica answers, and reports whether blocks are left.
	// After ErrCopiesDiffer, the replica has to become stale. A later process returns that error, too.
	ReclaimSpace(ctx context.Context, p CopyPair, disks []DiskID) (more bool, err error)
}
