package usage

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/procfs"
	"github.com/prometheus/procfs/blockdevice"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/virt"
)

// sectorBytes is the unit of /proc/diskstats, whatever the sector size of the disk.
const sectorBytes = 512

// A Machine reads the usage of the host that this process runs on.
type Machine struct {
	Proc, Sys string // where procfs and sysfs are mounted
	DataDir   string
	Address   string // the node's IP address
}

// HostUsage implements virt.HostUsageReporter.
func (m Machine) HostUsage(context.Context) (virt.HostUsage, error) {
	proc, err := procfs.NewFS(m.Proc)
	if err != nil {
		return virt.HostUsage{}, err
	}
	stat, err := proc.Stat()
	if err != nil {
		return virt.HostUsage{}, fmt.Errorf("read CPU times: %w", err)
	}
	mem, err := proc.Meminfo()
	if err != nil {
		return virt.HostUsage{}, fmt.Errorf("read memory usage: %w", err)
	}
	if mem.MemTotalBytes == nil || mem.MemAvailableBytes == nil {
		return virt.HostUsage{}, errors.New("read memory usage: MemTotal or MemAvailable is missing")
	}
	var fs unix.Statfs_t
	if err := reclaim.Statfs(m.DataDir, &fs); err != nil {
		return virt.HostUsage{}, fmt.Errorf("read free space of %s: %w", m.DataDir, err)
	}
	// As in df, the blocks that are reserved for root are neither used nor available.
	used := int64(fs.Blocks-fs.Bfree) * int64(fs.Bsize)
	u := virt.HostUsage{
		MemoryTotalBytes: int64(*mem.MemTotalBytes), DiskUsedBytes: used, DiskTotalBytes: used + int64(fs.Bavail)*int64(fs.Bsize),
	}
	t := stat.CPUTotal // User and Nice include the time in guests
	// Milliseconds are exact for the kernel's ticks. The sum may wrap around, which differences survive.
	u.CPUs, u.CPUTime = len(stat.CPU), time.Duration((t.User+t.Nice+t.System+t.IRQ+t.SoftIRQ)*1e3+0.5)*time.Millisecond
	u.MemoryBytes = u.MemoryTotalBytes - int64(*mem.MemAvailableBytes)
	if psi, err := proc.PSIStatsForResource("memory"); err == nil && psi.Some != nil { // A kernel may have it turned off.
		u.MemoryStalled = new(time.Duration(psi.Some.Total) * time.Microsecond)
	}
	u.Disks, u.NICs = m.disks(), m.nics()
	u.DisksUnknown, u.NICsUnknown = len(u.Disks) == 0, len(u.NICs) == 0
	return u, nil
}

// hardware reports whether sysfs links a block device or a network interface to hardware.
// Partitions, RAID, LVM, bridges, bonds, VLANs and taps have no link, and would count bytes twice.
func (m Machine) hardware(class, name string) bool {
	_, err := os.Lstat(filepath.Join(m.Sys, class, name, "device"))
	return err == nil
}

func (m Machine) disks() []virt.DeviceUsage {
	fs, err := blockdevice.NewFS(m.Proc, m.Sys)
	if err != nil {
		return nil
	}
	stats, _ := fs.ProcDiskstats() // without them, the figures are unknown
	var out []virt.DeviceUsage
	for _, d := range stats {
		if m.hardware("block", d.DeviceName) && !nvmePath.MatchString(d.DeviceName) {
			out = append(out, virt.DeviceUsage{
				Name: d.DeviceName, In: d.ReadSectors * sectorBytes, Out: d.WriteSectors * sectorBytes,
				Reads:  virt.Requests{Count: d.ReadIOs, Time: time.Duration(d.ReadTicks) * time.Millisecond},
				Writes: virt.Requests{Count: d.WriteIOs, Time: time.Duration(d.WriteTicks) * time.Millisecond},
			})
		}
	}
	return out
}

// nvmePath matches the paths of a multipath NVMe disk, whose bytes the disk itself counts too.
var nvmePath = lazyregexp.New(`^nvme\d+c\d+n\d+$`)

// nics returns the hardware NICs. A container has none, so there it returns the interface that
// has the node's address.
func (m Machine) nics() []virt.DeviceUsage {
	// The main thread of this process may be in a switch's network namespace at the moment.
	proc, err := procfs.NewFS(filepath.Join(m.Proc, "thread-self"))
	if err != nil {
		return nil
	}
	stats, _ := proc.NetDev() // without them, the figures are unknown
	var out []virt.DeviceUsage
	for name, n := range stats {
		if m.hardware("class/net", name) {
			out = append(out, virt.DeviceUsage{Name: name, In: n.RxBytes, Out: n.TxBytes})
		}
	}
	if len(out) > 0 {
		return out
	}
	if n, ok := stats[interfaceWith(m.Address)]; ok {
		out = append(out, virt.DeviceUsage{Name: n.Name, In: n.RxBytes, Out: n.TxBytes})
	}
	return out
}

// interfaceWith returns the name of the network interface that has an IP address, or "".
func interfaceWith(address string) string {
	ip := net.ParseIP(address)
	all, _ := net.Interfaces() // without them, none is found
	for _, i := range all {
		addresses, _ := i.Addrs()
		if slices.ContainsFunc(addresses, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(ip) }) {
			return i.Name
		}
	}
	return ""
}
