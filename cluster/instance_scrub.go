package cluster

import (
	"cmp"
	"slices"
	"time"
)

// The defaults and limits of ScrubSettings.
const (
	DefaultScrubDays = 30
	MaxScrubDays     = 3650
	NoPeriodicScrubs = -1

	defaultScrubMiBps = 20
	MaxScrubMiBps     = 1 << 20
)

// ScrubSettings say how often and how fast the copies of disks are compared. A zero stands for the default.
type ScrubSettings struct {
	Days  int64 `json:"days,omitempty"`  // or NoPeriodicScrubs
	MiBps int64 `json:"mibps,omitempty"` // that one node reads for all scrubs together
}

// IntervalDays returns the time from the end of one scrub to the next, or 0 if scrubs need a request.
func (s ScrubSettings) IntervalDays() int64 { return max(0, cmp.Or(s.Days, DefaultScrubDays)) }

// BytesPerSecond returns the speed limit of a node.
func (s ScrubSettings) BytesPerSecond() int64 { return cmp.Or(s.MiBps, defaultScrubMiBps) << 20 }

// Scrub is the state of the comparison of an instance's copies.
type Scrub struct {
	Requested bool          `json:"requested,omitempty"` // by an operator, until the scrub ends
	Progress  ScrubProgress `json:"progress,omitzero"`
	Error     string        `json:"error,omitempty"` // why it makes no progress
	Last      ScrubOutcome  `json:"last,omitzero"`
}

// ScrubCopy is one copy of an instance's disks. Two are equal only if the copy has been current all the
// time in between, and the guest was not started.
type ScrubCopy struct {
	Node  NodeID `json:"node"`
	Epoch uint64 `json:"epoch"`
	Round uint64 `json:"round,omitempty"` // for the primary, the instance's generation
	Since Time   `json:"since,omitempty"`
}

// SameFiles reports whether two lists name the same files in the same roles.
func SameFiles(a, b []ScrubCopy) bool {
	return slices.EqualFunc(a, b, func(a, b ScrubCopy) bool { return a.Node == b.Node && a.Epoch == b.Epoch })
}

// ScrubProgress is how far a scrub is. It takes the disks in the order of their IDs.
type ScrubProgress struct {
	Copies   []ScrubCopy    `json:"copies,omitempty"` // the primary, the replica, and perhaps a third
	Disk     string         `json:"disk,omitempty"`
	Offset   int64          `json:"offset,omitempty"`
	Percent  int            `json:"percent,omitempty"`
	Findings []ScrubFinding `json:"findings,omitempty"` // the first of each kind for each copy

	// Unbroken means that all of it was read from these same files. Otherwise a copy may have joined midway.
	Unbroken bool `json:"unbroken,omitempty"`
}

// ScrubFinding is a place at which a copy is wrong.
type ScrubFinding struct {
	Kind   FindingKind `json:"kind"`
	Node   NodeID      `json:"node,omitempty"` // empty for FindingUndecided
	Disk   string      `json:"disk"`
	Offset int64       `json:"offset"` // in bytes, or OffsetOfSize
}

// OffsetOfSize is the offset of a finding about the size of a disk.
const OffsetOfSize = -1

// FindingKind says what is wrong.
type FindingKind string

// The kinds of findings.
const (
	FindingUnreadable FindingKind = "unreadable"
	FindingOutvoted   FindingKind = "outvoted"
	FindingUndecided  FindingKind = "undecided" // the readable copies differ, and have no majority
)

// ScrubOutcome is the result of a scrub that has ended.
type ScrubOutcome struct {
	Ended    Time           `json:"ended,omitempty"`
	Result   ScrubResult    `json:"result,omitempty"`
	Copies   []ScrubCopy    `json:"copies,omitempty"`
	Findings []ScrubFinding `json:"findings,omitempty"`
	Note     string         `json:"note,omitempty"`     // the findings in words
	Chosen   bool           `json:"chosen,omitempty"`   // an operator has ended the DiskDispute
	Unbroken bool           `json:"unbroken,omitempty"` // see ScrubProgress
}

// ScrubResult says what became of a scrub's findings.
type ScrubResult string

// The results of a scrub.
const (
	ScrubClean    ScrubResult = "clean"
	ScrubRepaired ScrubResult = "repaired" // the wrong copies are rebuilt from the primary
	ScrubDamaged  ScrubResult = "damaged"  // the primary was reported as damaged
	ScrubDiffers  ScrubResult = "differs"  // an operator has to choose a copy
)

// Scrub returns the state of the instance's scrubs.
func (i *Instance) Scrub() Scrub {
	if i.Copies.Scrub == nil {
		return Scrub{}
	}
	return *i.Copies.Scrub
}

// unreadableOn reports whether the last scrub could not read the copy on a node. The next copy there is
// not built from those files, because their comparison would fail at the same place.
func (i *Instance) unreadableOn(node NodeID) bool {
	return slices.ContainsFunc(i.Scrub().Last.Findings, func(f ScrubFinding) bool {
		return f.Node == node && f.Kind == FindingUnreadable
	})
}

// ScrubCopies returns the copies that must be equal while the guest does not write, the primary first.
// It returns nil if the instance cannot be scrubbed now.
func (v *View) ScrubCopies(in *Instance) []ScrubCopy { return tablesOf(v).scrubCopies(in) }

func (t *tables) scrubCopies(in *Instance) []ScrubCopy {
	r := in.CurrentReplica()
	if r == nil || r.Restored || r.Repair.Pending || !t.mirrors(in) ||
		(in.Op != nil || in.Status.Task != TaskNone) && !t.comparesDuringMove(in) || in.Wanted == WantDeleted ||
		in.judgeReports().Wrong() || in.Mode.Rescue != nil || in.Mode.Restore != "" {
		return nil
	}
	all := []ScrubCopy{{Node: in.Node, Epoch: in.Epoch, Round: in.Generation}}
	for _, r := range in.ScrubbedReplicas() {
		all = append(all, ScrubCopy{r.Node, r.Epoch, r.Round, r.Since})
	}
	return all
}

// ScrubbedReplicas returns the current copies besides the primary.
func (i *Instance) ScrubbedReplicas() []*Replica {
	return slices.DeleteFunc([]*Replica{i.CurrentReplica(), i.CurrentThird()}, func(r *Replica) bool { return r == nil })
}

// ScrubDue reports whether the instance's node should scrub it, or continue to. A scrub with findings is
// followed by another as soon as a copy has been replaced.
func (v *View) ScrubDue(in *Instance, now time.Time) bool {
	copies, s := v.ScrubCopies(in), in.Scrub()
	replaced := !in.hasSides() && len(s.Last.Findings) > 0 && !SameFiles(copies, s.Last.Copies) &&
		(s.Last.Result == ScrubDiffers || len(copies) >= len(s.Last.Copies))
	days := v.Settings().Scrubs.IntervalDays()
	old := days > 0 && now.Sub(cmp.Or(s.Last.Ended, in.Times.Created).Std()) >= time.Duration(days)*24*time.Hour
	return copies != nil && (s.Requested || replaced || old || v.AwaitsComparison(in))
}
