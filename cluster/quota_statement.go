package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// The types of what a line of a statement is about.
const (
	UsageOfServer     = "server"
	UsageOfVolume     = "volume"
	UsageOfFloatingIP = "floating_ip"
	UsageOfOthers     = "others" // the sum of the ended lines beyond maxEndedLines
)

// UsageSubject is what a line of a statement is about. Its names are the last that it had in the month.
type UsageSubject struct {
	Project     ProjectID `json:"project"`
	ProjectName string    `json:"project_name,omitempty"`
	Type        string    `json:"type"`
	ID          string    `json:"id,omitempty"`
	Name        string    `json:"name,omitempty"`
}

// Amounts are the resources that a statement counts.
type Amounts struct {
	VCPUs       int64        `json:"vcpus,omitempty"`
	MemoryMiB   int64        `json:"memory_mib,omitempty"`
	Disks       []PoolAmount `json:"disks,omitempty"` // sorted by pool; shared, so never written into
	ReplicaGiB  int64        `json:"replica_gib,omitempty"`
	BackupGiB   int64        `json:"backup_gib,omitempty"`
	FloatingIPs int64        `json:"floating_ips,omitempty"`
}

// PoolAmount is the size of the disks in one pool.
type PoolAmount struct {
	Pool string `json:"pool"`
	GiB  int64  `json:"gib"`
}

// plus returns a + n × b.
func (a Amounts) plus(b Amounts, n int64) Amounts {
	a.VCPUs += n * b.VCPUs
	a.MemoryMiB += n * b.MemoryMiB
	a.ReplicaGiB += n * b.ReplicaGiB
	a.BackupGiB += n * b.BackupGiB
	a.FloatingIPs += n * b.FloatingIPs
	a.Disks = slices.Clone(a.Disks)
	for _, d := range b.Disks {
		i, found := slices.BinarySearchFunc(a.Disks, d.Pool, func(x PoolAmount, pool string) int { return strings.Compare(x.Pool, pool) })
		if found {
			a.Disks[i].GiB += n * d.GiB
		} else if d.GiB != 0 {
			a.Disks = slices.Insert(a.Disks, i, PoolAmount{d.Pool, n * d.GiB})
		}
	}
	return a
}

func (a Amounts) equal(b Amounts) bool {
	return a.VCPUs == b.VCPUs && a.MemoryMiB == b.MemoryMiB && a.ReplicaGiB == b.ReplicaGiB && a.BackupGiB == b.BackupGiB &&
		a.FloatingIPs == b.FloatingIPs && slices.Equal(a.Disks, b.Disks)
}

// UsageLine is what one subject used in one month.
type UsageLine struct {
	Month   Time         `json:"month"` // its first moment, UTC
	Subject UsageSubject `json:"subject"`
	Used    Amounts      `json:"used"`            // times milliseconds
	Until   Time         `json:"until"`           // up to which it counts
	Ended   bool         `json:"ended,omitempty"` // the subject stopped using anything in this month
}

func (l *UsageLine) key() string {
	return key(sortable(uint64(l.Month)), string(l.Subject.Project), l.Subject.Type, l.Subject.ID)
}

// Month returns the first moment of the month that t is in, in UTC.
func (t Time) Month() Time {
	year, month, _ := time.Unix(0, int64(t)).UTC().Date()
	return At(time.Date(year, month, 1, 0, 0, 0, 0, time.UTC))
}

// NextMonth returns the first moment of the month after the one that t is in.
func (t Time) NextMonth() Time { return t.Month().Add(32 * Day).Month() }

// millisecondsBetween rounds each time and not the difference, so that the parts of a period add up to it.
func millisecondsBetween(from, to Time) int64 {
	return int64(to/Time(time.Millisecond) - from/Time(time.Millisecond))
}

// oldestMonth returns the first month whose lines are still kept.
func (t *tables) oldestMonth() Time { return max(0, t.meta.Time.Add(-usageRetention)).Month() }

// StatementsFrom returns the first moment that a statement can cover, or 0 while a node's release keeps none.
func (v *View) StatementsFrom() Time {
	t := tablesOf(v)
	if t.meta.Metered == 0 {
		return 0
	}
	return max(t.meta.Metered, t.oldestMonth())
}

// Statement returns the lines of the month that begins at a time, in no particular order: those of one
// project, or all if that is empty. What is still in use counts until now. Once the view's time has passed
// the month's end, every later view gives the same lines, for as long as the month is kept.
func (v *View) Statement(project ProjectID, month, now Time) []UsageLine {
	t := tablesOf(v)
	prefix := sortable(uint64(month)) + sep
	if project != "" {
		prefix += string(project) + sep
	}
	var lines []UsageLine
	at := map[string]int{}
	for l := range prefixed(&t.usageLines, prefix) {
		at[l.key()] = len(lines)
		lines = append(lines, UsageLine{Month: month, Subject: l.Subject, Used: l.Used, Until: l.Until})
	}
	end := min(month.NextMonth(), max(now, t.meta.Time))
	for m := range values(&t.meters) {
		ms := millisecondsBetween(max(m.Since, month), end)
		if ms <= 0 || cmp.Or(project, m.Subject.Project) != m.Subject.Project {
			continue
		}
		l := UsageLine{Month: month, Subject: m.Subject, Until: end}
		if i, ok := at[l.key()]; ok {
			l.Used = lines[i].Used.plus(m.Amounts, ms)
			lines[i] = l
		} else {
			l.Used = l.Used.plus(m.Amounts, ms)
			lines = append(lines, l)
		}
	}
	return lines
}
