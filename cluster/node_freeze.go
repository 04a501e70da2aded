package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	// NewClusterFreeze is the Lease.Freeze with which a cluster is created.
	NewClusterFreeze = 5 * time.Second

	// freezeTime is the time that a node has to freeze its guests.
	freezeTime = time.Second
)

// Short returns the lease of the guests that are frozen when it expires. It is never longer than l.
func (l Lease) Short() Lease {
	if l.Freeze == 0 || l.Freeze >= l.Stop || l.PowerOff {
		return l
	}
	short := Lease{Stop: l.Freeze, Kill: min(l.Kill, freezeTime)}
	short.Dead = short.Least()
	return short
}

// Freezes reports whether the instance's node has confirmed that it will freeze the guest when the
// short lease expires.
func (i *Instance) Freezes() bool { return i.Protected() && i.Mode.Freeze == i.Epoch }

// Freezable reports whether the guest of an HA-protected instance can be frozen at the end of its
// lease. Any other is powered off.
func (v *View) Freezable(in *Instance) bool { return tablesOf(v).freezable(in) }

func (t *tables) freezable(in *Instance) bool {
	watchdog := ParseWord(cmp.Or(in.Spec.Flavor.ExtraSpecs["hw:watchdog_action"], in.Spec.Boot.Properties["hw_watchdog_action"]))
	switch {
	case t.chosen().Lease.PowerOff:
		return false
	case in.Held.Devices: // A device keeps working without QEMU.
		return false
	case watchdog != "" && watchdog != "disabled" && watchdog != "none": // Its timer keeps running.
		return false
	case in.Op != nil && (in.Op.Step == StepMigrating || in.Op.Step == StepAsking):
		return false
	}
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if b := v.Backend(); b.ClusterWide() && !b.Fences() {
			return false // Nothing shuts a host out of a shared directory, and QEMU keeps its locks.
		}
	}
	// The node must know that before the guest depends on such a directory.
	return !slices.ContainsFunc(t.diskMovesOf(in.ID), func(m *DiskMove) bool { return m.Backend().ClusterWide() && !m.Backend().Fences() })
}

// FailsOverEarly returns the instances of a node that FailOverFrozen accepts, and that another node
// could start then. One in a SAN that cannot fence the node stays frozen, and so can still resume.
func (v *View) FailsOverEarly(node NodeID) []*Instance {
	t := tablesOf(v)
	return slices.DeleteFunc(t.frozenOn(node), func(in *Instance) bool {
		for vol := range v.VolumesOf(in.ID) {
			if c, ok := t.cephClient(t.cephOf(vol), node); ok && t.sanFenceObstacle(c) != "" {
				return true
			}
		}
		return false
	})
}

// frozenOn leaves out instances with an operation, which can be abandoned only on a dead node.
func (t *tables) frozenOn(node NodeID) []*Instance {
	return slices.DeleteFunc(t.restartableOn(node), func(in *Instance) bool {
		return !in.Freezes() || !t.freezable(in) || in.Op != nil
	})
}

// AwaitsFailover reports whether the instance fails over because a lease expired, and has no new
// node yet. Its node can still keep it with KeepInstances.
func (i *Instance) AwaitsFailover() bool {
	return i.Op != nil && i.Op.Kind == OpEvacuate && i.Op.Step == StepPlacing && i.Op.Move.Auto &&
		!i.Op.Move.SourceRuns && !i.judgeReports().Wrong()
}

// FailOverFrozen is the leader's statement that a node's short lease has expired. It begins the
// failover of instances that the node has frozen by now, and does not declare the node dead. It
// is refused with Stale if another term has begun, and with Conflict if it would change nothing.
type FailOverFrozen struct {
	Node NodeID       `json:"node"`
	Term TermID       `json:"term"`
	IDs  []InstanceID `json:"ids"`
}

// KeepInstances is the report of a node that has a lease again. It cancels the failovers of its
// instances that have no new node yet.
type KeepInstances struct {
	Node  NodeID       `json:"node"`
	Alive []InstanceID `json:"alive,omitempty"` // These still have their guests. The others boot again.

	// Resumed is the number of frozen guests that the node has resumed since its last report, and
	// Frozen the longest time for which one of them was frozen.
	Resumed int           `json:"resumed,omitempty"`
	Frozen  time.Duration `json:"frozen,omitempty"`
}

// Kind implements Op.
func (*FailOverFrozen) Kind() Kind { return 600 }

// Kind implements Op.
func (*KeepInstances) Kind() Kind { return 601 }

func (s nodeState) failOverFrozen(o *FailOverFrozen) ([]string, *Error) {
	if err := checkID("Term", o.Term); err != nil {
		return nil, err
	}
	if o.Term != s.t.meta.Term {
		return nil, Errorf(Stale, "The leader has changed in the meantime.")
	}
	var ids []string
	for _, in := range s.t.frozenOn(o.Node) {
		if slices.Contains(o.IDs, in.ID) {
			s.restart(in, &LoseNode{})
			ids = append(ids, string(in.ID))
		}
	}
	if len(ids) == 0 {
		return nil, Errorf(Conflict, "The node has no frozen guest that can fail over.")
	}
	return ids, nil
}

func (s nodeState) keepInstances(o *KeepInstances) ([]string, *Error) {
	if !s.hasNode(o.Node) || s.expelled(o.Node) {
		return nil, missing("Node", string(o.Node))
	}
	var ids []string
	for _, in := range slices.Collect(s.t.instancesOn(o.Node)) {
		if in.AwaitsFailover() {
			s.stay(in, slices.Contains(o.Alive, in.ID))
			ids = append(ids, string(in.ID))
		}
	}
	if o.Resumed > 0 {
		s.event().announceNode("node.resumed_guests", o.Node, false,
			fmt.Sprintf("The node had no lease, so it froze %d of its guests for up to %v.", o.Resumed, o.Frozen))
	}
	return ids, nil
}

// startWithShortLease gives a new cluster the short lease.
func (s nodeState) startWithShortLease() {
	next := s.t.chosen()
	next.Revision, next.Lease.Freeze = s.t.meta.Index, NewClusterFreeze
	s.t.settings = &next
}
