package virt

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// ErrUnsupported says that the hypervisor or the guest cannot do what was asked: it has no guest agent, say.
var ErrUnsupported = errors.New("not supported by the hypervisor or the guest")

// ErrNotRunning says that the domain would have to run for what was asked, and does not.
var ErrNotRunning = errors.New("the domain is not running")

// ErrSplit says that a guest goes on at the destination of its migration already, while the rest of its memory follows.
var ErrSplit = errors.New("the guest is already running at its destination")

// PowerControl switches domains. Every call is idempotent: a domain that is already as asked is not an error. A domain
// that was not built is ErrNotFound.
type PowerControl interface {
	// Start powers the domain on. One with saved memory goes on from it, and the saved memory is gone. An error with code cluster.Unavailable says that
	// somebody else has one of its disks open: it can be started later.
	Start(ctx context.Context, id cluster.InstanceID) error

	// Stop powers the domain off and keeps its definition. Destroy also throws away saved memory.
	Stop(ctx context.Context, id cluster.InstanceID, how StopMode) error

	// Pause halts the guest's processors and keeps its memory. ErrNotRunning when the domain is off.
	Pause(ctx context.Context, id cluster.InstanceID) error

	// Unpause lets a paused guest go on. ErrNotRunning when the domain is off.
	Unpause(ctx context.Context, id cluster.InstanceID) error

	// Save writes the guest's memory to disk, safely, and powers the domain off; Domain.Saved says so. It
	// survives a reboot of the host. ErrNotRunning when the domain is off and has no saved memory.
	Save(ctx context.Context, id cluster.InstanceID) error
}

// Devices changes the devices of a domain that is built: at once when it runs, and in its definition always.
type Devices interface {
	// AttachDisk adds a disk. One that is there under the same ID is not an error: its passphrase, if it has one, is told again.
	AttachDisk(ctx context.Context, id cluster.InstanceID, d Disk) error

	// DetachDisk takes a disk away and returns when the guest has let go of it. One that is not there is not
	// an error. A guest that does not let go before ctx ends keeps it, and that is ErrUnsupported.
	DetachDisk(ctx context.Context, id cluster.InstanceID, disk DiskID) error

	// ResizeDisk tells a running guest that a disk has grown, and grows its file.
	ResizeDisk(ctx context.Context, id cluster.InstanceID, disk DiskID, bytes int64) error

	// AttachNIC adds a card. One that is there with the same MAC is made to have the bridge, the filters and
	// the MTU that n says, as far as that can be done without taking it away.
	AttachNIC(ctx context.Context, id cluster.InstanceID, n NIC) error

	// DetachNIC takes the card with that MAC away, as DetachDisk does a disk. Nothing passes one that the guest keeps.
	DetachNIC(ctx context.Context, id cluster.InstanceID, mac string) error
}

// Firewall keeps what cards let through. Build, AttachNIC and Receive see to it, too, that a card has what NIC.Firewall says. Of what they and Protect
// are told of a port, the latest counts (cluster.Firewall.Index), in whatever order it comes.
type Firewall interface {
	// Protect makes the card with that MAC let through what n.Firewall says, as it runs and in its definition. Connections that a rule let in end with
	// the rule. A domain or a card that is not there is no error. An error leaves the card as it was. For a card that lets everything through, and always
	// did here, nothing is asked of the hypervisor.
	Protect(ctx context.Context, id cluster.InstanceID, n NIC) error

	// Protected lists the ports that this host keeps rules for.
	Protected(ctx context.Context) ([]cluster.PortID, error)

	// Unprotect forgets the rules of a port. It is refused while a domain has a card that needs them.
	Unprotect(ctx context.Context, port cluster.PortID) error
}

// Disks reads and makes the files of an instance's own disks, those that Build makes. Only Capture is for volumes, too.
type Disks interface {
	// Capture writes copies of disks, all as they were at one and the same moment between the call and its return, to new files. The guest may
	// run; quiesce freezes its file systems for that moment, if its agent is there, and a guest without one is captured all the same, unless Copy.Quiesced. A file
	// at one of the paths is overwritten. With an error there may be some of the copies, and they are good for nothing. progress is told per
	// cent, of all of them together. A capture of the same instance that an earlier daemon left behind is ended first.
	Capture(ctx context.Context, id cluster.InstanceID, copies []Copy, quiesce bool, progress func(percent int)) error

	// Export opens the disks of an instance that is off, made for the epoch, for copying to another node.
	Export(ctx context.Context, id cluster.InstanceID, epoch uint64) ([]ExportedDisk, error)

	// Import makes one disk of an instance, for the epoch, from what Export gave elsewhere. The base image of
	// an overlay stands ready at base. A file of an interrupted import is overwritten. The new disk has at
	// least the size asked for.
	Import(ctx context.Context, id cluster.InstanceID, epoch uint64, d ExportedDisk, base RootDisk, minBytes int64) error
}

// Copy is a disk that is captured, and where to.
type Copy struct {
	Disk DiskID
	Path string // absolute

	// Secret is the passphrase of an encrypted disk. Its copy is a LUKS container, as the disk's own file is, with the same passphrase. Nil: the
	// copy is an image in qcow2 without a backing file.
	Secret []byte

	// Quiesced says that the copy is good for nothing unless a running guest's file systems are frozen for it. Where they cannot be, nothing is copied, and
	// that is ErrUnsupported when there is no agent.
	Quiesced bool

	// Reflink makes the copy a reflink of the disk's raw file instead of an image in qcow2, which leaves the disk's mirror running. It
	// is set for all copies of a capture or for none, and only where disk.Reflinks holds for the disk and the path.
	Reflink bool
}

// ExportedDisk is one disk on its way to another node: its data, sparse.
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

// Mover moves running domains.
type Mover interface {
	// Receive prepares this host for a domain that is about to arrive running: it makes the disks that will be
	// filled during the migration and returns what the source has to know. The domain is not defined yet.
	Receive(ctx context.Context, g Guest) (Landing, error)

	// Migrate sends a running domain to where Receive was called. It returns nil when the guest is there and nothing of it is here any
	// more. With Landing.Holds it stands still there, and whoever was told that nil lets it go on (Unpause). On an error, observe: it
	// goes on here, as a rule, and what has landed there stands still. Without Holds it may run in both places then, since a hypervisor
	// that gets no answer cannot know better. progress is told while it goes on.
	Migrate(ctx context.Context, id cluster.InstanceID, l Landing, o MigrateOptions, progress func(cluster.MoveProgress)) error

	// AbortMigrate ends a migration that is under way; the guest goes on here. None under way is not an error, nor is one that broke and left the
	// guest torn (Domain.Torn). ErrSplit when the guest is already running at its destination, and the rest of its memory follows.
	AbortMigrate(ctx context.Context, id cluster.InstanceID) error

	// ForceMigrate lets a migration that does not converge complete, by halting the guest until it has landed. With MigrateOptions.PostCopy, where
	// the hypervisor can do so, the guest goes on at its destination at once instead, and gets the rest of its memory there. It never runs here
	// again from then on. Migrate returns when all is there, with the guest running. Should that break, both ends are torn. None under way is not an error.
	ForceMigrate(ctx context.Context, id cluster.InstanceID) error

	// Sockets names this host's own end points that a migration uses, for the peer that proxies them.
	Sockets() Sockets
}

// Landing is what the destination of a migration tells its source.
type Landing struct {
	Stamp   Stamp             `json:"stamp"`             // that the domain has to carry there
	Disks   map[DiskID]string `json:"disks"`             // path there of each disk
	Bridges map[string]string `json:"bridges"`           // MAC -> bridge there
	Filters map[string]string `json:"filters,omitempty"` // MAC -> what filters the card there, in the words of its hypervisor
	Console string            `json:"console"`           // path there of the console log
	Config  string            `json:"config"`            // path there of the config drive; "": none
	NVRAM   string            `json:"nvram"`             // path there; "": none
	Kernel  string            `json:"kernel,omitempty"`  // path there of the kernel that the guest boots; "": none
	Ramdisk string            `json:"ramdisk,omitempty"` // path there of its ramdisk; "": none

	// Interfaces has each NIC's definition there, by MAC, in the format of the hypervisor. It lets a
	// NIC move from a bridge to a tap device or back.
	Interfaces map[string]string `json:"interfaces,omitempty"`

	// Sources has the source there of each disk in a Ceph pool, in the format of the hypervisor. It has
	// the pool's current monitors and user, and no key.
	Sources map[DiskID]string `json:"sources,omitempty"`

	// Holds says that the guest is to stand still there until Unpause lets it go on. Nodes of older builds do not know that.
	Holds bool `json:"holds,omitempty"`

	// The local end points that reach the destination. The source node fills them in. Memory and NBD lie below
	// Sockets.Dir: the destination's hypervisor listens under the same two paths on its own host.
	Libvirt, Memory, NBD string `json:"-"`
}

// MigrateOptions are the operator's choices.
type MigrateOptions struct {
	CopyDisks    []DiskID      // those that have no file in common with the destination
	AutoConverge bool          // slow the guest down when its memory changes faster than it is sent; a driver may leave it at a wish
	PostCopy     bool          // when forced, go on at the destination before all memory is there (see ForceMigrate); with Landing.Holds only, and a wish as well
	MaxDowntime  time.Duration // 0: the hypervisor's default
	MiBPerSecond int64         // bandwidth; 0: no bound

	// BeforePostCopy, if set, is called when the guest has stopped here for good and is about to
	// resume at the destination in post-copy. The guest is paused until it returns.
	BeforePostCopy func()
}

// MaxSocketPath is how many bytes the path of a UNIX socket may have: the room in sockaddr_un, see unix(7).
const MaxSocketPath = 107

// Sockets are paths of UNIX sockets.
type Sockets struct {
	Libvirt string // of the hypervisor's daemon
	// Dir is where the hypervisor's processes may make and find sockets. Where AppArmor confines them, the names have
	// to end in ".tunnelmigrate.dest.instance-" and the instance's ID.
	Dir string
}

// Inside looks into running domains and talks to their guests.
type Inside interface {
	// Dial connects to a console of a running domain. ErrNotRunning when it is off, ErrUnsupported when it has
	// no such console.
	Dial(ctx context.Context, id cluster.InstanceID, c ConsoleKind) (net.Conn, error)

	// Diagnostics tells what a running domain uses. ErrNotRunning when it is off.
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
