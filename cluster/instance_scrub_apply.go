package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// RequestScrub has an instance's node scrub it before all others. A scrub that is under way continues.
type RequestScrub struct {
	ID InstanceID `json:"id"`
}

// ReportScrub is the report of an instance's node on a scrub. The last one starts the repairs. It is
// refused with Stale unless Progress.Copies, which the node took before it read them, still apply.
type ReportScrub struct {
	ID       InstanceID    `json:"id"`
	Progress ScrubProgress `json:"progress"`
	Error    string        `json:"error,omitempty"` // why the node cannot continue for now
	Done     bool          `json:"done,omitempty"`
}

// Kind implements Op.
func (*RequestScrub) Kind() Kind { return 780 }

// Kind implements Op.
func (*ReportScrub) Kind() Kind { return 781 }

// scrubbed returns a clone of an instance whose Copies.Scrub may be written to.
func (s instanceState) scrubbed(id InstanceID) (*Instance, *Error) {
	old, ok := s.t.instances.Get(id)
	if !ok || old.Wanted == WantDeleted {
		return nil, missingInstance(id)
	}
	in := old.Clone()
	in.Copies.Scrub, in.Revision = new(old.Scrub()), s.t.meta.Index
	return in, nil
}

func (s instanceState) requestScrub(o *RequestScrub) ([]string, *Error) {
	in, err := s.scrubbed(o.ID)
	switch {
	case err != nil:
		return nil, err
	case s.backup().requestStandbyScrub(o.ID):
		return []string{string(o.ID)}, nil
	case in.CurrentReplica() == nil:
		return nil, Errorf(Conflict, "Instance %s has no current replica to compare its disks with.", o.ID)
	case in.judgeReports().Wrong():
		return nil, Errorf(Conflict, "A disk of instance %s is damaged.", o.ID).
			WithHint(" Run `kilonova server recover` first.").WithRemedy(RemedyRecoverServer, string(o.ID))
	}
	in.Copies.Scrub.Requested = true
	s.putInstance(in) // A scrub is no update of the server that its users would see.
	return []string{string(o.ID)}, nil
}

func (s instanceState) reportScrub(o *ReportScrub) ([]string, *Error) {
	in, err := s.scrubbed(o.ID)
	if err != nil {
		return nil, err
	}
	p, scrub := o.Progress, in.Copies.Scrub
	if len(p.Copies) == 0 || !slices.Equal(p.Copies, s.t.scrubCopies(in)) {
		return nil, Errorf(Stale, "Instance %s, or a copy of its disks, was changed in the meantime", o.ID)
	}
	if !p.valid() {
		return nil, Errorf(Invalid, "The progress of the scrub of instance %s is out of range", o.ID)
	}
	if o.Done {
		s.endScrub(in, p)
		return []string{string(o.ID)}, nil
	}
	if o.Error != "" && scrub.Error == "" {
		s.event().announceInstance(in, "server.scrub_failed", true, clip("The scrub will be retried. Cause: "+o.Error, maxText))
	}
	scrub.Progress, scrub.Error = p, clip(o.Error, maxText)
	s.putInstance(in)
	return []string{string(o.ID)}, nil
}

func (p *ScrubProgress) valid() bool {
	for _, f := range p.Findings {
		named := slices.ContainsFunc(p.Copies, func(c ScrubCopy) bool { return c.Node == f.Node })
		if named != (f.Kind == FindingUnreadable || f.Kind == FindingOutvoted) || !named && f.Kind != FindingUndecided {
			return false
		}
	}
	return p.Offset >= 0 && p.Percent >= 0 && p.Percent <= 100 && len(p.Findings) <= 2*len(p.Copies)+1
}

// endScrub records the outcome, starts the repairs and stores the instance.
//
// Findings are only reported if the scrub before had some too. Either a repair has not helped, or a
// copy that was made of a disputed one would now decide the vote. So is an outvoted primary, because the
// third copy is written from the replica, and repeats its faults.
func (s instanceState) endScrub(in *Instance, p ScrubProgress) {
	again, disputed := len(in.Scrub().Last.Findings) > 0, s.t.disputed(in)
	note := s.describeFindings(in, p.Findings)
	if disputed && len(p.Findings) == 0 { // These may all be copies of one side.
		p.Findings, note = in.Scrub().Last.Findings, in.Scrub().Last.Note
		if !s.t.allKnow(CommandSet20) { // That calls the former primary outvoted once the instance has moved.
			note = s.describeFindings(in, p.Findings)
		}
	}
	in.Copies.Scrub = &Scrub{Last: ScrubOutcome{Ended: s.t.meta.Time, Result: ScrubClean, Copies: p.Copies,
		Findings: p.Findings, Note: note, Unbroken: p.Unbroken}}
	last := &in.Copies.Scrub.Last
	wrong := func(c ScrubCopy) bool {
		return slices.ContainsFunc(p.Findings, func(f ScrubFinding) bool { return f.Node == c.Node || f.Kind == FindingUndecided })
	}
	outvoted := slices.ContainsFunc(p.Findings, func(f ScrubFinding) bool { return f.Node == in.Node && f.Kind == FindingOutvoted })
	why := clip("a scrub found that "+last.Note, maxText)
	switch {
	case len(p.Findings) == 0:
		s.putInstance(in)
	case again || outvoted || !s.repairReplicas(in, p.Copies, wrong, why):
		if last.Result = ScrubDiffers; in.Copies.Dispute == nil && s.t.allKnow(commandSet17) {
			in.Copies.Dispute = in.dispute()
		}
		s.event().announceInstance(in, "server.copies_differ", true, why)
		s.putInstance(in)
	case wrong(p.Copies[0]):
		last.Result = ScrubDamaged
		s.saveInstance(in)
		for _, f := range p.Findings {
			if f.Node == in.Node || f.Kind == FindingUndecided {
				s.loseDamagedVolume(in, VolumeID(f.Disk), why)
			}
		}
		// It cannot be refused, because the instance has no operation.
		_, _ = s.reportDiskDamage(&ReportDiskDamage{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Generation: in.Generation,
			Note: why, Stopped: in.rests()})
	default:
		last.Result = ScrubRepaired
		s.event().announceInstance(in, "server.disk_damaged", true, why)
		s.saveInstance(in)
	}
}

// repairReplicas has the wrong copies besides the primary rebuilt. It changes nothing and returns false
// unless the primary or the replica is right afterwards.
func (s instanceState) repairReplicas(in *Instance, copies []ScrubCopy, wrong func(ScrubCopy) bool, why string) bool {
	wrongThird := len(copies) > 2 && wrong(copies[2])
	switch {
	case !wrong(copies[1]):
	case !wrongThird && s.promoteThird(in, why):
	case wrong(copies[0]):
		return false
	default:
		s.setReplica(in, ReplicaStale, why)
		in.Copies.Kept[len(in.Copies.Kept)-1].Damaged = true
	}
	if wrongThird {
		s.outdateThird(in, why)
	}
	return true
}

func (s instanceState) describeFindings(in *Instance, all []ScrubFinding) string {
	var parts []string
	for _, f := range all {
		what, where := "the copies differ", fmt.Sprintf("at offset %d", f.Offset)
		if f.Kind == FindingOutvoted && f.Node == in.Node && s.t.allKnow(commandSet19) {
			what = "the server's own copy differs from the replica and from the third copy, which is made from the replica,"
		} else if f.Kind != FindingUndecided {
			what = fmt.Sprintf("the copy on %s is %s", s.t.hostInText(f.Node), f.Kind)
		}
		if f.Offset == OffsetOfSize {
			where = "in the size"
		}
		parts = append(parts, fmt.Sprintf("%s %s of disk %s", what, where, f.Disk))
	}
	return clip(strings.Join(parts, ", and "), maxText)
}
