package cluster

import (
	"fmt"
	"slices"
)

// DiskDispute says that a scrub has found that the copies of an instance's disks differ, and that no
// operator has chosen one yet. Meanwhile each side stays in use or is pinned.
type DiskDispute struct {
	Note  string      `json:"note"`
	Sides []ScrubCopy `json:"sides"` // the node and the epoch of each set of files, the primary first
}

// CopiesDiffer reports whether a scrub has left the choice of a copy to an operator, who has not made it.
func (i *Instance) CopiesDiffer() bool {
	s := i.Copies.Scrub
	return i.Copies.Dispute != nil || i.Replica != nil && s != nil && s.Last.Result == ScrubDiffers && !s.Last.Chosen
}

// hasSides reports whether the sides of a dispute are recorded, so that it outlasts them.
func (i *Instance) hasSides() bool { return i.Copies.Dispute != nil }

// disputed reports whether the instance's copies differ and must all stay.
func (t *tables) disputed(in *Instance) bool { return in.CopiesDiffer() && t.allKnow(commandSet17) }

// DisputeNote describes how the instance's copies differ, or returns "" unless they do.
func (i *Instance) DisputeNote() string {
	switch {
	case i.Copies.Dispute != nil:
		return i.Copies.Dispute.Note
	case i.CopiesDiffer():
		return i.Scrub().Last.Note
	}
	return ""
}

// dispute describes the copies that the instance has now as the sides of a dispute.
func (i *Instance) dispute() *DiskDispute {
	d := &DiskDispute{Note: i.Scrub().Last.Note, Sides: []ScrubCopy{{Node: i.Node, Epoch: i.DiskEpoch()}}}
	for r := range i.replicas() {
		d.Sides = append(d.Sides, ScrubCopy{Node: r.Node, Epoch: r.Epoch})
	}
	return d
}

// settleDispute pins each side of a dispute that an instance, which is about to be stored, no longer uses.
// The disks that it takes along in a move are not pinned, because their content stays in use.
func (s instanceState) settleDispute(in *Instance) {
	if in.Copies.Scrub == nil || in.Copies.Scrub.Last.Chosen {
		return
	}
	stored, ok := s.t.instances.Get(in.ID)
	if !ok || !s.t.disputed(stored) {
		return
	}
	if in.Wanted == WantDeleted {
		in.endDispute()
		return
	}
	if in.Copies.Dispute == nil { // The scrub ran before the upgrade.
		in.Copies.Dispute = stored.dispute()
	}
	for _, side := range in.Copies.Dispute.Sides {
		is := func(r *Replica) bool { return r != nil && r.Node == side.Node && r.Epoch == side.Epoch }
		if is(in.UsableThird()) && in.CurrentThird() == nil { // It would be compared with the replica, and overwritten.
			s.outdateThird(in, "the copies of the disks differ")
		}
		if is(in.Replica) && in.copyCounts() || is(in.CurrentThird()) {
			continue
		}
		newest := func() int {
			for i, c := range slices.Backward(in.Copies.Kept) {
				if c.Node == side.Node && c.Epoch == side.Epoch {
					return i
				}
			}
			return -1
		}
		if i := slices.IndexFunc(stored.ScrubbedReplicas(), is); i >= 0 && newest() < 0 && (side.Node != in.Node || side.Epoch != in.DiskEpoch()) {
			s.keepReplica(in, stored.ScrubbedReplicas()[i], "the copies of the disks differ")
		}
		if i := newest(); i >= 0 && !in.Copies.Kept[i].Pinned {
			in.Copies.Kept = slices.Clone(in.Copies.Kept)
			in.Copies.Kept[i].Pinned = true
			s.event().announceInstance(in, "server.copy_kept", false,
				fmt.Sprintf("Because the copies of the disks differ, %s, is kept until it is discarded.", s.t.describeCopy(in.Copies.Kept[i])))
		}
	}
}

// hasOtherSide reports whether a side of the dispute other than the instance's own disks is left.
func (i *Instance) hasOtherSide() bool {
	return slices.ContainsFunc(i.Copies.Dispute.Sides, func(side ScrubCopy) bool {
		r := i.ReplicaOn(side.Node)
		return r != nil && r.Epoch == side.Epoch && r.State != ReplicaStale ||
			slices.ContainsFunc(i.Copies.Kept, func(c KeptCopy) bool { return c.Node == side.Node && c.Epoch == side.Epoch })
	})
}

// endDispute records that an operator has chosen.
func (i *Instance) endDispute() {
	scrub := i.Scrub()
	scrub.Last.Chosen = true
	i.Copies.Scrub, i.Copies.Dispute = &scrub, nil
}

// resolveDispute ends the dispute of an instance whose operator has chosen a copy, if there is one.
func (s instanceState) resolveDispute(in *Instance) {
	if s.t.disputed(in) {
		s.settleDispute(in)
		in.endDispute()
	}
}
