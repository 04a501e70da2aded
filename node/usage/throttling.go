package usage

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// atLimit is the share of a limit from which a guest counts as throttled. TCP does not quite fill one.
const atLimit = 0.85

// throttled is 0 or 1, so that its average over a long step is a share of time.
func throttled(limitUsed float64) float64 {
	if limitUsed >= atLimit {
		return 1
	}
	return 0
}

// limitUsed returns the largest share of one of its limits that a device used in some seconds.
func limitUsed(did virt.DeviceUsage, limit cluster.DiskTuning, seconds float64) (most float64) {
	for _, l := range []struct {
		used      uint64
		perSecond int64
	}{
		{did.In, limit.ReadBytes}, {did.Out, limit.WriteBytes}, {did.In + did.Out, limit.TotalBytes},
		{did.Reads.Count, limit.ReadOps}, {did.Writes.Count, limit.WriteOps}, {did.Reads.Count + did.Writes.Count, limit.TotalOps},
	} {
		if l.perSecond > 0 {
			most = max(most, float64(l.used)/seconds/float64(l.perSecond))
		}
	}
	return most
}

// withNICLimits gives each NIC the lower of its flavor's and its QoS policy's limit, as its switch does.
func withNICLimits(nics []virt.DeviceUsage, view *cluster.View, in *cluster.Instance) []virt.DeviceUsage {
	flavor, _ := cluster.ReadTuning(in.Spec.Flavor.ExtraSpecs) // the API refused what is not understood
	nics = slices.Clone(nics)
	for _, id := range in.Ports {
		port, ok := view.Port(id)
		i := slices.IndexFunc(nics, func(n virt.DeviceUsage) bool { return ok && strings.EqualFold(n.Name, port.MAC) })
		if i < 0 {
			continue
		}
		limit := &nics[i].Limit
		limit.ReadBytes, limit.WriteBytes = flavor.In.Average<<10, flavor.Out.Average<<10
		for _, rule := range view.QoSRules(port) {
			lowest, bytes := &limit.WriteBytes, rule.MaxKbps*1000/8
			if rule.Direction == cluster.Ingress {
				lowest = &limit.ReadBytes
			}
			if bytes > 0 && (*lowest == 0 || bytes < *lowest) {
				*lowest = bytes
			}
		}
	}
	return nics
}

// A vcpuMeter follows the threads of a guest's vCPUs.
type vcpuMeter struct {
	read    time.Time
	threads []virt.VCPUUsage
	waited  time.Duration
}

// advance takes a reading. It returns the shares of time that the average vCPU ran and waited since the
// earlier one, and whether one was at its limit. All are NaN without a thread that is in both readings.
func (m *vcpuMeter) advance(u virt.Usage, now time.Time) (run, wait, limited float64) {
	var ran, waited, longest time.Duration
	var count float64
	for _, t := range u.VCPUs {
		i := slices.IndexFunc(m.threads, func(before virt.VCPUUsage) bool { return before.Thread == t.Thread })
		if i >= 0 && t.Ran >= m.threads[i].Ran && t.Waited >= m.threads[i].Waited {
			waited, longest, count = waited+t.Waited-m.threads[i].Waited, max(longest, t.Ran-m.threads[i].Ran), count+1
			ran += t.Ran - m.threads[i].Ran
		}
	}
	seconds := now.Sub(m.read).Seconds()
	m.read, m.threads, m.waited = now, u.VCPUs, m.waited+waited
	if count == 0 || seconds <= 0 {
		return math.NaN(), math.NaN(), math.NaN()
	}
	if u.CPULimit > 0 {
		limited = throttled(longest.Seconds() / seconds / u.CPULimit)
	}
	// An emulated guest may have one thread for all its vCPUs.
	run = min(1, ran.Seconds()/seconds/max(count, float64(u.CPUs)))
	return run, min(1, waited.Seconds()/seconds/count), limited
}
