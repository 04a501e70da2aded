package cluster

import "slices"

// PlaceThird assigns a node to a new third copy of an instance whose replica is current, and drops the
// previous one. It is refused with Stale if the instance or its copies have changed, and with NoRoom if
// the node cannot take the copy.
type PlaceThird struct {
	ID      InstanceID `json:"id"`
	Replica uint64     `json:"replica"`       // Replica.Epoch
	Was     uint64     `json:"was,omitempty"` // the epoch of the third copy that it has; 0: none
	Node    NodeID     `json:"node"`

	Replaces bool `json:"replaces,omitempty"` // see ThirdCopy
}

// ReportThird is the report of a replica's node on the third copy that it writes. That node must commit
// ReplicaBuilding or ReplicaStale before it acknowledges a write that the third copy lacks. Either ends
// the round, so that a delayed report cannot make the copy current.
//
// It is refused with Stale if the node no longer has the replica, which must then acknowledge nothing.
// A report that a third copy is not current succeeds also if that copy or round has ended already.
type ReportThird struct {
	Node    NodeID       `json:"node"`
	ID      InstanceID   `json:"id"`
	Replica uint64       `json:"replica"` // the epoch of the reporting node's replica
	Third   uint64       `json:"third"`   // the epoch of the third copy
	Round   uint64       `json:"round"`   // its round, as the node knows it
	State   ReplicaState `json:"state,omitempty"`
	Note    string       `json:"note,omitempty"`

	// Build describes a copy that is building. It is all that a report without a State changes.
	Build ReplicaBuild `json:"build,omitzero"`
}

// PromoteThird makes an instance's current third copy its replica. The former replica becomes a stale
// third copy. It is refused with Stale if either has changed, or the third copy is not current.
type PromoteThird struct {
	ID      InstanceID `json:"id"`
	Replica uint64     `json:"replica"` // Replica.Epoch
	Third   uint64     `json:"third"`   // the epoch of the third copy
	Note    string     `json:"note"`    // why
}

// Kind implements Op.
func (*PlaceThird) Kind() Kind { return 797 }

// Kind implements Op.
func (*ReportThird) Kind() Kind { return 798 }

// Kind implements Op.
func (*PromoteThird) Kind() Kind { return 799 }

// withReplica returns a clone of the instance of a command about its third copy.
func (s instanceState) withReplica(id InstanceID, epoch uint64, note string) (*Instance, *Error) {
	in, ok := s.t.instances.Get(id)
	switch {
	case !s.t.allKnow(commandSet16):
		return nil, Errorf(Conflict, "Servers cannot have a third copy until all nodes are upgraded.")
	case !ok:
		return nil, missingInstance(id)
	case in.Replica == nil || in.Replica.Epoch != epoch:
		return nil, Errorf(Stale, "The replica of instance %s has been replaced", id)
	}
	return in.Clone(), checkText("The note", note)
}

func (s instanceState) placeThird(o *PlaceThird) ([]string, *Error) {
	in, err := s.withReplica(o.ID, o.Replica, "")
	if err != nil {
		return nil, err
	}
	if old := in.Third; old == nil && o.Was != 0 || old != nil && old.Epoch != o.Was || !s.t.mayPlaceThird(in) ||
		!o.Replaces && !s.t.asksThird(in) {
		return nil, Errorf(Stale, "Instance %s is not waiting for a third copy to be placed", o.ID)
	}
	if o.Node == in.Node || o.Node == in.Replica.Node {
		return nil, Errorf(Invalid, "The node %s has a copy of the disks of instance %s already", o.Node, o.ID)
	}
	room, reuses := in.Replica.Space(), in.Third != nil && in.Third.Node == o.Node
	if reuses {
		room = room.Beyond(in.Third.Space())
	}
	if err := s.volume().acceptsSpace(o.Node, room); err != nil {
		return nil, err
	}
	if reuses {
		in.Third = in.Third.withoutSpace()
	}
	s.dropThird(in)
	r := in.Replica
	in.Third = &Replica{Node: o.Node, Epoch: in.newEpoch(), Of: in.Epoch, DiskGiB: r.DiskGiB, Whole: true, Round: 1,
		State: ReplicaBuilding, Since: s.t.meta.Time, Volumes: slices.Clone(r.Volumes),
		Build: ReplicaBuild{Full: true}, Third: ThirdCopy{Source: r.Epoch, Replaces: o.Replaces}}
	for i, c := range r.Volumes { // The instance can have further volumes, which wait to join the replica.
		if v, ok := s.t.volumes.Get(c.ID); ok {
			in.Third.Volumes[i].Place = s.placeCopy(v).Place
		}
	}
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}

func (s instanceState) reportThird(o *ReportThird) ([]string, *Error) {
	in, err := s.withReplica(o.ID, o.Replica, o.Note)
	if err == nil && o.State != "" {
		err = oneOf("The state of a third copy", o.State, ReplicaBuilding, ReplicaCurrent, ReplicaStale)
	}
	if err != nil {
		return nil, err
	}
	if p := o.Build.Progress; p.Left < 0 || p.Left > p.Total || p.BytesPerSecond < 0 {
		return nil, Errorf(Invalid, "The progress of the third copy of instance %s is out of range", o.ID)
	}
	c := in.UsableThird()
	ended := c == nil || c.Epoch != o.Third || o.State != ReplicaStale && c.Round != o.Round
	switch {
	case in.Replica.Node != o.Node:
		return nil, Errorf(Stale, "The node %s does not have the replica of instance %s", o.Node, o.ID)
	case ended && (o.State == ReplicaBuilding || o.State == ReplicaStale):
		return []string{string(o.ID)}, nil
	case ended, o.State == "" && c.State != ReplicaBuilding, o.State == ReplicaCurrent && in.CurrentReplica() == nil:
		return nil, Errorf(Stale, "The third copy of instance %s is in another round", o.ID)
	}
	next := *c
	next.Build, in.Third = o.Build, &next
	if o.State == "" {
		in.Revision = s.t.meta.Index
		s.putInstance(in) // Progress is no update of the server that its users would see.
		return []string{string(o.ID)}, nil
	}
	if o.State == ReplicaStale {
		s.event().announceInstance(in, "server.replica_failed", true, clip("The third copy will be built again. Cause: "+o.Note, maxText))
	}
	s.setThird(in, o.State, o.Note)
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}

func (s instanceState) applyPromoteThird(o *PromoteThird) ([]string, *Error) {
	in, err := s.withReplica(o.ID, o.Replica, o.Note)
	if err != nil {
		return nil, err
	}
	if in.Third == nil || in.Third.Epoch != o.Third || !s.promoteThird(in, o.Note) {
		return nil, Errorf(Stale, "The third copy of instance %s cannot take the place of its replica now", o.ID)
	}
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}
