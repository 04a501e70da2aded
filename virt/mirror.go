package virt

import (
	"context"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// MirrorState is the state of the mirror of one disk.
type MirrorState int

// The states of a mirror.
const (
	MirrorNone    MirrorState = iota // there is none: it was not begun, was ended, or the guest is off
	MirrorCopying                    // what was on the disk before is still being copied, or something was refused, and waits for CatchUp
	MirrorReady                      // the other side has all, or, after CatchUp, gets the rest, and every write of the guest waits until it has that, too
)

// Backlog tracks the unanswered requests on one connection between a hypervisor and a mirror's
// target. The caller passes it each piece of the stream before forwarding that piece, and does not
// call it concurrently.
type Backlog interface {
	// Asked records data that the hypervisor sends.
	Asked(piece []byte)
	// Answered records data that the target sends, and reports whether a request is still
	// unanswered.
	Answered(piece []byte) (open bool)
}

// Lockstep is the Backlog of a hypervisor that waits for each reply before its next request.
type Lockstep struct{}

// Asked implements Backlog.
func (Lockstep) Asked([]byte) {}

// Answered implements Backlog.
func (Lockstep) Answered([]byte) bool { return false }

// Mirrors is an optional interface of a Driver that synchronously replicates a running guest's
// disks to a target on another host.
//
// From MirrorReady until EndMirror, a write is acknowledged to the guest only after the target has
// stored it durably. If the connection is lost, the guest's writes to that disk block while the
// hypervisor keeps reconnecting to the same socket, and it then resends the unanswered writes. The
// caller can therefore block the guest's writes by not serving the socket, and they stay blocked if
// the caller's process exits.
//
// If the socket is served with Refuse, the guest continues without the target. The hypervisor
// tracks the writes that the target misses, and CatchUp sends them.
//
// Detaching, growing or capturing a disk ends its mirror. The caller must first have recorded that
// the replica is no longer current.
type Mirrors interface {
	// Mirror starts mirroring disks of a running domain, each to its UNIX socket on this host. The
	// caller connects the socket to a stream from ServeReplica on another host. A mirror that is
	// already running is not an error. After an error, some mirrors may be running. The error is
	// ErrNotRunning if the domain is off. With no sockets, Mirror only checks that mirroring is
	// possible, and ErrUnsupported is permanent.
	Mirror(ctx context.Context, id cluster.InstanceID, sockets map[DiskID]string) error

	// StartMirrored powers on a domain that is off, and mirrors its disks from before the guest's
	// first write. There is no initial copy, so each target must equal its disk, as it does after a
	// clean disconnect (see Farewell). After an error the domain is off, or may be paused if the
	// hypervisor does not respond or has restored its saved memory. If the domain was started by someone else in the meantime, that
	// is an error and the domain keeps running.
	StartMirrored(ctx context.Context, id cluster.InstanceID, sockets map[DiskID]string) error

	// Marks returns the DiskMark of each given disk of a domain. It fails for a domain that is off
	// if a write to its local disk failed during its last run. That write may be partly on the disk
	// and is not on the target, even if the hypervisor disconnected cleanly.
	Marks(ctx context.Context, id cluster.InstanceID, disks []DiskID) (map[DiskID]DiskMark, error)

	// Farewell reports whether the last data that the hypervisor sent on a socket is a clean
	// disconnect, after which every write that it began is on both sides. After an abrupt
	// disconnect, the disk may have writes that the target lacks. None of those was acknowledged to
	// the guest.
	Farewell(last []byte) bool

	// Backlog returns a Backlog for a connection that the hypervisor has just opened to a socket.
	Backlog() Backlog

	// Mirrored returns the state of each mirrored disk, and omits the other disks. The error is
	// ErrNotRunning if the domain is off or does not exist, so that nothing writes to the disks.
	Mirrored(ctx context.Context, id cluster.InstanceID) (map[DiskID]MirrorState, error)

	// EndMirror ends all mirrors of a domain, and lets the guest write without the targets. It
	// waits for replies and for copies in flight, so the caller must serve the sockets until it
	// returns, if only with Discard. It is not an error if there is no mirror.
	EndMirror(ctx context.Context, id cluster.InstanceID) error

	// CatchUp makes the hypervisor resend the refused writes, and reports whether the target has
	// caught up. From then on, every write of the guest waits for the target again. If it returns
	// false, call it again. Every connection that refused a write must be closed first.
	CatchUp(ctx context.Context, id cluster.InstanceID) (bool, error)

	// MakeReplica creates an empty replica disk, and replaces an existing one. It fails if a domain
	// on this host uses the disk.
	MakeReplica(ctx context.Context, id cluster.InstanceID, d ReplicaDisk) error

	// ServeReplica returns a stream that writes the data from another host's Mirror to a replica
	// disk, and acknowledges each write once it is durable. If a write fails, the stream breaks
	// without further replies. After its Close returns, nothing writes to the disk.
	ServeReplica(ctx context.Context, id cluster.InstanceID, d ReplicaDisk) (net.Conn, error)

	// Discard returns a stream that acknowledges a mirror's writes as a replica would, and discards
	// them. It replaces an abandoned replica until EndMirror returns, because a hypervisor that
	// waits for a reply may not process other commands.
	Discard(ctx context.Context) (net.Conn, error)

	// Refuse returns a stream that answers a mirror's writes with errors. It replaces a replica
	// that is out of date and will be resynchronized.
	Refuse(ctx context.Context) (net.Conn, error)
}

// DiskMark is a fingerprint of a disk's file. Two marks are equal if the file was neither written
// nor replaced between them.
type DiskMark struct {
	File    string    // which file it is; stays the same when it is written to
	Size    int64     // in bytes
	Written time.Time // when it was written to last; zero: not known
	Changed time.Time // when anything of the file was changed last

	Linked bool `json:"-"` // it has another name, whose removal will change Changed
}

// ReplicaDisk is one disk of a replica: either a volume, or a disk as Build would create it for the
// epoch, without the guest's writes.
type ReplicaDisk struct {
	ID    DiskID
	Epoch uint64
	Root  RootDisk // of DiskRoot
	Make  MadeDisk // of the others
	Path  string   // of a volume: absolute path of its file, which is raw, and which MakeReplica does not make
}

// MirrorJoiner is an optional interface of Mirrors for volumes that join a replica.
type MirrorJoiner interface {
	// MirrorUnwritten starts a mirror that copies nothing, unless the guest has written to the disk since it
	// got it. The guest pauses briefly. After an error the mirror may be running.
	MirrorUnwritten(ctx context.Context, id cluster.InstanceID, disk DiskID, socket string) (started bool, err error)
}

// MirrorEnder is an optional interface of Mirrors for volumes that leave a replica.
type MirrorEnder interface {
	// EndDiskMirror is Mirrors.EndMirror for one disk. It may fail while the mirror is still ending,
	// and can be repeated.
	EndDiskMirror(ctx context.Context, id cluster.InstanceID, disk DiskID) error
}
