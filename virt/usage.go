package virt

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// UsageReporter is a Driver that reports what its guests use.
type UsageReporter interface {
	// GuestUsage returns the counters of every running or paused guest. A guest that is busy with
	// another operation does not delay the call: the figures that it cannot give are unknown.
	GuestUsage(ctx context.Context) (map[cluster.InstanceID]Usage, error)
}

// FileSystemReporter is a Driver that asks guests' agents about their file systems.
type FileSystemReporter interface {
	// FileSystems returns at most MaxFileSystems writable file systems of a guest, the fullest first.
	// Their mount points are distinct. It gives up on an agent after some seconds.
	FileSystems(ctx context.Context, id cluster.InstanceID) ([]FileSystem, error)
}

// MaxFileSystems limits what one guest adds to the memory and the metrics of its node.
const MaxFileSystems = 16

// A FileSystem is as its guest reports it, which need not be true.
type FileSystem struct {
	MountPoint           string // printable, and of a limited length
	UsedBytes, SizeBytes uint64 // as in df, without what is reserved for root; the size is not 0
}

// Fullness returns the used share, from 0 to 1.
func (f FileSystem) Fullness() float64 { return float64(f.UsedBytes) / float64(f.SizeBytes) }

// HostUsageReporter is a Driver whose host is not the machine that this process runs on.
type HostUsageReporter interface {
	HostUsage(ctx context.Context) (HostUsage, error)
}

// Usage is one reading of the counters of a guest or a host. A counter may start again from zero
// at any time, so only the difference between two readings has a meaning.
type Usage struct {
	Run         int64         // differs between readings if the guest was started again in between
	CPUs        int           // 0: CPUTime is unknown
	CPUTime     time.Duration // summed over all CPUs
	MemoryBytes int64         // in use; 0: unknown
	Uptime      time.Duration // of a guest, since it started on this host; 0: unknown
	Agent       bool          // a guest agent is connected

	VCPUs    []VCPUUsage // empty: unknown
	CPULimit float64     // the share of its time that each vCPU may run; 0: there is no limit

	Disks, NICs               []DeviceUsage
	DisksUnknown, NICsUnknown bool

	// Partial says that memory and disks are unknown because the driver reads them less often.
	Partial bool
}

// VCPUUsage counts how long the thread of a vCPU ran, and how long it was ready but had no CPU.
type VCPUUsage struct {
	Thread      int
	Ran, Waited time.Duration
}

// DeviceUsage counts the bytes that passed a disk or a NIC, as its guest or host sees them.
type DeviceUsage struct {
	Name string // of a guest's NIC, its MAC address
	In   uint64 // read, or received
	Out  uint64 // written, or sent

	Reads, Writes, Flushes Requests // of a disk

	Limit cluster.DiskTuning // the driver knows only those of disks
}

// Requests counts the completed requests of one kind.
type Requests struct {
	Count uint64
	Time  time.Duration // from submission to completion, summed over all; 0: unknown
}

// HostUsage is one reading of the counters of a host.
type HostUsage struct {
	Usage
	MemoryTotalBytes int64
	DiskUsedBytes    int64 // of the file system that holds the guests' disks
	DiskTotalBytes   int64

	MemoryStalled *time.Duration // how long some process has waited for memory; nil: unknown
}
