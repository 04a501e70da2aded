package virt

import (
	"strconv"

	"github.com/kilonova/kilonova/cluster"
)

// Stamp identifies the cluster, instance, generation and epoch that a domain was built for. Drivers
// store it in the domain's metadata and return it from Domains, so that a restarted node recognizes
// its own domains.
type Stamp struct {
	Cluster    string // the cluster's ID; a domain of another cluster is foreign
	Instance   cluster.InstanceID
	Generation uint64 // raised by every change of what the domain should be
	Epoch      uint64 // raised by every change of the node that may run it
}

// Guest is everything that a driver needs to build a domain. The caller has made every choice, and
// has fetched the images that it names.
type Guest struct {
	Stamp       Stamp
	Name        string // display name; free text, may hold anything that a user can type
	VCPUs       int
	MemoryMiB   int64
	Root        RootDisk
	DiskEpoch   uint64    // the epoch for which its own disks were or are made; it names their place
	KeptDisks   bool      // its own disks exist from an earlier epoch, so a missing one is an error
	Rescue      *RootDisk // set: it boots from a disk made from this, and its root is its second disk, unless RescueAs says otherwise
	RescueAs    RescueDevice
	Disks       []Disk            // the others, in the order that the guest sees them
	Kernel      Kernel            // zero: the disk boots by itself
	NICs        []NIC             // in the order that the guest sees them
	ConfigDrive map[string][]byte // path on the drive -> content; nil: no drive
	Properties  map[string]string // image properties that shape hardware: hw_disk_bus, hw_vif_model, hw_machine_type, ...
	Tuning      cluster.Tuning    // what the flavor asks of the hypervisor; the image's properties come first
	Hardware    cluster.Hardware  // what the flavor and the image ask for together; zero: as Properties alone say
	Firmware    GuestFirmware
	Owner       Owner
	Platform    Platform
	Layout      *Layout // nil: the driver chooses the buses and the names of the disks

	Replicated bool // it asks for a replica, whose mirrors copy each buffer before it is written

	Claim   *cluster.HardwareClaim // its NUMA cells, huge pages and devices; nil: none
	Pinning Pinning

	// Overlays are the disks of an instant restore. The guest gets an overlay in place of each, until
	// Overlays.CompleteDisk has succeeded.
	Overlays []DiskID
}

// RootDisk is a qcow2 overlay on a base image that is already on this node.
type RootDisk struct {
	None       bool   // the guest has no root of its own: it boots from a volume
	Base       string // absolute path of the base image; "": an empty disk
	BaseFormat string // "raw" or "qcow2": named, never guessed
	SizeGiB    int64  // virtual size of the overlay; 0: that of the base image

	Subclusters bool // a new overlay is allocated in units of 4 KiB
}

// RescueDevice is how a rescue disk is attached when the guest's other disks keep their positions.
// With the zero value, the rescue disk comes before them.
type RescueDevice struct {
	Kind string // "disk" or "cdrom"
	Bus  string // "virtio", "scsi", ...; "": as the image's properties say
}

// DiskID names a disk of a guest.
type DiskID string

// The IDs of the disks that Build creates. A volume's disk has the ID of the volume.
const (
	DiskRoot      DiskID = "root"
	DiskSwap      DiskID = "swap"
	DiskEphemeral DiskID = "ephemeral" // the first; see EphemeralDisk
	DiskRescue    DiskID = "rescue"
)

// EphemeralDisk returns the ID of ephemeral disk number i, counted from 0: ephemeral, ephemeral1
// and so on.
func EphemeralDisk(i int) DiskID {
	if i == 0 {
		return DiskEphemeral
	}
	return DiskEphemeral + DiskID(strconv.Itoa(i))
}

// Disk is a disk of a guest besides its root. Exactly one of Make and Path says where its data is.
type Disk struct {
	ID       DiskID
	Serial   string // that the guest sees; "": none
	Device   string // wish for the name in the guest, e.g. "vdb"; "": the next one that is free
	Bus      string // "virtio", "scsi", ...; "": as the image's properties say
	Placed   bool   // Device and Bus come from the guest's Layout
	Make     MadeDisk
	Path     string // a volume: absolute path of its file on this node
	Format   string // of Path: "raw" or "qcow2"; named, never guessed
	Boot     bool   // the guest boots from it; its Root is then left out
	ReadOnly bool
	CDROM    bool               // the guest sees a CD-ROM, on a bus that has such
	Shared   bool               // several guests may write to it
	Bounds   cluster.DiskTuning // of a volume; what Build makes has the flavor's
	Secret   []byte             // passphrase of a LUKS volume; nil: it is not encrypted. Never in a log or an error

	Identity      DiskIdentity // its serial number overrides Serial
	AlignDiscards bool         // of a volume; see cluster.HardwareDefaults

	SharedStorage bool // Path is on a file system that other hosts use, too
	Buffered      bool // with SharedStorage: that file system has no direct I/O that guests can use
	Exported      bool // with Buffered: it is local, so other hosts reach it through this host's cache

	// Block marks a Path that is a block device in a SAN pool, and exists only while BlockDevices has it
	// open. While the guest is off, ResizeDisk and Capture may refuse such a disk with ErrNotRunning.
	Block bool

	// RBD is set for a volume in a Ceph pool. Path is then the URI by which qemu-img opens it on this
	// node. While the guest is off, ResizeDisk and Capture may refuse such a disk with ErrNotRunning.
	RBD *RBDImage
}

// MadeDisk is an empty disk that is created and deleted together with the root disk.
type MadeDisk struct {
	SizeMiB int64  // 0: it is not one
	Use     string // "swap" or "ephemeral": it is formatted so
}

// Kernel boots a guest directly, as images with kernel_id and ramdisk_id ask for.
type Kernel struct {
	Path    string // absolute path of the kernel; "": none
	Ramdisk string // absolute path of the initial ramdisk; "": none
	Cmdline string // os_command_line
}

// NIC is a guest's network interface, on a tap device or a virtual function.
type NIC struct {
	Port cluster.PortID
	MAC  string
	MTU  int  // bytes; 0: the tap device's own
	Down bool // it has no link: nothing passes it

	// Tap names a tap device that the caller creates before the guest needs it. The caller also
	// filters and limits its traffic. The device has several queues exactly if the NIC has.
	Tap string

	// Function is the PCI address of a virtual function in Guest.Claim. The guest gets that in place of
	// an emulated NIC, with the MAC and the VLAN. Such a NIC cannot be attached to a running guest.
	Function string
	VLAN     int // 0: untagged

	Model      string // "": as the guest's properties say, or that of its other NICs
	Queues     int    // pairs of queues of a virtio NIC; 0: one
	PackedRing bool   // a virtio NIC uses the packed layout for its queues

	BootOrder int    // as cluster.GuestDisk.BootOrder; it takes effect with Build
	Slot      string // see NICSlot; a NIC that is replaced returns there

	ReceiveRing int // the entries in each receive queue of a virtio NIC; 0: the hypervisor's default
}

// Owner identifies the guest's project, user and flavor in the domain's metadata.
type Owner struct {
	ProjectID, ProjectName string
	UserID, UserName       string
	FlavorName             string
}

// Power is the power state of a domain.
type Power int

// The power states that the reconciler distinguishes.
const (
	PowerUnknown Power = iota
	PowerOff
	PowerRunning
	PowerPaused
	PowerCrashed
	PowerSaved // only wished for: off, with its memory on disk. Observed, that is PowerOff and Domain.Saved
)

// Domain is a domain as a driver observed it.
type Domain struct {
	ID     cluster.InstanceID // the domain's UUID
	Name   string             // the hypervisor's own name for it
	Stamp  Stamp              // zero: it has no Kilonova metadata of ours
	Power  Power
	Reason string // why it is in that state, in the hypervisor's words
	Saved  bool   // it is off and its memory is on disk: Start goes on from there
	Moving bool   // it is in the middle of a live migration, from here or to here, and may yet go away
	Asleep bool   // it counts as running, and its guest has suspended itself to memory; see Waker
	Halted bool   // it is paused because a disk could not be read or written: on a full file system, say. It has lost nothing
	Torn   bool   // it must never resume here, because a migration has handed it over or broke in post-copy; its newest disks are at the destination
	Disks  string // the IDs of its disks besides those that Build makes, sorted and joined with commas; if it is Saved, of those that it goes on with
	NICs   string // the MACs of its cards, sorted and joined with commas
}
