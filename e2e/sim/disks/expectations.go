package disks

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// An expectation is what a disk with other content must have when a guest first reads it.
type expectation struct {
	least *record
	oneOf []*record // it has at least one of these, unless there are none

	// The records from the serial number next on may have been written after the command, and so are not judged.
	// The last one before them must be older than before, unless that is 0.
	next, before uint64

	// If lostWith is set, the disk had that record when its host was lost. What it returns with must not
	// have an abandoned record, which is one on another branch.
	lostWith *record

	former *record // what the disk had to have before the command
}

// judge checks the newest record that a guest has read.
func (e expectation) judge(name string, newest *record) *violation {
	if e.oneOf != nil && !slices.ContainsFunc(e.oneOf, newest.follows) {
		var numbers []uint64
		for _, r := range e.oneOf {
			numbers = append(numbers, r.number())
		}
		return &violation{checkOlder, fmt.Sprintf("%s ends with record %d, and has none of the records %v", name, newest.number(), numbers)}
	}
	r := newest
	for r != nil && r.serial >= e.next {
		r = r.parent
	}
	switch {
	case r == nil:
	case e.before != 0 && r.serial >= e.before:
		return &violation{checkNotReplaced, fmt.Sprintf("%s still has record %d", name, r.serial)}
	case e.lostWith != nil && !r.follows(e.lostWith) && !e.lostWith.follows(r.parent):
		// One write may be on another branch, because a crash drops an unflushed write that a backup can have.
		return &violation{checkAbandoned, fmt.Sprintf("%s has returned with record %d", name, r.serial)}
	}
	return nil
}

// expectAncestor returns the expectation of a disk that is about to return from an earlier state of itself.
func (m *model) expectAncestor(d *disk, least *record) expectation {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d.givenUp > 0 {
		return expectation{}
	}
	return expectation{least: least, lostWith: d.flushed, next: uint64(len(m.records))}
}

// eitherOutcome returns the expectations after a command that has failed, and so may or may not have taken effect.
func eitherOutcome(expected map[*disk]expectation) map[*disk]expectation {
	all := map[*disk]expectation{}
	for d, e := range expected {
		outcomes := slices.Clone(e.oneOf)
		if outcomes == nil {
			outcomes = append(outcomes, e.least)
		}
		if outcomes = append(outcomes, e.former); !slices.Contains(outcomes, nil) {
			all[d] = expectation{oneOf: outcomes, former: e.former}
		}
	}
	return all
}

// expectations returns what the disks that the step replaces must have afterwards.
func (s *step) expectations(replaced []*disk) map[*disk]expectation {
	m, all, saved := s.w.model, s.expectAfterLoss(), s.w.savedAs(s.source())
	chosen := s.chosenCopy()
	for _, d := range replaced {
		e := all[d]
		least, isSaved := saved.flushed[d]
		switch {
		case isSaved && saved.kind != "" && !s.mayKeep(d):
			e = expectation{least: least, next: m.nextSerial(), before: saved.next}
		case isSaved:
			e = expectation{least: least}
		case s.causes == "RebuildInstance":
			e = expectation{next: m.nextSerial(), before: 1}
		case s.causes == "CancelRestore":
			m.update(func() { e.least = d.former })
		case chosen != nil:
			e = s.w.expectFromCopy(d, chosen)
		}
		e.former = m.promised(d).flushed
		all[d] = e
	}
	return all
}

// mayKeep reports whether a restore may leave a disk as it is, as it does to shared volumes after the loss of a host.
func (s *step) mayKeep(d *disk) bool {
	in := serverNamed(s.view, s.w.savedAs(s.source()).server)
	return in != nil && (in.Node == "" || isSilent(s.w.hostOf(in.Node))) && !slices.Contains(s.localDisksOf(in), d)
}

// chosenCopy returns the copy from which the step recovers, as the user sees it in the list, or nil.
func (s *step) chosenCopy() *clusterapi.DiskCopy {
	var all []clusterapi.DiskCopy
	if in := s.server(); in != nil && s.args["copy"] != "" {
		all = s.w.listCopies("/instances/" + string(in.ID))
	} else if v := s.volume(); v != nil && s.args["volume_copy"] != "" {
		all = s.w.listCopies("/volumes/" + string(v.ID))
	}
	if i := slices.IndexFunc(all, func(c clusterapi.DiskCopy) bool { return c.ID == s.args["copy"]+s.args["volume_copy"] }); i >= 0 {
		return &all[i]
	}
	return nil
}

// expectFromCopy says that a recovered disk has what one of its files on the copy's host has. If the disk
// was never replaced, it also has every write from before the time that the list gives for the copy.
func (w *world) expectFromCopy(d *disk, c *clusterapi.DiskCopy) (e expectation) {
	h := w.hostWhere(func(h *host) bool { return h.name == c.Node || string(h.id) == c.Node })
	if h == nil || h.gone || !h.pool.replaced.IsZero() || c.State == "incomplete" {
		return e // The copy may be empty, whatever else its host has.
	}
	files := w.model.scan([]string{h.dir})
	w.model.update(func() {
		for _, f := range files {
			if f.belongsTo(d) && (f.has.newest().disk == d || f.has.newest().follows(d.least) && d.least != nil) {
				e.oneOf = append(e.oneOf, f.has.newest().parent) // The last write may not be flushed.
			}
		}
		if e.oneOf != nil && c.ConsistentAt != nil && d.replaced == 0 && d.givenUp == 0 && c.State != "damaged" && c.State != "changed" {
			e.least = cmp.Or(d.flushed, d.least).flushedBefore(c.ConsistentAt.Add(-time.Second))
		}
	})
	return e
}
