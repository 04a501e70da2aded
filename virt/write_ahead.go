package virt

import (
	"context"
	"io"

	"github.com/kilonova/kilonova/cluster"
)

// AheadSender is an optional interface of Mirrors that sends a write to the replica while the local disk
// is still writing it. All that Mirrors promises stays true.
type AheadSender interface {
	// SendAhead returns what carries a connection that a mirror has just opened. It adds early copies of the
	// guest's writes to it while wanted returns true, which must not block.
	SendAhead(id cluster.InstanceID, disk DiskID, replica, mirror io.Writer, wanted func() bool) AheadStream

	// AdjustSendingAhead begins early copies for those disks of a running guest whose recent writes would
	// have gained from them, and ends them for the others. If that changes anything, the guest's requests
	// are completed first, so the replica must be answering.
	AdjustSendingAhead(ctx context.Context, id cluster.InstanceID, disks []DiskID) error
}

// AheadStream is the result of SendAhead. One goroutine may call Requests, and another Replies. After an
// error, the caller closes the connection.
type AheadStream interface {
	// Requests takes the next piece of the mirror's stream.
	Requests(piece []byte) error
	// Replies takes the next piece of the replica's stream.
	Replies(piece []byte) error
	// Close makes a call of Requests return that waits for a reply.
	Close()
}

// FlushFollower is an optional interface of an AheadSender that is also a WriteRecorder. It lets a replica answer
// writes from its caches, and sync when the guest flushes. The replica still has every acknowledged write unless
// its host fails, and every flushed one in any case.
//
// If a connection ends before the replica has synced, the guest's flushes wait until ForgetLostWrites is called,
// also under a later daemon. The caller first commits that the replica is not current.
type FlushFollower interface {
	// SyncAtFlush says for each disk whether its present connection defers syncs. It is called before
	// AdjustSendingAhead, which then sends the writes of such disks ahead however fast they are.
	SyncAtFlush(id cluster.InstanceID, disks map[DiskID]bool) error

	// SyncReplica ends that for a disk, and returns nil when its replica has synced every write.
	SyncReplica(ctx context.Context, id cluster.InstanceID, disk DiskID) error

	// LostWrites reports whether a disk's replica may lack acknowledged writes of which its mirror does not know.
	LostWrites(id cluster.InstanceID, disk DiskID) bool

	// ForgetLostWrites makes LostWrites false for all disks. A new mirror of a disk does so, too.
	ForgetLostWrites(id cluster.InstanceID) error

	// OweRecent makes all marked regions of a running guest owed ones, which includes all lost writes. Its
	// mirrors must be refused. The error is ErrNotFound if a record cannot be trusted.
	OweRecent(ctx context.Context, p CopyPair, disks []DiskID) error
}
