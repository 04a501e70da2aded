package virt

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// ErrUnsupported means that the hypervisor or the guest cannot do what was requested, for example
// because the guest has no agent.
var ErrUnsupported = errors.New("not supported by the hypervisor or the guest")

// ErrNotRunning means that the call needs a running domain, and the domain is not running.
var ErrNotRunning = errors.New("the domain is not running")

// ErrSplit means that a migration is in post-copy: the guest already runs at the destination while
// the rest of its memory is transferred.
var ErrSplit = errors.New("the guest is already running at its destination")

// PowerControl changes the power state of domains. Every call is idempotent: a domain that is
// already in the requested state is not an error. The error is ErrNotFound if the domain was not
// built.
type PowerControl interface {
	// Start powers the domain on. A domain with saved memory resumes from it, and the saved memory
	// is deleted. An error with the code cluster.Unavailable means that another process has one of
	// its disks open, and that the call can be retried later.
	Start(ctx context.Context, id cluster.InstanceID) error

	// Stop powers the domain off and keeps its definition. Destroy also throws away saved memory.
	Stop(ctx context.Context, id cluster.InstanceID, how StopMode) error

	// Pause halts the guest's processors and keeps its memory. ErrNotRunning when the domain is off.
	Pause(ctx context.Context, id cluster.InstanceID) error

	// Unpause resumes a paused guest. The error is ErrNotRunning if the domain is off.
	Unpause(ctx context.Context, id cluster.InstanceID) error

	// Save writes the guest's memory durably to disk and powers the domain off, which sets
	// Domain.Saved. The saved memory survives a reboot of the host. The error is ErrNotRunning if
	// the domain is off and has no saved memory.
	Save(ctx context.Context, id cluster.InstanceID) error
}

// Devices changes the devices of a built domain. Each change applies to its definition, and
// immediately to the guest if that is running.
type Devices interface {
	// AttachDisk adds a disk. If a disk with that ID is already attached, it succeeds and only
	// gives the hypervisor the disk's passphrase again, if there is one.
	AttachDisk(ctx context.Context, id cluster.InstanceID, d Disk) error

	// DetachDisk removes a disk, and returns when the guest has released it. A disk that is not
	// attached is not an error. If the guest does not release it before ctx is done, it stays
	// attached and the error is ErrUnsupported.
	DetachDisk(ctx context.Context, id cluster.InstanceID, disk DiskID) error

	// ResizeDisk tells a running guest that a disk has grown, and grows its file.
	ResizeDisk(ctx context.Context, id cluster.InstanceID, disk DiskID, bytes int64) error

	// AttachNIC adds a NIC. If one with that MAC exists, it is updated to the link state and
	// MTU of n, as far as that is possible without detaching it.
	AttachNIC(ctx context.Context, id cluster.InstanceID, n NIC) error

	// DetachNIC removes the NIC with that MAC, like DetachDisk. If the guest does not release the
	// NIC, the driver tries to keep its link down.
	DetachNIC(ctx context.Context, id cluster.InstanceID, mac string) error
}

// Disks reads and creates the files of an instance's own disks, which are those that Build creates.
// Only Capture also works on volumes.
type Disks interface {
	// Capture copies disks to new files. All copies show the same point in time, between the call
	// and its return, and the guest may be running. With quiesce, the guest agent freezes the file
	// systems for that point. A guest without an agent is captured anyway, unless Copy.Quiesced is
	// set.
	//
	// Existing files at the paths are overwritten. After an error some files may exist, and must
	// not be used. progress receives the percentage of all copies together. A capture of the same
	// instance that an earlier daemon process left behind is ended first.
	Capture(ctx context.Context, id cluster.InstanceID, copies []Copy, quiesce bool, progress func(percent int)) error

	// Export opens an instance's disks of the given epoch, for copying to another node. The
	// instance must be off.
	Export(ctx context.Context, id cluster.InstanceID, epoch uint64) ([]ExportedDisk, error)

	// Import creates one disk of an instance for the given epoch, from the result of Export on
	// another node. The base image of an overlay must already be at base. A file from an
	// interrupted import is overwritten. The new disk has at least the requested size.
	Import(ctx context.Context, id cluster.InstanceID, epoch uint64, d ExportedDisk, base RootDisk, minBytes int64) error
}

// Copy names a disk to capture and the path of its copy.
type Copy struct {
	Disk DiskID
	Path string // absolute

	// Secret is the passphrase of an encrypted disk, whose copy is a LUKS container with the same
	// passphrase. If Secret is nil, the copy is a qcow2 image without a backing file.
	Secret []byte

	// Quiesced requires the file systems of a running guest to be frozen for the copy. If they
	// cannot be, nothing is copied. The error is ErrUnsupported if the guest has no agent.
	Quiesced bool

	// Reflink makes the copy a reflink of the disk's raw file instead of an image in qcow2.
	// It is set only where disk.Reflinks holds for the disk and the path.
	Reflink bool

	// KeepMirror has no effect, because every capture leaves mirrors running.
	KeepMirror bool
}

// ExportedDisk is the sparse data of one disk that is being copied to another node.
type ExportedDisk struct {
	ID      DiskID
	Format  string // "qcow2" or "raw"
	Overlay bool   // it lies on the instance's base image, and only what differs from it is in Extents
	Bytes   int64  // size of the file
	File    io.ReaderAt
	Extents []Extent // the parts of the file that hold data, ascending; the rest reads as zeros
	Close   func() error
}

// Extent is a range of a file, in bytes.
type Extent struct{ Offset, Length int64 }

// Mover live-migrates running domains.
type Mover interface {
	// Receive prepares this host for an incoming live migration. It creates the disks that the
	// migration fills, and returns what the source needs to know. It does not define the domain.
	Receive(ctx context.Context, g Guest) (Landing, error)

	// Migrate live-migrates a running domain to the host on which Receive was called, and calls
	// progress while it runs. It returns nil once the guest is at the destination and the domain is
	// gone from this host. With Landing.Holds the guest arrives paused, and the caller has it
	// resumed with Unpause after a nil result.
	//
	// After an error, observe the domain. Normally the guest keeps running here, and a copy that
	// reached the destination stays paused. Without Holds it may run on both hosts, because a
	// hypervisor that gets no reply cannot know the outcome.
	Migrate(ctx context.Context, id cluster.InstanceID, l Landing, o MigrateOptions, progress func(cluster.MoveProgress)) error

	// AbortMigrate cancels a migration in progress, and the guest keeps running here. It is not an
	// error if there is none, or if one failed in post-copy (Domain.Torn). The error is ErrSplit if
	// the guest already runs at the destination in post-copy.
	AbortMigrate(ctx context.Context, id cluster.InstanceID) error

	// ForceMigrate completes a migration that does not converge, by pausing the guest until it has
	// arrived. It is not an error if no migration is in progress.
	//
	// With MigrateOptions.PostCopy, if the hypervisor supports it, the guest instead resumes at the
	// destination immediately and fetches the rest of its memory from there. It never runs on this
	// host again. Migrate returns when all memory has arrived, with the guest running. If post-copy
	// fails, Domain.Torn is set at both ends.
	ForceMigrate(ctx context.Context, id cluster.InstanceID) error

	// Sockets returns this host's endpoints for migrations, for the peer that proxies them.
	Sockets() Sockets
}

// MigrationAdapter is an optional interface of a driver whose hypervisor would refuse guests as
// another version describes them.
type MigrationAdapter interface {
	// AdaptMigration wraps a connection to Sockets.Libvirt that carries the calls of a migration's source.
	AdaptMigration(daemon net.Conn) net.Conn
}

// Landing is what the destination of a migration tells its source.
type Landing struct {
	Stamp   Stamp             `json:"stamp"`             // that the domain has to carry there
	Disks   map[DiskID]string `json:"disks"`             // path there of each disk
	Console string            `json:"console"`           // path there of the console log
	Config  string            `json:"config"`            // path there of the config drive; "": none
	NVRAM   string            `json:"nvram"`             // path there; "": none
	Kernel  string            `json:"kernel,omitempty"`  // path there of the kernel that the guest boots; "": none
	Ramdisk string            `json:"ramdisk,omitempty"` // path there of its ramdisk; "": none

	// Interfaces has each NIC's definition there, by MAC, in the format of the hypervisor.
	Interfaces map[string]string `json:"interfaces,omitempty"`

	// Definition is the whole domain there, in the format of a hypervisor that needs none of the above.
	Definition string `json:"definition,omitempty"`

	// Sources has the source there of each disk in a Ceph pool, in the format of the hypervisor. It has
	// the pool's current monitors and user, and no key.
	Sources map[DiskID]string `json:"sources,omitempty"`

	// Layers has the block devices that the destination holds for each disk in a SAN pool.
	Layers map[DiskID]BlockLayers `json:"layers,omitempty"`

	// Caches has the cache mode there of each disk that is a file.
	Caches map[DiskID]string `json:"caches,omitempty"`

	// Pinning is where the guest's threads and memory are there.
	Pinning Pinning `json:"pinning,omitzero"`

	// IOThread means that the guest's virtio disks have an I/O thread there.
	IOThread bool `json:"io_thread,omitempty"`

	// OnReplica means that the disks there are the guest's replica, so that they must not be copied.
	OnReplica bool `json:"on_replica,omitempty"`

	// Holds keeps the guest paused at the destination until Unpause.
	Holds bool `json:"holds,omitempty"`

	// These are the local endpoints that lead to the destination, and the source node fills them
	// in. Memory and NBD are in Sockets.Dir, and the destination's hypervisor listens at the same
	// two paths on its own host.
	Libvirt, Memory, NBD string `json:"-"`
}

// MigrateOptions are the operator's choices.
type MigrateOptions struct {
	CopyDisks    []DiskID      // those that have no file in common with the destination
	AutoConverge bool          // slow the guest down when its memory changes faster than it is sent; a driver may leave it at a wish
	PostCopy     bool          // when forced, go on at the destination before all memory is there (see ForceMigrate); with Landing.Holds only, and a wish as well
	MaxDowntime  time.Duration // 0: the hypervisor's default
	MiBPerSecond int64         // bandwidth; 0: no bound

	// Mirrored are the disks whose mirrors keep running, because their targets are the files that the
	// guest has at the destination. If there are none, all mirrors are ended first.
	Mirrored []DiskID

	// BeforePostCopy, if set, is called when the guest has stopped here for good and is about to
	// resume at the destination in post-copy. The guest is paused until it returns.
	BeforePostCopy func()

	// HandOver, if set, may be called once before Migrate returns, with Landing.Holds only. The guest has
	// then arrived paused and is Torn here, so the caller may resume it there, whatever Migrate returns.
	HandOver func()

	// SendChanges, if set, may be called once before HandOver, with data for ChangeMover.ReceiveChanges
	// at the destination. Its error does not affect the migration.
	SendChanges func(data []byte) error

	// Streams is the number of connections for the memory; 0: the driver chooses. They must reach the
	// destination in the order in which they were opened.
	Streams int
}

// MaxSocketPath is the maximum length of a UNIX socket's path in bytes; see sockaddr_un in unix(7).
const MaxSocketPath = 107

// Sockets are paths of UNIX sockets.
type Sockets struct {
	Libvirt string // of the hypervisor's daemon
	// Dir is where the hypervisor's processes may make and find sockets. Where AppArmor confines them, the names have
	// to end in ".tunnelmigrate.dest.instance-" and the instance's ID.
	Dir string
}

// Inside gives access to the consoles, statistics and guest agents of running domains.
type Inside interface {
	// Dial connects to a console of a running domain. ErrNotRunning when it is off, ErrUnsupported when it has
	// no such console.
	Dial(ctx context.Context, id cluster.InstanceID, c ConsoleKind) (net.Conn, error)

	// Diagnostics returns the resource usage of a running domain, or ErrNotRunning if it is off.
	Diagnostics(ctx context.Context, id cluster.InstanceID) (cluster.Diagnostics, error)

	// SetPassword sets a user's password through the guest agent. ErrUnsupported without an agent.
	SetPassword(ctx context.Context, id cluster.InstanceID, user, password string) error

	// Crash sends the guest a non-maskable interrupt, on which it dumps its memory if it is set up to.
	Crash(ctx context.Context, id cluster.InstanceID) error
}

// ConsoleKind is a kind of console that one can connect to.
type ConsoleKind string

// The consoles that guests have.
const (
	ConsoleVNC    ConsoleKind = "vnc"    // RFB
	ConsoleSerial ConsoleKind = "serial" // the bytes of the first serial port
)
