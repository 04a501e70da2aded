package cluster

import "time"

func archivedUsageKey(x *ArchivedUsage) string {
	return key(sortable(uint64(x.Day)), string(x.Project))
}

func (s quotaState) putArchivedUsage(x *ArchivedUsage) { s.t.archivedUsage.Set(archivedUsageKey(x), x) }

// archiveUsage adds what an instance used to the sums of the days that it ran on, before its record goes. What is older than archivedUsageRetention is not kept.
func (s quotaState) archiveUsage(in *Instance) {
	if in.Times.Launched == 0 {
		return
	}
	oldest := s.t.meta.Time.Add(-archivedUsageRetention).day()
	f := &in.Spec.Flavor
	for from := max(in.Times.Launched, oldest); from < in.Times.Terminated; from = from.day().Add(Day) {
		ran := min(in.Times.Terminated, from.day().Add(Day)).Sub(from).Milliseconds()
		x := ArchivedUsage{Project: in.Project, Day: from.day()}
		if old, ok := s.t.archivedUsage.Get(archivedUsageKey(&x)); ok {
			x = *old
		}
		x.Ran += ran
		x.VCPUs += ran * f.VCPUs
		x.DiskGiB += ran * (f.DiskGiB + f.Ephemeral)
		x.Memory += ran * f.MemoryMiB / time.Second.Milliseconds()
		s.putArchivedUsage(&x)
	}
}

// forgetArchivedUsage drops the sums of the oldest days.
func (s quotaState) forgetArchivedUsage() {
	for {
		_, x, ok := s.t.archivedUsage.Min()
		if !ok || s.t.archivedUsage.Len() <= maxArchivedUsage && x.Day.Add(archivedUsageRetention) >= s.t.meta.Time.day() {
			return
		}
		s.t.archivedUsage.Delete(archivedUsageKey(x))
	}
}
