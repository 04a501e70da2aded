package cluster

import (
	"maps"
	"slices"
	"strings"
)

// Tuning is what a flavor's extra specs request of the hypervisor, as Nova documents them for
// libvirt. A field that is 0 or "" is not requested.
type Tuning struct {
	Sockets, Cores, Threads int64 // of the processors, as far as their number allows it
	CPU                     CPUTuning
	Disk                    DiskTuning // of each disk that comes with the flavor, not of volumes
	In, Out                 Rate       // of each network card, as the guest sees it
	Watchdog                string     // what happens when the guest no longer feeds it
	Random                  RandomTuning
}

// CPUTuning is a guest's CPU weight and bandwidth limit.
type CPUTuning struct {
	Shares        int64 // weight beside other guests
	Period, Quota int64 // microseconds: each VCPU runs for Quota in each Period
}

// DiskTuning limits a disk's bytes and operations per second. A zero field means no limit.
type DiskTuning struct{ ReadBytes, WriteBytes, TotalBytes, ReadOps, WriteOps, TotalOps int64 }

// Rate limits a NIC's bandwidth in one direction.
type Rate struct{ Average, Peak, Burst int64 } // KiB/s, KiB/s, KiB

// RandomTuning configures the guest's random number generator device.
type RandomTuning struct {
	Off    bool
	Bytes  int64 // that it gives in each Period
	Period int64 // milliseconds; 0: a second
}

// bounded is where the value of an extra spec goes, and what it may be.
type bounded struct {
	into        *int64
	least, most int64
}

// numbers are the extra specs that are numbers, with the bounds that libvirt has for them.
func (t *Tuning) numbers() map[string]bounded {
	const most = 1 << 40
	return map[string]bounded{
		"hw:cpu_sockets":             {&t.Sockets, 1, maxAmount},
		"hw:cpu_cores":               {&t.Cores, 1, maxAmount},
		"hw:cpu_threads":             {&t.Threads, 1, maxAmount},
		"quota:cpu_shares":           {&t.CPU.Shares, 2, 262144},
		"quota:cpu_period":           {&t.CPU.Period, 1000, 1000000},
		"quota:cpu_quota":            {&t.CPU.Quota, 1000, most},
		"quota:disk_read_bytes_sec":  {&t.Disk.ReadBytes, 0, most},
		"quota:disk_write_bytes_sec": {&t.Disk.WriteBytes, 0, most},
		"quota:disk_total_bytes_sec": {&t.Disk.TotalBytes, 0, most},
		"quota:disk_read_iops_sec":   {&t.Disk.ReadOps, 0, most},
		"quota:disk_write_iops_sec":  {&t.Disk.WriteOps, 0, most},
		"quota:disk_total_iops_sec":  {&t.Disk.TotalOps, 0, most},
		"quota:vif_inbound_average":  {&t.In.Average, 1, maxAmount},
		"quota:vif_inbound_peak":     {&t.In.Peak, 1, maxAmount},
		"quota:vif_inbound_burst":    {&t.In.Burst, 1, maxAmount},
		"quota:vif_outbound_average": {&t.Out.Average, 1, maxAmount},
		"quota:vif_outbound_peak":    {&t.Out.Peak, 1, maxAmount},
		"quota:vif_outbound_burst":   {&t.Out.Burst, 1, maxAmount},
		"hw_rng:rate_bytes":          {&t.Random.Bytes, 0, maxAmount},
		"hw_rng:rate_period":         {&t.Random.Period, 0, maxAmount},
	}
}

// tuningScopes are the scopes of extra specs that are for the hypervisor. The scheduler reads the others.
var tuningScopes = []string{"hw", "hw_rng", "hw_video", "quota", "os", "pci_passthrough", "accel"}

// ReadTuning parses a flavor's extra specs. It refuses, with Invalid, a tuning key or value that it
// does not support, so that an administrator learns of an ineffective limit before there are
// servers. Even with an error, it returns the settings that it could parse.
func ReadTuning(specs map[string]string) (Tuning, error) {
	if len(specs) == 0 {
		return Tuning{}, nil
	}
	var t Tuning
	var refusal *Error
	numbers := t.numbers()
	for _, key := range slices.Sorted(maps.Keys(specs)) {
		scope, _, scoped := strings.Cut(key, ":")
		if !scoped || !slices.Contains(tuningScopes, scope) {
			continue
		}
		if err := t.read(numbers, key, specs[key]); err != nil && refusal == nil {
			refusal = err
		}
	}
	if refusal == nil {
		refusal = t.contradiction()
	}
	if refusal != nil {
		return t, refusal
	}
	return t, nil
}

func (t *Tuning) read(numbers map[string]bounded, key, value string) *Error {
	if n, isNumber := numbers[key]; isNumber {
		v, ok := ParseNumber(value)
		if !ok || v < n.least || v > n.most {
			return Errorf(Invalid, "The extra spec %s is %q: want a number from %d to %d", key, value, n.least, n.most)
		}
		*n.into = v
		return nil
	}
	if name, ok := strings.CutPrefix(key, "hw:"); ok && cellOption(name) {
		return nil // Spec.CheckHardware checks these together.
	}
	rule, known := specRules[key]
	if !known {
		rule = noValue
	}
	refusal := rule.check("extra spec", key, value)
	switch {
	case key == "hw:watchdog_action" && refusal == nil:
		t.Watchdog = ParseWord(value)
	case key == "hw_rng:allowed":
		t.Random.Off = !isTrue(value)
	}
	return refusal
}

// contradiction refuses what libvirt would refuse when the guest starts.
func (t *Tuning) contradiction() *Error {
	d := &t.Disk
	switch {
	case d.TotalBytes > 0 && d.ReadBytes+d.WriteBytes > 0:
		return Errorf(Invalid, "The extra spec quota:disk_total_bytes_sec cannot be combined with read or write limits")
	case d.TotalOps > 0 && d.ReadOps+d.WriteOps > 0:
		return Errorf(Invalid, "The extra spec quota:disk_total_iops_sec cannot be combined with read or write limits")
	case t.In.Average == 0 && t.In != Rate{}:
		return Errorf(Invalid, "The extra specs quota:vif_inbound_peak and _burst need quota:vif_inbound_average")
	case t.Out.Average == 0 && t.Out != Rate{}:
		return Errorf(Invalid, "The extra specs quota:vif_outbound_peak and _burst need quota:vif_outbound_average")
	}
	return nil
}
