package cluster

import (
	"maps"
	"slices"
)

// QuotaDevicePrefix begins the name of the limit on a project's devices with one alias.
const QuotaDevicePrefix QuotaName = "devices_"

// DeviceUsage returns how many devices with an alias count against a project's quota.
func (v *View) DeviceUsage(p ProjectID, alias string) int64 {
	n, _ := tablesOf(v).deviceUsage.Get(key(string(p), alias))
	return n
}

// deviceCounts returns how many devices of each alias a flavor asks for.
func (f *Flavor) deviceCounts() map[string]int64 {
	if !f.mayAskForDevices() {
		return nil
	}
	counts, r := map[string]int64{}, hardwareReader{specs: f.ExtraSpecs}
	for _, d := range r.devices() {
		counts[d.Alias]++
	}
	return counts
}

// chargedDevices is deviceCounts for an instance. In a resize, the larger count of each alias applies.
func (i *Instance) chargedDevices() map[string]int64 {
	counts := i.Spec.Flavor.deviceCounts()
	if i.Op == nil || i.Op.Kind != OpResize {
		return counts
	}
	most := map[string]int64{}
	for _, of := range []map[string]int64{counts, i.Op.Move.Was.deviceCounts(), i.Op.Move.Flavor.deviceCounts()} {
		for alias, n := range of {
			most[alias] = max(most[alias], n)
		}
	}
	return most
}

// chargeDevices adds an instance's devices to its project's usage, or with -1 removes them.
func (s quotaState) chargeDevices(in *Instance, times int64) {
	if in == nil {
		return
	}
	for alias, count := range in.chargedDevices() {
		k := key(string(in.Project), alias)
		if used, _ := s.t.deviceUsage.Get(k); used+times*count == 0 {
			s.t.deviceUsage.Delete(k)
		} else {
			s.t.deviceUsage.Set(k, used+times*count)
		}
	}
}

// checkDeviceQuota refuses the devices of n instances with the flavor f. was is the flavor that they
// have now, or nil.
func (s quotaState) checkDeviceQuota(p ProjectID, n int64, f, was *Flavor) *Error {
	counts := f.deviceCounts()
	if len(counts) == 0 || !s.t.allKnow(commandSet15) {
		return nil
	}
	for _, alias := range slices.Sorted(maps.Keys(counts)) {
		more, name := n*counts[alias], QuotaDevicePrefix+QuotaName(alias)
		if was != nil {
			more -= n * was.deviceCounts()[alias]
		}
		if used, _ := s.t.deviceUsage.Get(key(string(p), alias)); more > 0 && s.exceeds(p, name, used, more) {
			return Errorf(OverQuota, "Quota exceeded for %s: Requested %d, but already used %d of %d %s", name, more, used, s.limit(p, name), name).Because(CauseDeviceQuota).
				lacks("project", []string{name.amount(more) + " with the alias " + alias}, []string{name.amount(s.limit(p, name) - used)}).
				WithRemedy(RemedyRaiseQuota, string(p))
		}
	}
	return nil
}
