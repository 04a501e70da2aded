package mirror

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// phase is what the stored state and flags of a replica amount to. A later phase is closer to current.
type phase int

const (
	phaseStale     phase = iota
	phaseNew             // it has no data yet
	phaseChanging        // volumes join or leave it
	phaseFilling         // it gets its first copy, or grows
	phaseRepairing       // it is owed the marked regions, of which its mirrors know nothing
	phaseSyncing         // it lacks only what its mirrors know, if anything
	phaseCurrent
)

// phaseOf returns the earliest phase that applies.
func phaseOf(r *cluster.Replica) phase {
	switch {
	case r.State == cluster.ReplicaCurrent:
		return phaseCurrent
	case r.State != cluster.ReplicaBuilding:
		return phaseStale
	case r.Anew():
		return phaseNew
	case r.Changing:
		return phaseChanging
	case r.Build.Full || r.Growing:
		return phaseFilling
	case r.Repair.Pending:
		return phaseRepairing
	}
	return phaseSyncing
}

// reason says why a replica is not current. It becomes the replica's note.
type reason string

const (
	restarting     reason = "the guest is restarting" // with this and the next, a replica misses no write
	mirrorRestarts reason = "a disk begins to move to another pool"
	startedAlone   reason = "the guest started while the replica's node was unreachable"
	startedOwing   reason = "the guest's last writes before its start are being compared"
	startFailed    reason = "the guest could not be started with its replica"
	notResponding  reason = "the replica's node is not responding"
	writeRefused   reason = "the hypervisor could not write to the replica"
	mirrorEnded    reason = "the hypervisor stopped mirroring"
)

func because(format string, args ...any) reason { return reason(fmt.Sprintf(format, args...)) }

// action is what a worker does next about its replica.
type action int

const (
	actWait       action = iota
	actCheckpoint        // keep the records of recent writes short
	actFill              // follow the copy, and report the replica as current at its end
	actReplace           // continue with the third copy if there is one, and else as actBypass
	actBypass            // let the guest continue without the replica, which catches up later
	actAbandon           // make the replica stale
)

// observation is what a worker has seen of a guest's mirrors.
type observation struct {
	states  []virt.MirrorState // one for each disk of the replica
	err     error              // why they are not known
	silent  bool               // the replica has not answered for too long
	growing bool               // a mirror may be missing only because its disk is being extended
}

// idle reports whether the guest cannot write.
func (o observation) idle() bool { return notRunning(o.err) || errors.Is(o.err, virt.ErrFrozen) }

// nextAction decides what to do about a replica. One disk is enough for a failure, because the others are of
// no use without it.
func nextAction(p phase, o observation) (action, reason) {
	switch {
	case o.silent && !o.idle(): // A hypervisor that does not answer may be waiting for the replica.
		return actReplace, notResponding
	case o.growing:
		return actWait, ""
	case o.err == nil && slices.Contains(o.states, virt.MirrorNone):
		return actAbandon, mirrorEnded
	case p != phaseCurrent && p != phaseStale:
		return actFill, ""
	case p == phaseStale || o.err != nil:
		return actWait, ""
	case slices.Contains(o.states, virt.MirrorCopying):
		return actBypass, writeRefused
	}
	return actCheckpoint, ""
}
