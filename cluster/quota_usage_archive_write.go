package cluster

import "time"

func archivedUsageKey(x *ArchivedUsage) string {
	return key(sortable(uint64(x.Day)), string(x.Project))
}

func (s quotaState) putArchivedUsage(x *ArchivedUsage) { s.t.archivedUsage.Set(archivedUsageKey(x), x) }

// addToDays adds a period that is not kept to the sums of its days. What is older than usageRetention is left out.
func (s quotaState) addToDays(p *ServerPeriod) {
	oldest := s.t.meta.Time.Add(-usageRetention).day()
	for from := max(p.From, oldest); from < p.To; from = from.day().Add(Day) {
		ran := min(p.To, from.day().Add(Day)).Sub(from).Milliseconds()
		x := ArchivedUsage{Project: p.Project, Day: from.day()}
		if old, ok := s.t.archivedUsage.Get(archivedUsageKey(&x)); ok {
			x = *old
		}
		x.Ran += ran
		x.VCPUs += ran * p.VCPUs
		x.DiskGiB += ran * p.DiskGiB
		x.Memory += ran * p.MemoryMiB / time.Second.Milliseconds()
		s.putArchivedUsage(&x)
	}
}

// forgetArchivedUsage drops the sums of the oldest days.
func (s quotaState) forgetArchivedUsage() {
	for {
		_, x, ok := s.t.archivedUsage.Min()
		if !ok || s.t.archivedUsage.Len() <= maxArchivedUsage && x.Day.Add(usageRetention) >= s.t.meta.Time.day() {
			return
		}
		s.t.archivedUsage.Delete(archivedUsageKey(x))
	}
}
