package virt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/kilonova/kilonova/cluster"
)

// ErrNotFound means that the driver has no such domain or disk. Removals never return it: removing
// something that does not exist succeeds, so that a reconciler can retry.
var ErrNotFound = errors.New("no such domain")

// ErrUnavailable says that the hypervisor itself cannot be reached (libvirtd is down or does not answer
// within its deadline). The outcome of the call is unknown; observe before acting again.
var ErrUnavailable = errors.New("hypervisor is unavailable")

// ErrFrozen is the ErrUnavailable of a guest that is frozen because its node has no lease.
var ErrFrozen = fmt.Errorf("the guest is frozen until its node has a lease: %w", ErrUnavailable)

// AllEpochs is higher than any instance's epoch. Pass it to RemoveDisks to cover every epoch.
const AllEpochs uint64 = math.MaxUint64

// Driver is a hypervisor. Every method takes a deadline from ctx and returns when it passes, even when the
// hypervisor hangs; the outcome is then unknown and the error wraps ErrUnavailable.
type Driver interface {
	// Host returns the hypervisor's resources and capabilities. It is called at startup and after
	// each reconnect.
	Host(ctx context.Context) (Host, error)

	// Domains lists every domain that the hypervisor has, running or not, ours or not.
	Domains(ctx context.Context) ([]Domain, error)

	// Build creates the guest's missing disks and config drive, and defines the domain without
	// starting it. Calling it again updates the definition of a domain that is off, and does not
	// change a running one. It never overwrites an existing disk.
	Build(ctx context.Context, g Guest) error

	// Stamp replaces the stamp of a domain, running or not, and changes nothing else.
	Stamp(ctx context.Context, s Stamp) error

	PowerControl
	Devices
	Disks
	Mover
	Inside

	// Remove powers the domain off and deletes its definition. The disks stay.
	Remove(ctx context.Context, id cluster.InstanceID) error

	// RemoveDisks deletes an instance's disks of all epochs up to and including through, except
	// those of the epoch keep (0 for none). The caller must hold a committed tombstone for them. It
	// fails if a defined domain uses one of them. The config drive and the console log are deleted
	// with the last disks.
	RemoveDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error

	// Console opens the guest's serial log at the oldest output that is kept. The reader stops at
	// the current end of the log.
	Console(ctx context.Context, id cluster.InstanceID) (io.ReadCloser, error)

	// Events returns a channel of hints that a domain changed, which Close closes. Events may be
	// lost or duplicated: they only wake the reconciler before its timer does.
	Events() <-chan Event

	// Close releases the connection and leaves every domain running.
	Close() error
}

// VethUser is a Driver that cannot open tap devices. The node gives each switched port a veth pair
// in place of one, and NIC.Tap names the end that the switch keeps.
type VethUser interface {
	UsesVeths()
}

// StopMode says how a domain is powered off.
type StopMode int

const (
	// Destroy cuts the power at once.
	Destroy StopMode = iota
	// Shutdown presses the ACPI power button and returns without waiting for the guest to shut
	// down.
	Shutdown
)

// Event is a hint that a domain changed. An empty ID means that the connection to the hypervisor
// was lost or restored.
type Event struct {
	ID cluster.InstanceID
}

// Host describes a hypervisor's resources and capabilities.
type Host struct {
	Type          string // as Nova names it: "QEMU", "Xen" or "fake"
	Version       int    // major*1,000,000 + minor*1,000 + release, as libvirt counts
	CPU           CPU
	MemoryMiB     int64 // physical memory of the host
	DiskGiB       int64 // size of the file system that holds the disks
	DiskFreeGiB   int64
	KVM           bool            // proved by running a guest, never by the device node alone
	Traits        []string        // standard trait names, e.g. HW_CPU_X86_AVX2
	Bridges       map[string]bool // Linux bridges that exist on the host
	Confinement   string          // "apparmor", "selinux" or "none"; reported, never assumed
	AsRoot        bool            // guests' QEMUs are root
	Unfiltered    bool            // guests' QEMUs may make any system call: they have no seccomp sandbox
	Revives       bool            // guests are started at boot by others than us, wherever they run by now
	EmulatorNames []string        // machine emulators found, e.g. "x86_64"

	UUID string // the machine's system UUID, which libvirt takes from SMBIOS; "": not known

	// Capabilities declares what the driver can do. The cluster refuses the rest before it reaches the driver.
	Capabilities cluster.Capabilities

	Platform cluster.HostPlatform // zero: the driver is no PlatformReporter

	// Inventory has every CPU among the Cores of its cell, and none among the shared ones.
	Inventory cluster.HostInventory
}

// CPU describes the host's processors.
type CPU struct {
	Arch    string // e.g. x86_64
	Model   string // libvirt's name for the host model; "" when unknown
	Vendor  string
	Count   int // logical processors
	Sockets int
	Cores   int // per socket
	Threads int // per core
}
