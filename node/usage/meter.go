package usage

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

// A meter turns the readings of one guest or host into rates, and into totals that never fall.
type meter struct {
	run         int64
	cpuRead     time.Time // zero: there is no earlier reading
	cpuTime     time.Duration
	cpuTotal    time.Duration
	processCPU  float64 // the latest share of the vCPUs that all of QEMU's threads used
	memoryBytes int64
	uptime      time.Duration
	disks, nics deviceMeter
	vcpus       vcpuMeter
	seconds     [seriesCount]float64 // the sums over time of the series that are shares of time
	previous    sample               // without repeated values
	latest      sample               // with them
}

// read takes a reading and returns the rates since the previous one. Rates are unknown for the
// first reading of a run. A partial reading repeats what the one before it measured.
func (m *meter) read(u virt.Usage, now time.Time) sample {
	if u.Run != m.run || m.cpuRead.IsZero() {
		m.previous = unknownSample()
	}
	if u.Run != m.run {
		m.run, m.cpuRead, m.disks.read, m.nics.read = u.Run, time.Time{}, time.Time{}, time.Time{}
		m.vcpus = vcpuMeter{waited: m.vcpus.waited}
	}
	m.uptime = u.Uptime
	s := unknownSample()
	if u.CPUs > 0 {
		if used := u.CPUTime - m.cpuTime; !m.cpuRead.IsZero() && now.After(m.cpuRead) && used >= 0 {
			m.cpuTotal += used
			// A guest's CPU time includes the emulation of its devices, so it can exceed its vCPUs.
			s[cpu] = min(1, used.Seconds()/now.Sub(m.cpuRead).Seconds()/float64(u.CPUs))
		}
		m.cpuRead, m.cpuTime = now, u.CPUTime
	}
	var ran float64
	ran, s[cpuWait], s[cpuThrottled] = m.vcpus.advance(u, now)
	m.processCPU = s[cpu]
	if !math.IsNaN(ran) { // The other threads do the host's work, such as encrypting packets.
		s[cpu] = ran
	}
	if u.MemoryBytes > 0 {
		m.memoryBytes, s[memory] = u.MemoryBytes, float64(u.MemoryBytes)
	}
	if !u.DisksUnknown {
		if d, seconds := m.disks.advance(u.Disks, now); seconds > 0 {
			s[diskRead], s[diskWrite] = float64(d.In)/seconds, float64(d.Out)/seconds
			setRequests(d.Reads, seconds, &s[readIOPS], &s[readLatency])
			setRequests(d.Writes, seconds, &s[writeIOPS], &s[writeLatency])
			setRequests(d.Flushes, seconds, &s[flushIOPS], &s[flushLatency])
			s[diskThrottled] = throttled(m.disks.limitUsed)
		}
	}
	if !u.NICsUnknown {
		if d, seconds := m.nics.advance(u.NICs, now); seconds > 0 {
			s[networkIn], s[networkOut] = float64(d.In)/seconds, float64(d.Out)/seconds
			s[networkThrottled] = throttled(m.nics.limitUsed)
		}
	}
	measured := s
	if u.Partial {
		for _, series := range []int{memory, diskRead, diskWrite, readIOPS, writeIOPS, readLatency, writeLatency, flushIOPS, flushLatency, diskThrottled} {
			s[series] = m.previous[series]
		}
	}
	m.previous, m.latest = measured, s
	return s
}

// record completes the latest sample with figures from other sources, and counts the time that it covers.
func (m *meter) record(s sample, covers time.Duration) {
	m.latest = s
	for _, series := range []int{cpuThrottled, diskThrottled, networkThrottled, replicaWait} {
		if !math.IsNaN(s[series]) {
			m.seconds[series] += s[series] * covers.Seconds()
		}
	}
}

// highest returns the highest value that is not NaN, or else NaN.
func highest(values ...float64) float64 { return slices.MaxFunc(values, cmp.Compare) }

// load returns the latest rates and memory.
func (m *meter) load() peer.GuestLoad {
	s := &m.latest
	known := func(series int, v float64) *float64 {
		if math.IsNaN(v) {
			return nil
		}
		return new(rounded(series, v))
	}
	var waited, timed float64 // microseconds and requests per second
	for iops, latency := range map[int]int{readIOPS: readLatency, writeIOPS: writeLatency} {
		if !math.IsNaN(s[latency]) {
			waited, timed = waited+s[iops]*s[latency], timed+s[iops]
		}
	}
	return peer.GuestLoad{
		CPU: known(cpu, m.processCPU), Memory: m.memoryBytes,
		Disk: known(diskRead, s[diskRead]+s[diskWrite]), Network: known(networkIn, s[networkIn]+s[networkOut]),
		IOPS: known(readIOPS, s[readIOPS]+s[writeIOPS]), Latency: known(readLatency, waited/timed),
		CPUWait: known(cpuWait, s[cpuWait]), Throttled: known(cpuThrottled, highest(s[cpuThrottled], s[diskThrottled], s[networkThrottled])),
		ReplicaWait: known(replicaWait, s[replicaWait]), FileSystem: known(fileSystemUsed, s[fileSystemUsed]),
	}
}

// setRequests sets the IOPS and the latency of some requests. Without any, the latency stays unknown.
func setRequests(r virt.Requests, seconds float64, iops, latency *float64) {
	if *iops = float64(r.Count) / seconds; r.Count > 0 && r.Time > 0 {
		*latency = r.Time.Seconds() * 1e6 / float64(r.Count)
	}
}

// A deviceMeter adds up the counters of a changing set of devices.
type deviceMeter struct {
	read    time.Time // zero: there is no earlier reading
	devices []virt.DeviceUsage
	total   virt.DeviceUsage

	limitUsed float64 // the largest share of a limit that one device used between the last two readings
}

// advance takes a reading. It returns what all devices did since the earlier one and how long that
// took, or 0 if there is none. A device counts only if it is in both readings and its counters did not fall.
func (m *deviceMeter) advance(devices []virt.DeviceUsage, now time.Time) (sum virt.DeviceUsage, seconds float64) {
	if !m.read.IsZero() && now.After(m.read) {
		seconds, m.limitUsed = now.Sub(m.read).Seconds(), 0
		for _, d := range devices {
			i := slices.IndexFunc(m.devices, func(before virt.DeviceUsage) bool { return before.Name == d.Name })
			if i < 0 || d.In < m.devices[i].In || d.Out < m.devices[i].Out {
				continue
			}
			var did virt.DeviceUsage
			for _, into := range []*virt.DeviceUsage{&did, &sum, &m.total} {
				addDevice(into, m.devices[i], d)
			}
			m.limitUsed = max(m.limitUsed, limitUsed(did, d.Limit, seconds))
		}
	}
	m.read, m.devices = now, devices
	return sum, seconds
}

func addDevice(sum *virt.DeviceUsage, before, after virt.DeviceUsage) {
	sum.In, sum.Out = sum.In+after.In-before.In, sum.Out+after.Out-before.Out
	addRequests(&sum.Reads, before.Reads, after.Reads)
	addRequests(&sum.Writes, before.Writes, after.Writes)
	addRequests(&sum.Flushes, before.Flushes, after.Flushes)
}

func addRequests(sum *virt.Requests, before, after virt.Requests) {
	if after.Count >= before.Count && after.Time >= before.Time {
		sum.Count, sum.Time = sum.Count+after.Count-before.Count, sum.Time+after.Time-before.Time
	}
}

// totals are what a guest or a host has used since this process began to sample it.
type totals struct {
	cpu                           time.Duration
	memory                        int64 // bytes, when it was last known
	read, written, received, sent uint64
	sampled                       bool // false for a guest that is not running

	disks   virt.DeviceUsage
	waited  time.Duration // for a host CPU
	seconds [seriesCount]float64
}

func (m *meter) totals() totals {
	return totals{
		m.cpuTotal, m.memoryBytes, m.disks.total.In, m.disks.total.Out, m.nics.total.In, m.nics.total.Out, true,
		m.disks.total, m.vcpus.waited, m.seconds,
	}
}
