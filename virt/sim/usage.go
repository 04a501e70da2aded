package sim

import (
	"context"
	"hash/fnv"
	"math"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// OpUsage names GuestUsage and HostUsage.
const OpUsage Op = "usage"

// What a guest reads, writes, receives and sends at full load, in bytes per second.
var peakRates = [4]float64{3 << 20, 5 << 20, 2 << 20, 1 << 20}

// A workload is a load between 0 and 1 that is the sum of a constant and two sine waves. Its
// integral has a closed form, so a guest's counters follow from its uptime and need no state.
type workload struct{ mean, phase, slow, fast float64 }

// workloadOf returns the workload of one of an instance's resources, which is the same on every host.
func workloadOf(id cluster.InstanceID, resource int) workload {
	h := fnv.New64a()
	h.Write([]byte{byte(resource)})
	h.Write([]byte(id))
	bits := h.Sum64() * 0x9e3779b97f4a7c15
	part := func(n int) float64 { return float64(uint16(bits>>(16*n))) / math.MaxUint16 }
	return workload{
		mean: 0.04 + 0.4*part(0), phase: 2 * math.Pi * part(1),
		slow: 2 * math.Pi / (900 + 2700*part(2)), fast: 2 * math.Pi / (100 + 200*part(3)),
	}
}

// at returns the load after t seconds.
func (w workload) at(t float64) float64 {
	return w.mean * (1 + 0.6*math.Sin(w.slow*t+w.phase) + 0.3*math.Sin(w.fast*t))
}

// until returns the integral of the load over the first t seconds.
func (w workload) until(t float64) float64 {
	slow := (math.Cos(w.phase) - math.Cos(w.slow*t+w.phase)) / w.slow
	fast := (1 - math.Cos(w.fast*t)) / w.fast
	return w.mean * (t + 0.6*slow + 0.3*fast)
}

// The resources that have a workload, after the four of peakRates.
const (
	cpuResource = len(peakRates) + iota
	memoryResource
)

// ranFor returns for how many seconds the guest has run, and whether it is running or paused.
func (r *record) ranFor(now time.Time) (seconds float64, up bool) {
	if !r.Defined || !r.up() || len(r.Boots) == 0 {
		return 0, false
	}
	return r.Boots[len(r.Boots)-1].uptime(now).Seconds(), true
}

func (r *record) memoryUsed(id cluster.InstanceID, t float64) int64 {
	return int64(float64(r.Machine.MemoryMiB<<20) * (0.3 + 0.5*workloadOf(id, memoryResource).at(t/4)))
}

// diskUsage returns the counters of a disk whose requests all have one size and latency.
func diskUsage(name string, read, written uint64) virt.DeviceUsage {
	requests := func(bytes uint64, each time.Duration) virt.Requests {
		const requestBytes = 16 << 10
		return virt.Requests{Count: bytes / requestBytes, Time: time.Duration(bytes/requestBytes) * each}
	}
	return virt.DeviceUsage{Name: name, In: read, Out: written, Reads: requests(read, 400*time.Microsecond), Writes: requests(written, 2*time.Millisecond)}
}

// GuestUsage implements virt.UsageReporter with figures that vary smoothly and differ between guests.
func (d *Driver) GuestUsage(ctx context.Context) (map[cluster.InstanceID]virt.Usage, error) {
	return act(ctx, d, OpUsage, func() (map[cluster.InstanceID]virt.Usage, error) {
		all, now := make(map[cluster.InstanceID]virt.Usage, len(d.records)), d.cfg.Now()
		for id, r := range d.records {
			t, up := r.ranFor(now)
			if !up {
				continue
			}
			bytes := func(i int) uint64 { return uint64(peakRates[i] * workloadOf(id, i).until(t)) }
			u := virt.Usage{
				Run: r.Boots[len(r.Boots)-1].On.UnixNano(), CPUs: r.Machine.VCPUs, MemoryBytes: r.memoryUsed(id, t),
				CPUTime: time.Duration(float64(r.Machine.VCPUs) * workloadOf(id, cpuResource).until(t) * float64(time.Second)),
				Agent:   true,
				Uptime:  time.Duration(t * float64(time.Second)),
				Disks:   []virt.DeviceUsage{diskUsage("vda", bytes(0), bytes(1))},
			}
			ran := u.CPUTime / time.Duration(max(u.CPUs, 1))
			for thread := range u.CPUs {
				u.VCPUs = append(u.VCPUs, virt.VCPUUsage{Thread: thread, Ran: ran, Waited: ran / 50})
			}
			if len(r.NICs) > 0 {
				u.NICs = []virt.DeviceUsage{{Name: r.NICs[0].MAC, In: bytes(2), Out: bytes(3)}}
			}
			all[id] = u
		}
		return all, nil
	})
}

// FileSystems implements virt.FileSystemReporter with one file system that is partly full.
func (d *Driver) FileSystems(_ context.Context, id cluster.InstanceID) ([]virt.FileSystem, error) {
	const size = 8 << 30
	return []virt.FileSystem{{MountPoint: "/", UsedBytes: uint64(size * workloadOf(id, memoryResource).mean), SizeBytes: size}}, nil
}

// hostCounters add up the work of all guests, including those that have stopped.
type hostCounters struct {
	read       time.Time
	cpuSeconds float64
	bytes      [len(peakRates)]float64
}

// HostUsage implements virt.HostUsageReporter: the host uses what its guests use, and a little more.
func (d *Driver) HostUsage(ctx context.Context) (virt.HostUsage, error) {
	return act(ctx, d, OpUsage, func() (virt.HostUsage, error) {
		now, c, host := d.cfg.Now(), &d.counters, &d.cfg.Host
		elapsed := 0.0
		if !c.read.IsZero() {
			elapsed = max(0, now.Sub(c.read).Seconds())
		}
		c.read = now
		u := virt.HostUsage{MemoryTotalBytes: host.MemoryMiB << 20, DiskTotalBytes: host.DiskGiB << 30, MemoryStalled: new(time.Duration)}
		memory, disk, cpus := u.MemoryTotalBytes/50, u.DiskTotalBytes/100, 0.01*float64(host.CPU.Count)
		for id, r := range d.records {
			for _, f := range r.Storage.Files {
				disk += f.Bytes / 4
			}
			t, up := r.ranFor(now)
			if up {
				memory += r.memoryUsed(id, t)
			}
			if !up || r.Power != virt.PowerRunning {
				continue
			}
			cpus += float64(r.Machine.VCPUs) * workloadOf(id, cpuResource).at(t)
			for i, peak := range peakRates {
				c.bytes[i] += elapsed * peak * workloadOf(id, i).at(t)
			}
		}
		c.cpuSeconds += elapsed * min(cpus, float64(host.CPU.Count))
		u.CPUs, u.CPUTime = host.CPU.Count, time.Duration(c.cpuSeconds*float64(time.Second))
		u.MemoryBytes, u.DiskUsedBytes = min(memory, u.MemoryTotalBytes), min(disk, u.DiskTotalBytes)
		u.Disks = []virt.DeviceUsage{diskUsage("sda", uint64(c.bytes[0]), uint64(c.bytes[1]))}
		u.NICs = []virt.DeviceUsage{{Name: "eth0", In: uint64(c.bytes[2]), Out: uint64(c.bytes[3])}}
		return u, nil
	})
}
