package cluster

import "cmp"

// A third copy is written from the replica, so only a scrub shows that it equals the primary. One is due when
// a third copy has been built, and again when it has become the replica, before the next third copy
// overwrites the former replica.

// The positions of the copies in ScrubProgress.Copies.
const (
	scrubbedReplica = 1
	scrubbedThird   = 2
)

// comparedAs reports whether the last scrub has read all of a copy, in the role with that position.
func (i *Instance) comparedAs(r *Replica, position int) bool {
	last := i.Scrub().Last
	return last.Unbroken && position < len(last.Copies) && last.Copies[position].Node == r.Node && last.Copies[position].Epoch == r.Epoch
}

// checksCopies reports whether the instance's copies wait for those scrubs. After a rollback they cannot be
// scrubbed until the guest starts, and the snapshot has the same data.
func (t *tables) checksCopies(in *Instance) bool {
	return in.CurrentReplica() != nil && !in.Replica.Restored && t.allKnow(commandSet19)
}

func (t *tables) thirdIsUnchecked(in *Instance) bool {
	return in.CurrentThird() != nil && !in.comparedAs(in.Third, scrubbedThird) && t.checksCopies(in)
}

// replicaIsUnchecked reports whether the replica was a third copy, and has yet to be compared. The scrub from
// before its promotion is enough if the former replica is gone, or if that scrub has found it wrong.
func (t *tables) replicaIsUnchecked(in *Instance) bool {
	r := in.Replica
	if r == nil || !r.wasThird() || in.comparedAs(r, scrubbedReplica) || !t.checksCopies(in) {
		return false
	}
	return !in.comparedAs(r, scrubbedThird) || in.Third != nil && in.Scrub().Last.Result != ScrubRepaired
}

func (r *Replica) wasThird() bool { return r.Repair.Origin != 0 || r.Repair.WasThird }

// AwaitsComparison reports whether a present or former third copy of the instance waits for a scrub.
func (v *View) AwaitsComparison(in *Instance) bool {
	return tablesOf(v).thirdIsUnchecked(in) || tablesOf(v).replicaIsUnchecked(in)
}

// ScrubSpeed returns how many bytes per second a node reads to scrub the instance. A comparison that
// its protection waits for has the speed limit of builds.
func (v *View) ScrubSpeed(in *Instance) int64 {
	speed := v.Settings().Scrubs.BytesPerSecond()
	if v.AwaitsComparison(in) {
		return max(speed, cmp.Or(v.Settings().ReplicaBuilds.BytesPerSecond(), unyieldingSpeed))
	}
	return speed
}

// MayPromoteThird reports whether the instance's third copy could take the place of its replica now. It must
// have been compared, unless the primary has failed and so nothing better is left.
func (v *View) MayPromoteThird(in *Instance) bool {
	t := tablesOf(v)
	return t.mayPromoteThird(in) && (t.primaryFailed(in) || !t.thirdIsUnchecked(in) && t.judgeReplica(in, in.Third).Condition != CopyDamaged)
}

// sparesFormerReplica reports whether no third copy may be placed yet, because it would end the files of the
// former replica, and nothing shows that their successor is right.
func (t *tables) sparesFormerReplica(in *Instance) bool {
	return in.Third != nil && in.UsableThird() == nil && t.checksCopies(in) && in.Replica.wasThird() &&
		(t.replicaIsUnchecked(in) || t.disputed(in))
}

// comparesDuringMove reports whether a move waits for a scrub of the copy that it will swap with.
func (t *tables) comparesDuringMove(in *Instance) bool {
	return (t.sendsReplicaAhead(in) || in.Arrived() && in.Op.Step == StepWaiting) && (t.thirdIsUnchecked(in) || t.replicaIsUnchecked(in))
}
