package usage

import (
	"slices"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// A meter turns the readings of one guest or host into rates, and into totals that never fall.
type meter struct {
	run         int64
	cpuRead     time.Time // zero: there is no earlier reading
	cpuTime     time.Duration
	cpuTotal    time.Duration
	memoryBytes int64
	uptime      time.Duration
	disks, nics deviceMeter
	previous    sample // without repeated values
}

// read takes a reading and returns the rates since the previous one. Rates are unknown for the
// first reading of a run. A partial reading repeats what the one before it measured.
func (m *meter) read(u virt.Usage, now time.Time) sample {
	if u.Run != m.run || m.cpuRead.IsZero() {
		m.previous = unknownSample()
	}
	if u.Run != m.run {
		m.run, m.cpuRead, m.disks.read, m.nics.read = u.Run, time.Time{}, time.Time{}, time.Time{}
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
	if u.MemoryBytes > 0 {
		m.memoryBytes, s[memory] = u.MemoryBytes, float64(u.MemoryBytes)
	}
	if !u.DisksUnknown {
		m.disks.advance(u.Disks, now, &s[diskRead], &s[diskWrite])
	}
	if !u.NICsUnknown {
		m.nics.advance(u.NICs, now, &s[networkIn], &s[networkOut])
	}
	measured := s
	if u.Partial {
		s[memory], s[diskRead], s[diskWrite] = m.previous[memory], m.previous[diskRead], m.previous[diskWrite]
	}
	m.previous = measured
	return s
}

// A deviceMeter adds up the counters of a changing set of devices.
type deviceMeter struct {
	read    time.Time // zero: there is no earlier reading
	devices []virt.DeviceUsage
	in, out uint64
}

// advance takes a reading and sets the rates, if there is an earlier one. A device counts only if
// it is in both readings and its counters did not fall.
func (m *deviceMeter) advance(devices []virt.DeviceUsage, now time.Time, inRate, outRate *float64) {
	if !m.read.IsZero() && now.After(m.read) {
		var in, out uint64
		for _, d := range devices {
			i := slices.IndexFunc(m.devices, func(before virt.DeviceUsage) bool { return before.Name == d.Name })
			if i >= 0 && d.In >= m.devices[i].In && d.Out >= m.devices[i].Out {
				in += d.In - m.devices[i].In
				out += d.Out - m.devices[i].Out
			}
		}
		m.in, m.out = m.in+in, m.out+out
		seconds := now.Sub(m.read).Seconds()
		*inRate, *outRate = float64(in)/seconds, float64(out)/seconds
	}
	m.read, m.devices = now, devices
}

// totals are what a guest or a host has used since this process began to sample it.
type totals struct {
	cpu                           time.Duration
	memory                        int64 // bytes, when it was last known
	read, written, received, sent uint64
	sampled                       bool // false for a guest that is not running
}

func (m *meter) totals() totals {
	return totals{m.cpuTotal, m.memoryBytes, m.disks.in, m.disks.out, m.nics.in, m.nics.out, true}
}
