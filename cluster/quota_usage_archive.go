package cluster

import (
	"cmp"
	"iter"
	"time"
)

// ArchivedUsage is one day's usage by the instances of a project of which neither a record nor a ServerPeriod is left.
type ArchivedUsage struct {
	Project ProjectID `json:"project"`
	Day     Time      `json:"day"`           // its first moment, UTC
	Ran     int64     `json:"ran"`           // milliseconds, added up over the instances
	VCPUs   int64     `json:"vcpus"`         // times milliseconds
	DiskGiB int64     `json:"disk_gib"`      // times milliseconds
	Memory  int64     `json:"mib_of_memory"` // times seconds
}

// Day is the period over which archived usage is summed.
const Day = 24 * time.Hour

// day is the first moment of the day that a time is in.
func (t Time) day() Time { return t - t%Time(Day) }

// UsageKeptSince returns the first day whose usage is still complete, or 0 if none can have been dropped.
func (v *View) UsageKeptSince() Time {
	t := tablesOf(v)
	var since Time
	// A restore renews the authority, but not the time at which metering began.
	if oldest, born := t.meta.Time.Add(-usageRetention).day(), v.Authority().Created; min(born, cmp.Or(t.meta.Metered, born)) < oldest {
		since = oldest
	}
	if _, x, ok := t.archivedUsage.Min(); ok && t.archivedUsage.Len() >= maxArchivedUsage {
		since = max(since, x.Day.Add(Day))
	}
	return since
}

// ArchivedUsage yields the archived usage of the days between two times, in order. An empty p
// selects all projects.
//
//go:noinline
func (v *View) ArchivedUsage(p ProjectID, from, to Time) iter.Seq[*ArchivedUsage] {
	return func(yield func(*ArchivedUsage) bool) {
		tablesOf(v).archivedUsage.Ascend(sortable(uint64(max(from, 0).day())), func(_ string, x *ArchivedUsage) bool {
			return x.Day < to && (p != "" && p != x.Project || yield(x))
		})
	}
}
